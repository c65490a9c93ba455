//! Pack objects: sections of many tenants side by side, so that small tenants cost no requests of their own.

use std::{path::Path, sync::Arc};

use skald_blob::BlobStore;
use skald_catalog::{Entry, Shard, keys};
use skald_limits::ChunkEncoding;
use skald_model::{CommitVector, Timestamp};
use skald_runtime::blocking;
use skald_segment::{Arrivals, Codec, Level, ObjectWriter, SectionKey, TextFilters, WriteError, WriterOptions};

use super::spool::Spool;
use crate::{error::CompactError, ids::RandomIds, rules::LimitsOf};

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
pub(super) type PackWriter = ObjectWriter<Spool>;

/// What the next rows become part of.
#[derive(Clone)]
pub(super) struct Section {
    pub(super) key: SectionKey,
    pub(super) level: Level,
    pub(super) run_id: u128,
    /// The log positions that its rows come from.
    pub(super) sources: CommitVector,
}

/// Destination and encoding of packs.
#[derive(Clone)]
pub(super) struct PackSettings {
    pub(super) store: Arc<dyn BlobStore>,
    pub(super) shard: Shard,
    pub(super) ids: RandomIds,
    /// Gives each tenant's compression codec.
    pub(super) limits: LimitsOf,
    /// Directory for packs until their upload. `None` keeps them in memory.
    pub(super) directory: Option<Arc<Path>>,
    /// Whether structured lines are stored as columns of their fields.
    pub(super) field_columns: bool,
}

/// The output of one job: the open pack, and the entries of the packs already uploaded.
pub(super) struct Packs {
    settings: PackSettings,
    /// The time in the packs' keys.
    created: Timestamp,
    open: Option<PackWriter>,
    section: Option<Section>,
    entries: Vec<Entry>,
    bytes: u64,
}

impl Packs {
    pub(super) fn new(settings: PackSettings, created: Timestamp) -> Self {
        Self { settings, created, open: None, section: None, entries: Vec::new(), bytes: 0 }
    }

    /// The name of a new run.
    pub(super) fn new_run(&self) -> u128 {
        (self.settings.ids)()
    }

    /// Begins a section; ends the one before.
    pub(super) async fn begin(&mut self, section: Section) -> Result<(), CompactError> {
        if let Some(mut writer) = self.open.take() {
            let (next, codec) = (section.clone(), self.codec(&section));
            // The section before gets its last page, filters and index.
            let begin = move || begin_in(&mut writer, next, codec).map(|()| writer);
            self.open = Some(blocking(begin).await.map_err(CompactError::from_blocking)??);
        }
        self.section = Some(section);
        Ok(())
    }

    /// The writer to push the next rows of the open section to; give it back with [`Packs::put_back`].
    pub(super) fn take(&mut self) -> Result<PackWriter, CompactError> {
        if let Some(writer) = self.open.take() {
            return Ok(writer);
        }
        let mut writer = ObjectWriter::new(
            Spool::new(self.settings.directory.clone()),
            WriterOptions { fields: self.settings.field_columns, ..OPTIONS() },
        )?;
        if let Some(section) = self.section.clone() {
            let codec = self.codec(&section);
            begin_in(&mut writer, section, codec)?;
        }
        Ok(writer)
    }

    /// Goes on with `writer`, or closes its pack when it is large enough.
    pub(super) async fn put_back(&mut self, writer: PackWriter) -> Result<(), CompactError> {
        if writer.bytes_written() < PACK_BYTES && writer.chunks_written() < PACK_CHUNKS {
            self.open = Some(writer);
            return Ok(());
        }
        self.close(writer).await
    }

    /// Writes what is open. The entries of all sections, and the bytes of all packs.
    pub(super) async fn finish(mut self) -> Result<(Vec<Entry>, u64), CompactError> {
        if let Some(writer) = self.open.take() {
            self.close(writer).await?;
        }
        Ok((self.entries, self.bytes))
    }

    fn codec(&self, section: &Section) -> Codec {
        match (self.settings.limits)(&section.key.tenant).chunk_encoding {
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
        let (body, directory) = blocking(finish).await.map_err(CompactError::from_blocking)??;
        if directory.sections.is_empty() {
            return Ok(());
        }
        let object: Arc<str> = keys::segment_key(self.settings.shard, self.created, (self.settings.ids)()).into();
        self.bytes += body.len() as u64;
        body.upload(&*self.settings.store, &object).await?;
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
