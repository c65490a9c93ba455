//! Compares a failing read with reads of other objects.
//!
//! The object's neighbours show whether a part of the store is down. One of them then serves as a *control*, and is
//! read right after each repetition of the failing read. A rate limit would favour the earlier request.

use std::cmp::Reverse;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use skald_pace::Class;
use tokio::time::{sleep, timeout};

use crate::pacer::Retries;
use crate::{BlobError, BlobMeta, BlobStore, check_key, on_behalf_of};

/// Rounds in which the object must fail and the control succeed. Random failures do that at most once in 65,536 times.
const ROUNDS: usize = 8;
const ROUND_PAUSE: Duration = Duration::from_millis(250);
/// A store that throttles gets longer pauses.
const THROTTLED_ROUND_PAUSE: Duration = Duration::from_millis(750);
/// MinIO's code for too few intact parts of an object, which has nothing to do with the load.
const NO_READ_QUORUM: &str = "SlowDownRead";
/// Time after which the next round begins beside a read that hangs.
const OVERLAP_AFTER: Duration = Duration::from_millis(500);

const NEIGHBOURS_MAX: usize = 8;
/// The store is at fault if this many neighbours fail, and no more are served.
const MANY_NEIGHBOURS: usize = 3;
/// Many packets, since a broken network may let small responses through.
const CONTROL_BYTES: u64 = 64 << 10;
/// A store that takes longer for a listing or a control is not well.
const CONTROL_TIMEOUT: Duration = Duration::from_secs(3);

/// The bytes that a read asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Extent {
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
    pub(super) extent: Extent,
}

impl Examination {
    pub(super) async fn run(&self) -> Verdict {
        on_behalf_of(Class::Probe, Retries::Off.apply(self.compare())).await
    }

    async fn compare(&self) -> Verdict {
        let Some(controls) = self.find_controls().await else { return Verdict::StoreFails };
        let reason = match self.rounds(&controls[0].key).await {
            Ok(reason) => reason,
            Err(verdict) => return verdict,
        };
        if self.fails_by_size(&controls).await {
            return Verdict::StoreFails;
        }
        tracing::warn!(
            object = self.key,
            reason,
            "reads of an object keep failing while others are served; treating it as unreadable: check the object \
             store's disks and the object's permissions"
        );
        Verdict::Unreadable
    }

    /// Returns the store's last message, or the verdict of a round that speaks for the object.
    async fn rounds(&self, control: &str) -> Result<String, Verdict> {
        // Several copies of a whole object could take too much memory.
        let overlap_after = if self.extent == Extent::Whole { Duration::MAX } else { OVERLAP_AFTER };
        let mut running = FuturesUnordered::new();
        for _ in 1..ROUNDS {
            running.push(self.round(control));
            if let Ok(Some(ended)) = timeout(overlap_after, running.next()).await {
                let (_, pause) = ended?;
                sleep(pause).await;
            }
        }
        running.push(self.round(control));
        let mut reason = String::new();
        while let Some(ended) = running.next().await {
            (reason, _) = ended?;
        }
        Ok(reason)
    }

    /// If the object fails and `control` is served, returns the store's message and the pause that it calls for.
    async fn round(&self, control: &str) -> Result<(String, Duration), Verdict> {
        let result = self.read(&self.key, &self.extent).await;
        let reason = failure_of(&result).ok_or(Verdict::Readable)?;
        if !self.serves(control).await {
            return Err(Verdict::StoreFails);
        }
        let is_throttled = matches!(result, Err(BlobError::Throttled { .. })) && !reason.contains(NO_READ_QUORUM);
        Ok((reason.to_owned(), if is_throttled { THROTTLED_ROUND_PAUSE } else { ROUND_PAUSE }))
    }

    /// Whether the largest `controls` all fail a read as large as the failing one, as behind a proxy that cuts long
    /// responses off.
    async fn fails_by_size(&self, controls: &[BlobMeta]) -> bool {
        let Some(largest) = controls.get(..MANY_NEIGHBOURS) else { return false };
        let extent = match &self.extent {
            Extent::Range(range) => Extent::Suffix(range.end.saturating_sub(range.start)),
            extent => extent.clone(),
        };
        for meta in largest {
            if self.read(&meta.key, &extent).await.is_ok() {
                return false;
            }
        }
        true
    }

    /// Returns the neighbours that are served, largest first. Returns `None` if there are none, or many fail.
    async fn find_controls(&self) -> Option<Vec<BlobMeta>> {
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
            if !served.is_empty() {
                served.sort_by_key(|meta| Reverse(meta.size));
                return Some(served);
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
        let extent = if self.extent == Extent::Metadata { Extent::Metadata } else { Extent::Suffix(CONTROL_BYTES) };
        timeout(CONTROL_TIMEOUT, self.read(key, &extent)).await.is_ok_and(|result| result.is_ok())
    }

    async fn read(&self, key: &str, extent: &Extent) -> Result<(), BlobError> {
        match extent {
            Extent::Whole => self.store.get(key).await.map(drop),
            Extent::Range(range) => self.store.get_range(key, range.clone()).await.map(drop),
            Extent::Suffix(len) => self.store.get_suffix(key, *len).await.map(drop),
            Extent::Metadata => self.store.head(key).await.map(drop),
        }
    }
}
