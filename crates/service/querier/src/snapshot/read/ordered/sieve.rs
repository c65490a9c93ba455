//! A first pass over many pages that fetches only what decides whether they have a row of the result.
//!
//! - If all rows match, that is their timestamps, which move the horizon.
//! - Otherwise it is the columns that the filters test. If the first pages may fill the limit, their timestamps are read
//!   too, so that the horizon ends the pass. Those of later pages would cost more than they save.
//! - All matches move a provisional horizon, also those whose times are unknown or that the columns cannot decide. That
//!   ends the pass too, but drops no page.
//!
//! The steps of the read then fetch the lines of the pages that are left.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering::Relaxed},
};

use futures::{StreamExt, stream};
use skald_model::{Direction, LineCondition, Stretch, Timestamp};
use skald_segment::{Need, PageRead};
use skald_server::TimeSlice;

use super::{
    EARLY_BOUND_ROWS_MAX, OrderedRead, STEPS_AHEAD,
    columns::ColumnFilter,
    horizon::Horizon,
    pages::{PlannedPage, PlannedPages},
    reach::{Reach, rank},
};
use crate::{
    cost::{RowPath, Timer, add},
    error::Failure,
    snapshot::{
        fetch::{FetchedPage, Lease, StagedPage, Stages, StepReader, window_for},
        open::{context::ReadContext, section::Section},
    },
};

/// The sieve of one batch of pages. Each staged page is a copy of its planned one that reads less.
struct Sieve {
    read: Arc<OrderedRead>,
    section: Arc<Section>,
    progress: Arc<Progress>,
    kept: Vec<PlannedPage>,
}

/// The findings of all batches.
struct Progress {
    /// Rows that have matched.
    matches: AtomicU64,
    /// The horizon if all rows that may match do.
    provisional: Horizon,
    /// The pages whose timestamps may be read.
    first: Reach,
}

/// The pages that the sieve has not ruled out.
pub(super) struct Sieved {
    /// Those that will probably fill the limit, if any do.
    pub(super) likely: Vec<PlannedPages>,
    /// Those beyond the provisional horizon.
    pub(super) unlikely: Vec<PlannedPages>,
}

/// The state of a page after one stage.
enum Verdict {
    Undecided,
    Kept,
    /// This many rows were tested, and none of them is in the result.
    Dropped(u64),
}

impl OrderedRead {
    /// Returns whether the sieve can rule out `page`.
    pub(super) fn can_sieve(&self, page: &PageRead, condition: &LineCondition, asks_rows: bool) -> bool {
        if self.passes_all() {
            return self.may_bound_early(asks_rows);
        }
        let is_decided_by_few = *condition != LineCondition::Always
            || self.request.filter.as_ref().is_some_and(ColumnFilter::searches_decide);
        page.is_in_lanes() && page.has_columns() && is_decided_by_few
    }

    /// Returns the pages of `batches` that may have rows of the result. A common value fills the limit within `first`.
    pub(super) async fn sieve(
        self: &Arc<Self>,
        mut batches: Vec<PlannedPages>,
        first: Reach,
    ) -> Result<Sieved, Failure> {
        let horizon = &self.request.horizon;
        batches.sort_by_key(|batch| rank(batch.span(), horizon.direction));
        let read = self.clone();
        let provisional = Horizon::new(horizon.direction, self.request.limit as usize);
        let progress = Arc::new(Progress { matches: AtomicU64::new(0), provisional, first });
        let shared = progress.clone();
        let sieve = move |batch, lease| read.clone().sieve_batch(batch, shared.clone(), lease);
        let mut sieved = window_for(&self.context, STEPS_AHEAD).run(stream::iter(batches), sieve);
        let mut kept = Vec::new();
        while let Some(batch) = sieved.next().await {
            kept.push(batch?);
        }
        let mut unlikely = Vec::new();
        for batch in &mut kept {
            batch.pages.retain(|page| !horizon.excludes(page.span));
            batch.pages.sort_by_key(|planned| planned.page.page);
            unlikely.push(batch.extract(|page| progress.provisional.excludes(page.span)));
        }
        Ok(Sieved { likely: kept, unlikely })
    }

    async fn sieve_batch(
        self: Arc<Self>,
        mut batch: PlannedPages,
        progress: Arc<Progress>,
        mut lease: Lease,
    ) -> Result<PlannedPages, Failure> {
        let horizon = &self.request.horizon;
        batch.pages.retain(|page| !horizon.excludes(page.span));
        if batch.pages.is_empty() {
            return Ok(batch);
        }
        add(&self.context.attempt.cost.staged.sieves, 1);
        // Each page may move the horizon, and so spare the next.
        batch.pages.sort_by_key(|page| rank(page.span, horizon.direction));
        let mut pages = Vec::with_capacity(batch.pages.len());
        for planned in std::mem::take(&mut batch.pages) {
            let mut page = planned.page.clone();
            if !self.passes_all() {
                page.ignore_times();
            }
            let page = FetchedPage::deferred(page, &batch.condition, batch.asks_rows);
            pages.push(StagedPage { page, missing: Vec::new(), state: planned });
        }
        let sieve = Sieve { read: self.clone(), section: batch.section.clone(), progress, kept: Vec::new() };
        let mut reader = StepReader {
            context: &self.context,
            section: &batch.section,
            lease: &mut lease,
            widens: true,
            gap_factor: 0,
        };
        let (sieve, _) = reader.run(sieve, pages).await?;
        batch.pages = sieve.kept;
        Ok(batch)
    }
}

