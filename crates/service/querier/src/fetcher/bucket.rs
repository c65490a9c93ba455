//! Requests to the bucket, on the account of a task.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use futures::future::try_join_all;
use skald_blob::{BlobError, BlobStore, on_behalf_of};

use crate::cost::{TaskCost, add};

/// The bucket.
pub(crate) struct Bucket {
    pub(super) store: Arc<dyn BlobStore>,
}

impl Bucket {
    pub(super) fn new(store: Arc<dyn BlobStore>) -> Self {
        Self { store }
    }

    /// Reads a `range` of an object, or without one all of it.
    pub(crate) async fn get(
        &self,
        cost: &TaskCost,
        object: &str,
        range: Option<Range<u64>>,
    ) -> Result<Bytes, BlobError> {
        add(&cost.bucket_requests, 1);
        let read = match range {
            Some(range) => self.store.get_range(object, range),
            None => self.store.get(object),
        };
        let bytes = on_behalf_of(cost.jobs.caller(), read).await?;
        add(&cost.bucket_bytes, bytes.len() as u64);
        Ok(bytes)
    }

    /// Reads `ranges` of an object, with a request for each.
    pub(crate) async fn get_each(
        &self,
        cost: &TaskCost,
        object: &str,
        ranges: &[Range<u64>],
    ) -> Result<Vec<Bytes>, BlobError> {
        try_join_all(ranges.iter().map(|range| self.get(cost, object, Some(range.clone())))).await
    }
}
