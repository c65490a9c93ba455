//! Traces a decoding error to its object, and tells damage in the bucket from bad bytes in a cache.
//!
//! # Reading path
//!
//! A corrupt object, from the query that finds it to its recovery.
//!
//! 1. [`crate::snapshot::damage`]: `diagnose()` tells corruption in the bucket from bad bytes in a cache. The next
//!    attempt names the object in its request for a view.
//! 2. `crates/service/index-gateway/src/fallback.rs`: `plan()` replaces the object with others that have its rows, and
//!    reports it.
//! 3. `crates/service/index-gateway/src/losses.rs`: `lost_replicas()` decides whether other replicas have the queried
//!    rows.
//! 4. `crates/store/catalog/src/recover/lineage.rs`: `copies()` finds the inputs of a folded object in earlier roots.
//! 5. `crates/service/compactor/src/jobs/heal.rs`: `examine()` saves what is readable, and `commit()` records the loss
//!    in the same root.
//! 6. `crates/service/ingester/src/replication/keeper.rs`: `take_over_due()` flushes the frames that a standby has kept
//!    for a lost flushed object.
//! 7. `crates/service/compactor/src/jobs/review.rs`: `state_of()` settles the loss once the other replicas are folded.

use std::sync::Arc;

use skald_model::Timestamp;
use skald_segment::{Columns, SectionEntry, SectionIndex, SegmentError, plan_read};

use super::attempt::Attempt;
use crate::{cpu::Compute, error::Failure};

/// Reads the part that failed with `error` again, from the bucket. Returns [`Failure::Unreadable`] if it is damaged
/// there too, and otherwise [`Failure::Undecodable`] or the bucket's error.
///
/// An error names a window and an offset, which the replicas of a section have in common. So each is tried.
pub(crate) async fn diagnose(attempt: &Arc<Attempt>, error: SegmentError) -> Failure {
    let offset = error.location.offset;
    let opened = std::mem::take(&mut *attempt.opened.lock());
    for (object, entry) in opened {
        let Ok(entry) = SectionEntry::decode(&entry) else { continue };
        let has_offset = entry.data.contains(&offset) || entry.index.contains(&offset);
        if !has_offset || entry.key.to_string() != error.location.section {
            continue;
        }
        match read_part(attempt, &object, entry, offset).await {
            Ok(()) => {}
            Err(Failure::Undecodable(found)) => return failure_of(&object, &found),
            Err(failure) => return failure,
        }
    }
    Failure::Undecodable(error)
}

/// Decodes the index of a section, and its page at `offset` if there is one.
async fn read_part(attempt: &Arc<Attempt>, object: &str, entry: SectionEntry, offset: u64) -> Result<(), Failure> {
    let fetcher = &attempt.storage.fetcher;
    let region = fetcher.bucket.get_each(&attempt.cost, object, std::slice::from_ref(&entry.index)).await?;
    let page = attempt.compute(move |_, _| {
        let index = SectionIndex::decode(&entry, &region[0])?;
        let pages = plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages;
        Ok(pages.into_iter().find(|page| page.ranges.iter().any(|range| range.contains(&offset))))
    });
    let Some(page) = page.await? else { return Ok(()) };
    let fetched = fetcher.bucket.get_each(&attempt.cost, object, &page.ranges).await?;
    attempt.compute(move |_, _| Ok(page.decode(&fetched).map(drop)?)).await
}

fn failure_of(object: &str, error: &SegmentError) -> Failure {
    if error.is_damage() {
        Failure::unreadable(object, format!("{} at byte {}", error.fault, error.location.offset))
    } else {
        Failure::internal(format!("object {object} was written by a newer release: {error}"))
    }
}
