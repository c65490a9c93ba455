//! Checkpoints in the bucket.
//!
//! Buckets cannot compare and swap, so no key is written twice. A ruler merges the checkpoints that it finds, writes
//! the result under a new key, and then deletes only those that it has merged. However late one of these steps takes
//! effect, the newest saved evaluation stays in the bucket.

use std::{collections::BTreeSet, io, sync::Arc};

use parking_lot::Mutex;
use skald_blob::{BlobError, BlobStore};
use xxhash_rust::xxh3::xxh3_64;

use super::{
    format::{encode, merge_into},
    table::Table,
};
use crate::deadline::{REQUEST, within};

const PREFIX: &str = "rules-checkpoint/v1/";

/// Maximum number of checkpoints per read, newest first. There is usually at most one per ruler.
const LISTED_MAX: usize = 100;

/// Maximum number of listings per read. Another ruler may replace a checkpoint between the listing and the read.
const LISTINGS_MAX: usize = 4;

pub(super) struct Bucket {
    store: Arc<dyn BlobStore>,
    table: Arc<Table>,
    /// Keys of the checkpoints that have nothing to add to the table.
    merged: Mutex<BTreeSet<String>>,
}

impl Bucket {
    pub(super) fn new(store: Arc<dyn BlobStore>, table: Arc<Table>) -> Self {
        Self { store, table, merged: Mutex::default() }
    }

    /// Merges the bucket's checkpoints into the table. One that is unreadable does not hide the others.
    pub(super) async fn read(&self) -> io::Result<()> {
        let mut outcome = Ok(());
        for _ in 0..LISTINGS_MAX {
            let listed = within(REQUEST, PREFIX, self.store.list(PREFIX, None, LISTED_MAX)).await;
            let listed: Vec<String> = listed.map_err(io::Error::other)?.into_iter().map(|meta| meta.key).collect();
            self.merged.lock().retain(|key| listed.contains(key));
            let mut is_complete = true;
            for key in listed {
                match self.read_one(&key).await {
                    Ok(exists) => is_complete &= exists,
                    Err(error) => outcome = Err(io::Error::other(format!("{key}: {error}"))),
                }
            }
            if is_complete {
                return outcome;
            }
        }
        Err(io::Error::other("checkpoints are replaced faster than they can be read"))
    }

    /// Returns false if the checkpoint is gone.
    async fn read_one(&self, key: &str) -> io::Result<bool> {
        if self.merged.lock().contains(key) {
            return Ok(true);
        }
        let body = match within(REQUEST, key, self.store.get(key)).await {
            Err(BlobError::NotFound { .. }) => return Ok(false),
            Err(error @ BlobError::NotServed { .. }) => {
                // The next checkpoint replaces it, as it does a damaged one.
                self.merged.lock().insert(key.to_owned());
                return Err(io::Error::other(error));
            }
            body => body.map_err(io::Error::other)?,
        };
        let merged = merge_into(&self.table, body).await;
        if merged.as_ref().err().is_none_or(|error| error.kind() == io::ErrorKind::InvalidData) {
            self.merged.lock().insert(key.to_owned());
        }
        merged.map(|_| true)
    }

    /// Saves the table in place of the checkpoints that were merged into it. Returns its size in bytes.
    pub(super) async fn write(&self) -> io::Result<usize> {
        // Taken before the entries, which must include them.
        let mut replaced: Vec<String> = self.merged.lock().iter().cloned().collect();
        let body = encode(self.table.entries()).await?;
        let size = body.len();
        let key = format!("{PREFIX}{:016x}-{:016x}", !self.table.clock.now_ns(), xxh3_64(&body));
        within(REQUEST, &key, self.store.put(&key, body)).await.map_err(io::Error::other)?;
        replaced.retain(|old| *old != key);
        self.merged.lock().insert(key);
        within(REQUEST, PREFIX, self.store.delete(&replaced)).await.map_err(io::Error::other)?;
        self.merged.lock().retain(|key| !replaced.contains(key));
        Ok(size)
    }
}
