//! The roster's objects. Every version of a record has a key of its own, so a late delete never removes a newer one.

use async_trait::async_trait;
use futures::{StreamExt, TryStreamExt, stream};
use skald_blob::BlobError;
use skald_catalog::{Catalog, CatalogError, LossState, is_seal, keys};
use skald_model::Writer;
use skald_ring::{INGESTER_RING, Instance};

/// Concurrent reads of records.
const READS_MAX: usize = 16;
/// Listings after which records that keep disappearing count as a failure.
const LISTINGS_MAX: usize = 4;
/// No SEAL is larger.
const SEAL_BYTES_MAX: u64 = 256;

/// One stored record.
#[derive(Clone)]
pub(crate) struct Entry {
    pub(crate) key: String,
    pub(crate) writer: Writer,
    pub(crate) record: Instance,
}

/// Reads and writes the objects. Every role has a lifecycler, and the trait keeps the catalog out of the programs that
/// open no bucket.
#[async_trait]
pub(crate) trait Objects: Send + Sync {
    /// Returns all records.
    async fn load(&self) -> Result<Vec<Entry>, CatalogError>;
    /// True if the last load found a record with the log of `member`.
    fn has_loaded(&self, member: &Instance) -> bool;
    /// Stores the `record` of the ingester with the log of `writer`, and returns the key.
    async fn put(&self, writer: &Writer, record: &Instance) -> Result<String, CatalogError>;
    /// Deletes the records with these keys.
    async fn delete(&self, keys: &[String]) -> Result<(), CatalogError>;
    /// True if the log of `writer` ends in a SEAL.
    async fn is_sealed(&self, writer: &Writer) -> Result<bool, CatalogError>;
    /// Returns the logs whose unflushed rows the catalog has given up.
    async fn given_up(&self) -> Result<Vec<Writer>, CatalogError>;
}

pub(super) struct BucketObjects {
    catalog: Catalog,
    /// The result of the last load, which saves reading the records again.
    loaded: parking_lot::Mutex<Vec<Entry>>,
}

impl BucketObjects {
    pub(super) fn new(catalog: Catalog) -> Self {
        Self { catalog, loaded: parking_lot::Mutex::default() }
    }

    async fn list_and_read(&self) -> Result<Vec<Entry>, CatalogError> {
        let listed = self.catalog.list_all(keys::ROSTER_PREFIX).await?;
        let names: Vec<_> = listed.iter().filter_map(|meta| keys::parse_roster_key(&meta.key)).collect();
        let reads = stream::iter(names).map(|(writer, stamp)| self.read(writer, stamp));
        let entries: Vec<Entry> = reads.buffered(READS_MAX).try_collect().await?;
        self.loaded.lock().clone_from(&entries);
        Ok(entries)
    }

    async fn read(&self, writer: Writer, stamp: u64) -> Result<Entry, CatalogError> {
        let key = keys::roster_key(&writer, stamp);
        // An entry without an address stands for a record that could not be read, and may be served by now.
        if let Some(entry) = self.loaded.lock().iter().find(|entry| entry.key == key && !entry.record.addr.is_empty()) {
            return Ok(entry.clone());
        }
        let bytes = self.catalog.bytes_or_empty(&key).await?.ok_or_else(|| BlobError::NotFound { key: key.clone() })?;
        let record = Instance::decode_stored(&bytes).unwrap_or_else(|| {
            tracing::warn!(
                key,
                "an ingester's ring record in the bucket is unreadable; the ring lists that ingester under the writer \
                 ID in this key"
            );
            let unknown = Instance::new(INGESTER_RING, writer.as_str(), "");
            // Without its token it has no place for writes, and its zone may be any.
            Instance { writer: Some(writer.clone()), zone: stamp.to_string(), stamp, ..unknown }
        });
        Ok(Entry { key, writer, record })
    }
}

#[async_trait]
impl Objects for BucketObjects {
    async fn load(&self) -> Result<Vec<Entry>, CatalogError> {
        for _ in 1..LISTINGS_MAX {
            match self.list_and_read().await {
                // Its owner has replaced it by one that the listing may lack.
                Err(CatalogError::Blob(BlobError::NotFound { .. })) => {}
                outcome => return outcome,
            }
        }
        self.list_and_read().await
    }

    fn has_loaded(&self, member: &Instance) -> bool {
        self.loaded.lock().iter().any(|entry| entry.record.writer == member.writer)
    }

    async fn put(&self, writer: &Writer, record: &Instance) -> Result<String, CatalogError> {
        let key = keys::roster_key(writer, record.stamp);
        self.catalog.store().put(&key, record.encode_stored().into()).await?;
        Ok(key)
    }

    async fn delete(&self, keys: &[String]) -> Result<(), CatalogError> {
        if !keys.is_empty() {
            self.catalog.store().delete(keys).await?;
        }
        Ok(())
    }

    async fn is_sealed(&self, writer: &Writer) -> Result<bool, CatalogError> {
        let log = self.catalog.list_all(&format!("{}{writer}/", keys::LOGS_PREFIX)).await?;
        let Some(last) = log.last().filter(|last| last.size <= SEAL_BYTES_MAX) else { return Ok(false) };
        match self.catalog.store().get(&last.key).await {
            Err(BlobError::NotServed { .. }) => self.catalog.has_size_of_seal(&last.key).await,
            bytes => Ok(is_seal(&bytes?)),
        }
    }

    async fn given_up(&self) -> Result<Vec<Writer>, CatalogError> {
        // Reading the root would link the segment format into the ruler. A late object only keeps a record longer.
        let mut losses = self.catalog.stored_losses().await?;
        losses.retain(|loss| loss.subject.is_missing_log() && loss.state == LossState::GivenUp);
        Ok(losses.iter().filter_map(|loss| loss.subject.writer()).collect())
    }
}
