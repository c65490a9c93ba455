//! Compares a failing read with reads of other objects.
//!
//! The object's neighbours show whether a part of the store is down. One of them then serves as a *control*, and is
//! read right after each repetition of the failing read. A rate limit would favour the earlier request.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use skald_pace::Class;
use tokio::time::{Instant, sleep, timeout};

use crate::pacer::Retries;
use crate::{BlobError, BlobMeta, BlobStore, check_key, on_behalf_of};

/// Rounds in which the object must fail and the control succeed. Random failures do that at most once in 65,536 times.
const ROUNDS: usize = 8;
const ROUND_PAUSE: Duration = Duration::from_millis(250);
/// A store that asks for patience gets more of it.
const THROTTLED_ROUND_PAUSE: Duration = Duration::from_millis(750);
/// Reads that hang get fewer rounds.
const ROUNDS_TIMEOUT: Duration = Duration::from_secs(10);

const NEIGHBOURS_MAX: usize = 8;
/// The store is at fault if this many neighbours fail, and no more are served.
const MANY_NEIGHBOURS: usize = 3;
/// Many packets, since a broken network may let small responses through.
const CONTROL_BYTES: u64 = 64 << 10;
/// A store that takes longer for a listing or a control is not well.
const CONTROL_TIMEOUT: Duration = Duration::from_secs(3);

/// What a read asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Part {
    Whole,
    Range(Range<u64>),
    Suffix(u64),
    Metadata,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Readable,
    Unreadable,
    /// Nothing shows that other objects fare better.
    StoreFails,
}

/// The store's message, if it has failed a read without saying anything about the object.
pub(super) fn failure_of<T>(result: &Result<T, BlobError>) -> Option<&str> {
    use BlobError::{Denied, Other, Throttled, Unavailable};
    match result.as_ref().err()? {
        Throttled { reason, .. } | Unavailable { reason, .. } | Denied { reason, .. } | Other { reason, .. } => {
            Some(reason)
        }
        _ => None,
    }
}

pub(super) struct Examination {
    pub(super) store: Arc<dyn BlobStore>,
    pub(super) control_prefix: &'static str,
    pub(super) key: String,
    pub(super) part: Part,
}

impl Examination {
    pub(super) async fn run(&self) -> Verdict {
        on_behalf_of(Class::Probe, Retries::Off.apply(self.compare())).await
    }

    async fn compare(&self) -> Verdict {
        let Some(control) = self.find_control().await else { return Verdict::StoreFails };
        let began_at = Instant::now();
        let mut rounds = 0;
        loop {
            let result = self.read(&self.key, &self.part).await;
            let Some(reason) = failure_of(&result) else { return Verdict::Readable };
            if !self.serves(&control).await {
                return Verdict::StoreFails;
            }
            rounds += 1;
            if rounds == ROUNDS || began_at.elapsed() >= ROUNDS_TIMEOUT {
                tracing::warn!(object = self.key, reason, "reads of an object keep failing while others are served");
                return Verdict::Unreadable;
            }
            let is_throttled = matches!(result, Err(BlobError::Throttled { .. }));
            sleep(if is_throttled { THROTTLED_ROUND_PAUSE } else { ROUND_PAUSE }).await;
        }
    }

    /// Returns the largest neighbour that is served. Returns `None` if many fail.
    async fn find_control(&self) -> Option<String> {
        let folder = self.key.find('/').map_or("", |slash| &self.key[..=slash]);
        for prefix in [folder, self.control_prefix] {
            let neighbours = self.neighbours(prefix).await?;
            let many = MANY_NEIGHBOURS.max(neighbours.len().div_ceil(2));
            let (mut served, mut failed) = (Vec::new(), 0);
            for meta in neighbours {
                if self.serves(&meta.key).await {
                    served.push(meta);
                } else {
                    failed += 1;
                }
                if failed == many {
                    return None;
                }
            }
            if let Some(largest) = served.into_iter().max_by_key(|meta| meta.size) {
                return Some(largest.key);
            }
        }
        None
    }

    /// The objects below `prefix` that follow the key, and then the first ones.
    async fn neighbours(&self, prefix: &str) -> Option<Vec<BlobMeta>> {
        let is_inside = self.key.starts_with(prefix);
        let mut found = self.list(prefix, is_inside.then_some(self.key.as_str()), NEIGHBOURS_MAX).await?;
        if is_inside && found.len() < NEIGHBOURS_MAX {
            let first = self.list(prefix, None, NEIGHBOURS_MAX - found.len()).await?;
            found.extend(first.into_iter().filter(|meta| meta.key < self.key));
        }
        found.retain(|meta| meta.size > 0 && check_key(&meta.key).is_ok());
        Some(found)
    }

    async fn list(&self, prefix: &str, after: Option<&str>, limit: usize) -> Option<Vec<BlobMeta>> {
        timeout(CONTROL_TIMEOUT, self.store.list(prefix, after, limit)).await.ok()?.ok()
    }

    async fn serves(&self, key: &str) -> bool {
        let part = if self.part == Part::Metadata { Part::Metadata } else { Part::Suffix(CONTROL_BYTES) };
        timeout(CONTROL_TIMEOUT, self.read(key, &part)).await.is_ok_and(|result| result.is_ok())
    }

    async fn read(&self, key: &str, part: &Part) -> Result<(), BlobError> {
        match part {
            Part::Whole => self.store.get(key).await.map(drop),
            Part::Range(range) => self.store.get_range(key, range.clone()).await.map(drop),
            Part::Suffix(len) => self.store.get_suffix(key, *len).await.map(drop),
            Part::Metadata => self.store.head(key).await.map(drop),
        }
    }
}