impl Stages for Sieve {
    type State = PlannedPage;

    fn advance(
        &mut self,
        context: &ReadContext,
        pages: &mut Vec<StagedPage<PlannedPage>>,
        time_slice: &TimeSlice,
    ) -> Result<(), Failure> {
        let cost = &context.attempt.cost;
        let _timer = Timer::start(&cost.times.decode);
        for mut staged in std::mem::take(pages) {
            time_slice.check()?;
            if self.read.request.horizon.excludes(staged.state.span) {
                continue;
            }
            match if self.read.passes_all() { self.by_time(&mut staged)? } else { self.by_filter(&mut staged)? } {
                Verdict::Undecided => pages.push(staged),
                Verdict::Kept => self.kept.push(staged.state),
                Verdict::Dropped(rows) => {
                    let page = &staged.state.page;
                    self.section.record_rows(cost, RowPath::Unmerged, page.size().0);
                    add(&cost.pages_read, 1);
                    add(&cost.rows_from_columns, rows);
                    context.attempt.meter_share(page, rows)?;
                }
            }
        }
        Ok(())
    }
}

impl Sieve {
    fn by_time(&self, staged: &mut StagedPage<PlannedPage>) -> Result<Verdict, Failure> {
        let StagedPage { page: FetchedPage { page, fetched, .. }, missing, state: planned } = staged;
        *missing = page.missing_for_timestamps();
        if !missing.is_empty() {
            return Ok(Verdict::Undecided);
        }
        let timestamps = page.timestamps(fetched)?;
        Ok(if self.observe(planned, &timestamps, true) { Verdict::Kept } else { Verdict::Dropped(0) })
    }

    fn by_filter(&self, staged: &mut StagedPage<PlannedPage>) -> Result<Verdict, Failure> {
        let StagedPage { page: FetchedPage { page, fetched, condition, asks_rows }, missing, state: planned } = staged;
        let request = &self.read.request;
        if self.progress.provisional.excludes(planned.span) {
            return Ok(Verdict::Kept);
        }
        if page.ignores_times() && self.progress.matches.load(Relaxed) >= request.limit {
            // Only the consumer can move a horizon then, so it must get some lines.
            if request.limit > EARLY_BOUND_ROWS_MAX {
                return Ok(Verdict::Kept);
            }
            if self.progress.first.includes(planned.span) {
                let ranges = std::mem::take(&mut page.ranges);
                page.clone_from(&planned.page);
                page.ranges = ranges;
            }
        }
        *missing = match &request.filter {
            Some(filter) => filter.missing(page, fetched, condition)?,
            None => page.missing(fetched, Need::Search(condition))?,
        };
        if !missing.is_empty() {
            return Ok(Verdict::Undecided);
        }

        let Some(mut columns) = page.open(fetched)? else { return Ok(Verdict::Kept) };
        let mut rows = columns.selection.len() as u64;
        match &request.filter {
            Some(filter) => _ = filter.select(&mut columns, condition)?,
            None => columns.search(condition)?,
        }
        let matching = columns.selection;
        self.progress.matches.fetch_add(matching.len() as u64, Relaxed);
        let is_needed = if page.ignores_times() {
            let share = share_within(page, planned.span);
            rows = (rows as f64 * share).round() as u64;
            self.observe_without_times(planned.span, (matching.len() as f64 * share) as u64);
            !matching.is_empty()
        } else {
            let is_exact = request.filter.is_some() && self.read.may_bound_early(*asks_rows);
            self.observe(planned, matching.timestamps(), is_exact)
        };
        planned.matching = request.filter.is_some().then_some(matching);
        Ok(if is_needed { Verdict::Kept } else { Verdict::Dropped(rows) })
    }

    /// Moves the horizon by the `timestamps` of a page's matching rows, and narrows the page's span to them. Returns
    /// whether any is within the horizon. Rows that are not known to match exactly move only the provisional one.
    fn observe(&self, planned: &mut PlannedPage, timestamps: &[i64], is_exact: bool) -> bool {
        let horizon = &self.read.request.horizon;
        if !horizon.includes_any(timestamps) {
            return false;
        }
        let Some((&first, &last)) = timestamps.iter().min().zip(timestamps.iter().max()) else { return false };
        self.progress.provisional.observe(timestamps);
        if is_exact {
            horizon.observe(timestamps);
        }
        planned.is_observed = is_exact;
        planned.span = (Timestamp(first), Timestamp(last).next());
        !horizon.excludes(planned.span)
    }

    /// Moves the provisional horizon as if all `matches` in a span were at its far end.
    fn observe_without_times(&self, (from, to): Stretch, matches: u64) {
        let request = &self.read.request;
        if matches == 0 || request.limit > EARLY_BOUND_ROWS_MAX {
            return;
        }
        let far_end = match request.horizon.direction {
            Direction::Forward => to.0.saturating_sub(1),
            Direction::Backward => from.0,
        };
        self.progress.provisional.observe(&vec![far_end; matches.min(request.limit) as usize]);
    }
}

/// Returns the part of a page's times that lies in `span`.
fn share_within(page: &PageRead, (from, to): Stretch) -> f64 {
    let (first, last) = page.span;
    to.0.abs_diff(from.0) as f64 / (last.0.abs_diff(first.0) as f64 + 1.0)
}
