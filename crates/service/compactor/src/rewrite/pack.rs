//! Pack objects: sections of many tenants side by side, so that small tenants cost no requests of their own.

use std::{path::Path, sync::Arc};

use skald_blob::BlobStore;
use skald_catalog::{Entry, Shard, keys};
use skald_limits::ChunkEncoding;
use skald_model::{CommitVector, Timestamp};
use skald_segment::{Arrivals, Codec, Level, ObjectWriter, SectionKey, TextFilters, WriteError, WriterOptions};

use crate::{error::CompactError, heavy::heavy, rewrite::spool::Spool, rules::LimitsOf, service::RandomIds};

/// A pack is closed once its pages take this much: with the slice that closed it, it stays below what
/// one PUT may carry, and it bounds what a fold takes of the disk, or of memory where there is none.
const PACK_BYTES: u64 = 48 << 20;

/// A pack also ends when its pages have so many columns: thousands come from a pack of ordinary pages, but a column for
/// each row from lines that each have a metadata key of their own. Readers hold some 64 bytes for each.
const PACK_CHUNKS: usize = 1 << 18;

/// Arrival numbers are all kept: rows of one timestamp may be spread over several folds, and only
/// these numbers put them in order when they meet. Text filters and histograms are built here and not when
/// flushing: what is folded stays for long, and only here copies are merged, so that counts are true.
const OPTIONS: fn() -> WriterOptions = || WriterOptions {
    keep_arrivals: Arrivals::All,
    text_filters: TextFilters::Full,
    histogram: true,
    ..WriterOptions::default()
};

/// The writer of a pack under way, and the section that is open in it.
pub(crate) type PackWriter = ObjectWriter<Spool>;

/// What the next rows become part of.
#[derive(Clone)]
pub(crate) struct Section {
    pub(crate) key: SectionKey,
    pub(crate) level: Level,
    pub(crate) run_id: u128,
    /// The log positions that its rows come from.
    pub(crate) sources: CommitVector,
}

/// What is written of a job so far.
pub(crate) struct Packs {
    store: Arc<dyn BlobStore>,
    shard: Shard,
    now: Timestamp,
    ids: RandomIds,
    limits: LimitsOf,
    /// Where a pack lies until it is uploaded; `None`: in memory.
    directory: Option<Arc<Path>>,
    /// Whether structured lines become columns of their fields.
    fields: bool,
    open: Option<PackWriter>,
    section: Option<Section>,
    entries: Vec<Entry>,
    bytes: u64,
}

impl Packs {
    /// Nothing yet. Objects are named by `now` and `ids`; `limits` say how a tenant's lines are compressed.
    pub(crate) fn new(
        store: Arc<dyn BlobStore>,
        shard: Shard,
        now: Timestamp,
        ids: RandomIds,
        limits: LimitsOf,
        directory: Option<Arc<Path>>,
    ) -> Self {
        Self {
            store,
            shard,
            now,
            ids,
            limits,
            directory,
            fields: false,
            open: None,
            section: None,
            entries: Vec::new(),
            bytes: 0,
        }
    }

    /// The same, with structured lines as columns of their fields if `fields`.
    #[must_use]
    pub(crate) fn with_fields(self, fields: bool) -> Self {
        Self { fields, ..self }
    }

    /// The name of a new run.
    pub(crate) fn new_run(&self) -> u128 {
        (self.ids)()
    }

    /// Begins a section; ends the one before.
    pub(crate) async fn begin(&mut self, section: Section) -> Result<(), CompactError> {
        if let Some(mut writer) = self.open.take() {
            let (next, codec) = (section.clone(), self.codec(&section));
            // The section before gets its last page, filters and index.
            let begin = move || begin_in(&mut writer, next, codec).map(|()| writer);
            self.open = Some(heavy(begin).await??);
        }
        self.section = Some(section);
        Ok(())
    }

    /// The writer to push the next rows of the open section to; give it back with [`Packs::put_back`].
    pub(crate) fn take(&mut self) -> Result<PackWriter, CompactError> {
        if let Some(writer) = self.open.take() {
            return Ok(writer);
        }
        let mut writer =
            ObjectWriter::new(Spool::new(self.directory.clone()), WriterOptions { fields: self.fields, ..OPTIONS() })?;
        if let Some(section) = self.section.clone() {
            let codec = self.codec(&section);
            begin_in(&mut writer, section, codec)?;
        }
        Ok(writer)
    }

    /// Goes on with `writer`, or closes its pack when it is large enough.
    pub(crate) async fn put_back(&mut self, writer: PackWriter) -> Result<(), CompactError> {
        if writer.bytes_written() < PACK_BYTES && writer.chunks_written() < PACK_CHUNKS {
            self.open = Some(writer);
            return Ok(());
        }
        self.close(writer).await
    }

    /// Writes what is open. The entries of all sections, and the bytes of all packs.
    pub(crate) async fn finish(mut self) -> Result<(Vec<Entry>, u64), CompactError> {
        if let Some(writer) = self.open.take() {
            self.close(writer).await?;
        }
        Ok((self.entries, self.bytes))
    }

    fn codec(&self, section: &Section) -> Codec {
        match (self.limits)(&section.key.tenant).chunk_encoding {
            ChunkEncoding::Zstd => Codec::default(),
            ChunkEncoding::Lz4 => Codec::Lz4,
            ChunkEncoding::Snappy => Codec::Snappy,
            ChunkEncoding::None => Codec::None,
        }
    }

    async fn close(&mut self, writer: PackWriter) -> Result<(), CompactError> {
        let finish = move || {
            let (spool, directory) = writer.finish(None)?;
            Ok::<_, WriteError>((spool.finish()?, directory))
        };
        let (body, directory) = heavy(finish).await??;
        if directory.sections.is_empty() {
            return Ok(());
        }
        let object: Arc<str> = keys::segment_key(self.shard, self.now, (self.ids)()).into();
        self.bytes += body.len() as u64;
        body.upload(&*self.store, &object).await?;
        let entries = directory.sections.into_iter().map(|section| Entry::new(object.clone(), section));
        self.entries.extend(entries);
        Ok(())
    }
}

fn begin_in(writer: &mut PackWriter, section: Section, codec: Codec) -> Result<(), WriteError> {
    let Section { key, level, run_id, sources } = section;
    writer.begin_section(key, level, run_id, sources)?;
    writer.set_codec(codec);
    Ok(())
}
