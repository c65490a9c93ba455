//! Fetches the pages of one step within its lease: all at once, or in stages.
//!
//! In a staged read, a query worker looks at the bytes that have arrived, and says which ranges it needs next. Each stage
//! is one round trip for all pages of the step.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use skald_model::{Stretch, common};
use skald_server::TimeSlice;

use super::{FetchedPage, read_ahead::Lease};
use crate::{
    cost::Timer,
    cpu::Compute,
    error::Failure,
    snapshot::open::{context::ReadContext, section::Section},
};

/// Larger shapes of a page are decoded again in each stage. They would fill the window in place of its columns.
pub(crate) const KEPT_SHAPES_BYTES_MAX: usize = 64 << 10;

/// A task with a smaller part of a section only touches it with the windows of its first steps.
const SHARED_PARTS_MAX: u64 = 16;

/// A page of a staged read, with the reader's `state` for it.
pub(crate) struct StagedPage<T> {
    pub(crate) page: FetchedPage,
    /// The ranges to fetch in the next stage.
    pub(crate) missing: Vec<Range<u64>>,
    pub(crate) state: T,
}

/// The reader of a staged read.
pub(crate) trait Stages: Send + 'static {
    /// Its state for each page.
    type State: Send + 'static;

    /// Takes `pages` as far as their bytes allow. It may remove some, and sets the `missing` ranges of the others.
    fn advance(
        &mut self,
        context: &ReadContext,
        pages: &mut Vec<StagedPage<Self::State>>,
        time_slice: &TimeSlice,
    ) -> Result<(), Failure>;
}

/// The reads of one step from a section.
pub(crate) struct StepReader<'a> {
    pub(crate) context: &'a Arc<ReadContext>,
    pub(crate) section: &'a Section,
    pub(crate) lease: &'a mut Lease,
    /// Whether later steps will probably be needed too, so that a miss of the cache widens the window.
    pub(crate) widens: bool,
    /// See [`Lookup::with_gaps`](crate::fetcher::Lookup::with_gaps).
    pub(crate) gap_factor: u64,
}

impl<'a> StepReader<'a> {
    /// Creates the reader for a step of a scan. All its other steps will be read, and so will the other tasks of its query.
    pub(crate) fn of_scan(context: &'a Arc<ReadContext>, section: &'a Section, lease: &'a mut Lease) -> Self {
        let gap_factor = read_by_others(section.entry.times(), context.scope.range, context.attempt.cost.query_ns);
        Self { context, section, lease, widens: true, gap_factor: if section.unfolded { 0 } else { gap_factor } }
    }

    /// Returns the bytes of `ranges`, which the lease then holds.
    pub(crate) async fn fetch(&mut self, ranges: &[Range<u64>]) -> Result<Vec<Bytes>, Failure> {
        let attempt = &self.context.attempt;
        let before = self.lease.bytes();
        let wanted = crate::fetcher::total_bytes(ranges);
        self.lease.grow(wanted).await;
        let _timer = Timer::start(&attempt.cost.times.fetch);
        let mut lookup = self.section.look_up(attempt, ranges).await.with_gaps(self.gap_factor);
        let held = lookup.held_bytes();
        let missing = lookup.missing_bytes();
        let has_waited = self.lease.grow(held.max(missing).saturating_sub(wanted)).await;
        if has_waited && missing > 0 {
            // Another task may have fetched them meanwhile.
            lookup = self.section.look_up(attempt, ranges).await.with_gaps(self.gap_factor);
        }
        if missing > 0 && self.widens {
            self.lease.widen();
        }
        let fetched = lookup.finish().await?;
        self.lease.shrink_to(before + held);
        Ok(fetched)
    }

    /// Fetches what `stages` finds missing of `pages`, until nothing is. Returns both.
    pub(crate) async fn run<S: Stages>(
        &mut self,
        mut stages: S,
        mut pages: Vec<StagedPage<S::State>>,
    ) -> Result<(S, Vec<StagedPage<S::State>>), Failure> {
        let mut arrived = Vec::new();
        let mut leased_for_shapes = 0;
        loop {
            let job = self.context.compute(move |context, time_slice| {
                let mut arrived = arrived.into_iter();
                for StagedPage { page, missing, .. } in &mut pages {
                    let more = missing.drain(..).zip(&mut arrived).collect();
                    page.page.supply(&mut page.fetched, more);
                }
                stages.advance(context, &mut pages, time_slice)?;
                let shapes = pages.iter_mut().map(|staged| staged.page.page.trim_shapes(KEPT_SHAPES_BYTES_MAX) as u64);
                let shapes_bytes: u64 = shapes.sum();
                Ok((stages, pages, shapes_bytes))
            });
            let shapes_bytes;
            (stages, pages, shapes_bytes) = job.await?;
            self.lease.grow(shapes_bytes.saturating_sub(leased_for_shapes)).await;
            leased_for_shapes = leased_for_shapes.max(shapes_bytes);
            if pages.is_empty() {
                self.lease.shrink_to(0);
            }
            let ranges: Vec<_> = pages.iter().flat_map(|page| page.missing.iter().cloned()).collect();
            if ranges.is_empty() {
                return Ok((stages, pages));
            }
            arrived = self.fetch(&ranges).await?;
        }
    }
}

/// Estimates how many times as much of a `section` the other tasks of a query over `query_ns` read as the one for `task`.
/// A lane has the pages of each stream in the order of time, so theirs lie between its own.
fn read_by_others(section: Stretch, task: Stretch, query_ns: u64) -> u64 {
    let length = |(from, to): Stretch| to.0.saturating_sub(from.0).max(0) as u64;
    let own_ns = length(common(section, task));
    let others_ns = (length(section) - own_ns).min(query_ns.saturating_sub(length(task)));
    let factor = (others_ns as f64 / own_ns.max(1) as f64).round() as u64;
    if factor < SHARED_PARTS_MAX { factor } else { 0 }
}

#[cfg(test)]
mod tests {
    use skald_model::stretch_ns;

    use super::*;

    #[test]
    fn a_task_reads_for_others_only_where_they_share_its_section() {
        // The range of the task, the length of the query, and the factor in a section from 0 to 240.
        for (task, query_ns, expected) in [
            ((0, 20), 0, 0),
            ((0, 20), 20, 0),
            ((0, 20), 60, 2),
            ((100, 120), 1000, 11),
            ((-5, 240), 1000, 0),
            ((235, 260), 1000, 0),
            ((300, 320), 1000, 0),
        ] {
            assert_eq!(read_by_others(stretch_ns(0, 240), stretch_ns(task.0, task.1), query_ns), expected, "{task:?}");
        }
    }
}
