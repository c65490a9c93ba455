//! Writes packs: objects that hold sections of many tenants, so that small tenants cost no requests of their own.

use std::{collections::VecDeque, path::Path, sync::Arc};

use bytes::Bytes;
use skald_blob::{BlobError, BlobStore};
use skald_catalog::{Entry, Shard, keys};
use skald_limits::ChunkEncoding;
use skald_model::{CommitVector, Timestamp};
use skald_runtime::blocking;
use skald_segment::{
    Codec, Level, ObjectWriter, PACK_BYTES, SectionEntry, SectionIndex, SectionKey, WriteError, WriterOptions,
};
use tokio_util::task::AbortOnDropHandle;

use super::{
    lifetime::Lifetime,
    spool::{Body, Spool},
};
use crate::{background, error::CompactError, ids::RandomIds, rules::LimitsOf};

/// Packs that are uploaded from the disk while the next one is written.
const UPLOADS_MAX: usize = 4;

/// Writer of the open pack and its open section.
pub(super) type PackWriter = ObjectWriter<Spool>;

/// Identity of an output section.
#[derive(Clone)]
pub(super) struct Section {
    pub(super) key: SectionKey,
    pub(super) level: Level,
    pub(super) run_id: u128,
    /// The log positions that its rows come from.
    pub(super) sources: CommitVector,
}

/// The bytes of a section, and the entry under which they are copied.
pub(super) struct StoredSection {
    pub(super) entry: SectionEntry,
    pub(super) data: Bytes,
    pub(super) index: Bytes,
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

/// The output of one task: the open pack, and the entries of the closed ones.
pub(super) struct Packs {
    settings: PackSettings,
    /// The time in the packs' keys.
    created: Timestamp,
    lifetime: Lifetime,
    open: Option<PackWriter>,
    section: Option<Section>,
    entries: Vec<Entry>,
    bytes: u64,
    uploads: Uploads,
}

/// The running uploads of packs, oldest first. Dropping them cancels them.
#[derive(Default)]
#[must_use]
pub(super) struct Uploads(VecDeque<AbortOnDropHandle<Result<(), BlobError>>>);

impl Uploads {
    pub(super) async fn finish(mut self) -> Result<(), CompactError> {
        self.wait_until_at_most(0).await
    }

    async fn wait_until_at_most(&mut self, left: usize) -> Result<(), CompactError> {
        while self.0.len() > left
            && let Some(upload) = self.0.pop_front()
        {
            upload.await.map_err(|error| CompactError::from_blocking(error.into()))??;
        }
        Ok(())
    }
}

impl Packs {
    pub(super) fn new(settings: PackSettings, created: Timestamp, lifetime: Lifetime) -> Self {
        Self {
            settings,
            created,
            lifetime,
            open: None,
            section: None,
            entries: Vec::new(),
            bytes: 0,
            uploads: Uploads::default(),
        }
    }

    /// Draws the id of a new run.
    pub(super) fn new_run(&self) -> u128 {
        (self.settings.ids)()
    }

    /// Ends the open section, if any, and begins a new one.
    pub(super) async fn begin(&mut self, section: Section) -> Result<(), CompactError> {
        if let Some(mut writer) = self.open.take() {
            let (next, codec) = (section.clone(), self.codec(&section.key));
            // Ending a section encodes its last page, filters and index, which is CPU-bound.
            let begin = move || begin_in(&mut writer, next, codec).map(|()| writer);
            self.open = Some(blocking(begin).await.map_err(CompactError::from_blocking)??);
        }
        self.section = Some(section);
        Ok(())
    }

    /// Returns whether the section with this `index` was flushed with the settings that a new one would get.
    pub(super) fn is_flushed_alike(&self, index: &SectionIndex) -> bool {
        index.is_complete(self.codec(index.key()), self.settings.field_columns)
    }

    /// Returns whether a compactor has encoded the section with this `index` with the settings that a new one would get.
    pub(super) fn is_compacted_alike(&self, index: &SectionIndex) -> bool {
        index.is_compacted_with(self.codec(index.key()), self.settings.field_columns)
    }

    /// Ends the open section, if any, and adds one as it is.
    pub(super) async fn copy(
        &mut self,
        StoredSection { entry, data, index }: StoredSection,
    ) -> Result<(), CompactError> {
        self.section = None;
        if let Some(full) = self.open.take_if(|writer| writer.object_bytes() + entry.stored_bytes > PACK_BYTES) {
            self.close(full).await?;
        }
        let mut writer = self.take()?;
        let copied = blocking(move || writer.copy_section(entry, &data, &index).map(|()| writer));
        self.put_back(copied.await.map_err(CompactError::from_blocking)??).await
    }

    /// Takes the writer of the open section, starting a pack if needed. Return it with [`Packs::put_back`].
    pub(super) fn take(&mut self) -> Result<PackWriter, CompactError> {
        if let Some(writer) = self.open.take() {
            return Ok(writer);
        }
        let mut writer = ObjectWriter::new(
            Spool::new(self.settings.directory.clone()),
            WriterOptions::complete(self.settings.field_columns),
        )?;
        if let Some(section) = self.section.clone() {
            let codec = self.codec(&section.key);
            begin_in(&mut writer, section, codec)?;
        }
        Ok(writer)
    }

    /// Keeps `writer` open, or uploads its pack if that is full.
    pub(super) async fn put_back(&mut self, writer: PackWriter) -> Result<(), CompactError> {
        if !writer.is_full(PACK_BYTES) {
            self.open = Some(writer);
            return Ok(());
        }
        self.close(writer).await
    }

    /// Closes the open pack. Returns the entries of all sections, the total size of all packs, and the running uploads.
    pub(super) async fn finish(mut self) -> Result<(Vec<Entry>, u64, Uploads), CompactError> {
        if let Some(writer) = self.open.take() {
            self.close(writer).await?;
        }
        Ok((self.entries, self.bytes, self.uploads))
    }

    fn codec(&self, key: &SectionKey) -> Codec {
        match (self.settings.limits)(&key.tenant).chunk_encoding {
            ChunkEncoding::Zstd => Codec::default(),
            ChunkEncoding::Lz4 => Codec::Lz4,
            ChunkEncoding::Snappy => Codec::Snappy,
            ChunkEncoding::None => Codec::None,
        }
    }

    async fn upload(&mut self, body: Body, object: Arc<str>) -> Result<(), CompactError> {
        let store = self.settings.store.clone();
        let lifetime = self.lifetime;
        // The memory of a task has room for one pack.
        if matches!(body, Body::Memory(_)) {
            return Ok(background::transfer(body.upload(&*store, &object, lifetime)).await?);
        }
        self.uploads.wait_until_at_most(UPLOADS_MAX - 1).await?;
        let upload = tokio::spawn(background::transfer(async move { body.upload(&*store, &object, lifetime).await }));
        self.uploads.0.push_back(AbortOnDropHandle::new(upload));
        Ok(())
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
        self.upload(body, object.clone()).await?;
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
