//! Compares the rows of open collisions, within a bounded amount of work. What is left is merged, and since outcomes are
//! remembered, the next task gets further.

use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use skald_copies::Collision;
use skald_segment::PageRead;
use skald_server::TimeSlice;

use super::{CopySearch, section_ids};
use crate::{cost::Timer, cpu::Compute, error::Failure, snapshot::open::context::ReadContext};

/// Rows that one comparison reads. It keeps 16 bytes of each.
const ROWS_MAX: u64 = 1 << 20;
/// A page counts as at least this many rows, because it may need a request.
const PAGE_ROWS_MIN: u64 = 2048;
/// Stored bytes that one comparison reads. They are in memory together.
const BYTES_MAX: u64 = 16 << 20;
/// Number of sections that are fetched concurrently.
const SECTIONS_AT_ONCE: usize = 4;

/// The pages to read for one step of the comparison, by source.
type Reads = Vec<(usize, Vec<PageRead>)>;

impl CopySearch {
    /// Narrows the open collisions by their timestamps, and then by their content where that is promising.
    ///
    /// # Errors
    /// If pages cannot be fetched.
    pub(crate) async fn compare(mut self, context: &Arc<ReadContext>) -> Result<Self, Failure> {
        let _timer = Timer::start(&context.attempt.cost.times.filters);
        while self.needs_pages() {
            let (reads, mut search) = context.compute(move |_, _| Ok((self.plan(), self))).await?;
            let fetches: Vec<_> = reads.iter().map(|(source, pages)| search.fetch(context, *source, pages)).collect();
            let fetched: Vec<Vec<Bytes>> = stream::iter(fetches).buffered(SECTIONS_AT_ONCE).try_collect().await?;
            let job = context.compute(move |context, time_slice| {
                search.advance(&reads, &fetched, context, time_slice)?;
                Ok(search)
            });
            self = job.await?;
        }
        Ok(self)
    }

    /// Plans a step within the bounds, and gives up the collisions that do not fit.
    fn plan(&mut self) -> Reads {
        loop {
            let sections = &self.inventory.sections;
            let sources = self.comparison.sources().filter(|&source| source < sections.len());
            let reads: Reads = sources
                .map(|source| (source, self.comparison.pages(source, &sections[source].section.index)))
                .collect();
            let pages = reads.iter().flat_map(|(_, pages)| pages);
            let rows: u64 = pages.clone().map(|page| page.size().0.max(PAGE_ROWS_MIN)).sum();
            let bytes: u64 = pages.map(PageRead::bytes).sum();
            if rows <= ROWS_MAX && bytes <= BYTES_MAX {
                return reads;
            }
            self.comparison.halve();
        }
    }

    async fn fetch(&self, context: &ReadContext, source: usize, pages: &[PageRead]) -> Result<Vec<Bytes>, Failure> {
        let parts = pages.iter().map(|page| &page.ranges[..]).collect();
        context.attempt.fetch(self.inventory.sections[source].section.read(&context.attempt, parts)).await
    }

    fn advance(
        &mut self,
        reads: &Reads,
        fetched: &[Vec<Bytes>],
        context: &ReadContext,
        time_slice: &TimeSlice,
    ) -> Result<(), Failure> {
        for ((source, pages), fetched) in reads.iter().zip(fetched) {
            let mut rest = fetched.as_slice();
            for page in pages {
                time_slice.check()?;
                let Some(Ok(rows)) = rest.split_off(..page.ranges.len()).map(|bytes| page.decode(bytes)) else {
                    // The query may not need the damaged page. If it does, its merge reports the damage.
                    self.comparison.stop();
                    return Ok(());
                };
                self.comparison.add(*source, &rows);
            }
        }
        let sections = &self.inventory.sections;
        self.memory.received().iter().for_each(|rows| self.comparison.add(sections.len(), rows));
        self.comparison.advance(|collision| {
            // The ingesters' rows change from task to task, so comparing their content would cost as much as a merge.
            let Some(ids) = section_ids(sections, collision) else { return false };
            if context.scope.orders_ties {
                return false;
            }
            let goes_on = may_be_chance(collision);
            if !goes_on {
                context.attempt.storage.fetcher.caches.comparisons.insert(
                    ids,
                    collision.stream,
                    collision.times.clone(),
                );
            }
            goes_on
        });
        Ok(())
    }
}

/// Returns whether the sides share only a few instants. Coarse timestamps do that without copies, wherever a section ends.
fn may_be_chance(collision: &Collision) -> bool {
    !collision.is_settled && collision.times.ranges().iter().all(|(from, to)| from.saturating_add(1) == *to)
}
