//! The logs of flushed objects. This file creates registrations, flushed objects and SEALs.
//!
//! A position can be created only once. An unknown outcome is settled by reading the key, since each flushed object
//! carries the id of its flush.
//!
//! 1. `writer` commits an ingester's flushes, and compares its volume with the bucket.
//! 2. Before each object, `outline` records its tenants and windows. After it, `watermark` records the end of the log.
//! 3. `corruption` reads logs in which objects may be missing or corrupt.
//! 4. `retired` deletes the last objects of a log that has ended.

mod corruption;
mod outline;
mod retired;
mod watermark;
mod writer;

use std::path::Path;

use bytes::Bytes;
use skald_blob::BlobError;
use skald_model::{LogPosition, Writer};

pub use self::{
    corruption::{LogRead, MISSING, MISSING_OBJECTS_MAX, corruption_cause},
    outline::Registration,
    retired::decode_seal_archive,
    watermark::{LogListing, WatermarkRecord},
    writer::{Bucket, CommitOutcome, Correction, Gap, LogEnd, LogWriter, Remedy, Volume},
};
use crate::{
    client::{CREATE_ATTEMPTS, Catalog},
    error::CatalogError,
    keys,
    state::encode_seal,
    view::LogObject,
};

/// A registration without outlines.
pub(crate) const BARE_REGISTRATION: Bytes = Bytes::from_static(b"skald writer\n");

/// Source of a flushed object's bytes.
#[derive(Clone, Debug)]
pub enum FlushBody<'a> {
    /// A local file, from which the upload is streamed.
    File(&'a Path),
    /// In memory.
    Bytes(Bytes),
}

/// Outcome of committing a flushed object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FlushOutcome {
    /// The object is in the log.
    Committed,
    /// An earlier attempt has put the object in the log. If another process made it, it has the same rows in other
    /// bytes.
    Found,
    /// A SEAL or a foreign object occupies the position, so this log has ended. The rows must be flushed again under a
    /// new writer id.
    Fenced,
}

/// Owner of the object found at a key after a create.
enum Settled {
    Own,
    Other,
    Free,
}

impl Catalog {
    /// Registers `writer`. Must precede its first flushed object. Idempotent.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn register_writer(&self, writer: &Writer) -> Result<(), CatalogError> {
        // Every caller writes the same bytes, so an unconditional write is safe.
        Ok(self.store().put(&keys::writer_key(writer), BARE_REGISTRATION).await?)
    }

    /// Creates object `seq` of the log of `writer` from `body`, whose footer carries `flush_id`. Whether readers will
    /// see it is for [`crate::LogWriter`] to check.
    ///
    /// # Errors
    /// If the bucket fails or the outcome stays unknown. The caller must retry later with the same bytes.
    pub async fn commit_flush(
        &self,
        writer: &Writer,
        seq: u64,
        flush_id: u128,
        body: FlushBody<'_>,
    ) -> Result<FlushOutcome, CatalogError> {
        let key = keys::log_key(writer, seq);
        for _ in 0..CREATE_ATTEMPTS {
            let created = match &body {
                FlushBody::File(path) => self.store().create_from_file(&key, path).await,
                FlushBody::Bytes(bytes) => self.store().create(&key, bytes.clone()).await,
            };
            match created {
                Ok(()) => return Ok(FlushOutcome::Committed),
                Err(BlobError::AlreadyExists { .. } | BlobError::Ambiguous { .. }) => {}
                Err(error) => return Err(error.into()),
            }
            match self.settle_flush(writer, seq, flush_id).await? {
                Settled::Own => return Ok(FlushOutcome::Found),
                Settled::Other => return Ok(FlushOutcome::Fenced),
                Settled::Free => {}
            }
        }
        Err(CatalogError::Unsettled { key })
    }

    async fn settle_flush(&self, writer: &Writer, seq: u64, flush_id: u128) -> Result<Settled, CatalogError> {
        Ok(match self.log_object(writer, seq).await? {
            None => Settled::Free,
            Some(LogObject::Seal) => Settled::Other,
            Some(LogObject::Flushed(directory)) => match &directory.commit {
                Some(commit) if commit.flush_id == flush_id => Settled::Own,
                _ => Settled::Other,
            },
        })
    }

    /// Ends a log with a SEAL at `position`, one past its watermark. Returns `false` if a flushed object is there,
    /// which means that the writer is alive.
    ///
    /// # Errors
    /// If the bucket fails or the outcome stays unknown.
    pub async fn seal_log(&self, position: &LogPosition) -> Result<bool, CatalogError> {
        let key = keys::log_key(&position.writer, position.seq);
        for _ in 0..CREATE_ATTEMPTS {
            match self.store().create(&key, encode_seal(position)).await {
                Ok(()) => return Ok(true),
                Err(BlobError::AlreadyExists { .. } | BlobError::Ambiguous { .. }) => {}
                Err(error) => return Err(error.into()),
            }
            // All SEALs of a position are equal, so their author does not matter.
            match self.log_object(&position.writer, position.seq).await? {
                Some(LogObject::Seal) => return Ok(true),
                Some(LogObject::Flushed(_)) => return Ok(false),
                None => {}
            }
        }
        Err(CatalogError::Unsettled { key })
    }
}
