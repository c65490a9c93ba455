//! Requests to the bucket, within a limit and on the account of a task.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use futures::future::try_join_all;
use skald_blob::{BlobError, BlobStore};
use tokio::sync::Semaphore;

use crate::cost::{TaskCost, add};

/// Concurrent requests of a process for pages, and as many for all else. Each takes a connection.
const REQUESTS_MAX: usize = 256;

/// The bucket, for one kind of request.
pub(crate) struct Bucket {
    pub(super) store: Arc<dyn BlobStore>,
    permits: Semaphore,
}

impl Bucket {
    pub(super) fn new(store: Arc<dyn BlobStore>) -> Self {
        Self { store, permits: Semaphore::new(REQUESTS_MAX) }
    }

    /// Reads a `range` of an object, or without one all of it.
    pub(crate) async fn get(
        &self,
        cost: &TaskCost,
        object: &str,
        range: Option<Range<u64>>,
    ) -> Result<Bytes, BlobError> {
        let _permit = self.permits.acquire().await;
        add(&cost.bucket_requests, 1);
        let bytes = match range {
            Some(range) => self.store.get_range(object, range).await?,
            None => self.store.get(object).await?,
        };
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
