//! Reads each row of a snapshot exactly once, in any order, by executing its plan.
//!
//! - Pieces that are counted come from a summary or an index.
//! - Other pieces without copies are read section by section, with only the columns that the query uses.
//! - Merges read whole rows, because copies are recognised by content. If the query ignores lines, stubs replace them,
//!   and ingesters send stubs too.

mod full_text;
mod operations;
mod request;
mod shards;

use std::sync::Arc;

use futures::{StreamExt, stream};
use skald_logql_engine::RangeNeed;
use skald_model::{TimeSet, coverage::Mark};
use skald_planner::{Action, Need};
use skald_runtime::spawn_roaming;
use skald_segment::{Columns, LineSelection, MetadataSelection, Reduction};

pub(crate) use request::ScanRequest;
pub(super) use shards::COLUMNS_GAIN;

use crate::{
    cost::{RowPath, add},
    error::Failure,
    snapshot::{
        Snapshot,
        choose::{
            pieces::Plan,
            prune::{self, SectionPages},
            summaries::ValidSummary,
        },
        delivery::{Consumer, Delivery, Outlet},
        fetch::Page,
        open::{context::ReadContext, ingester_query::AllRows, section::SectionSlice},
        read::delete_search::{self, Effort},
    },
};

/// Limits of the sections whose pages are planned in one job: their number and that of their chunks. A plan takes about
/// 100 bytes for each chunk.
const SECTIONS_AT_ONCE: usize = 32;
const CHUNKS_AT_ONCE: usize = 40_000;
/// Number of such jobs that run ahead of the fetches, to hide the round trip for their text filters.
const JOBS_AHEAD: usize = 3;

impl Snapshot<AllRows> {
    /// Passes all rows to `consumer`: as counts, columns or stubs where `request` allows it. After any batch but one of
    /// counts, the consumer may end the scan with [`Failure::Enough`].
    ///
    /// # Errors
    /// [`Failure::TooLarge`] if they exceed the read limit and the task can be divided.
    pub(crate) async fn scan<C: Consumer>(mut self, request: &Arc<ScanRequest>, mut consumer: C) -> Result<C, Failure> {
        if request.need.takes_counts {
            let request = request.clone();
            consumer = self
                .count_in_summaries(consumer, move |summary, outlet| count_in_summary(summary, &request.need, outlet))
                .await?;
        }
        // A task that is too large is refused before any row is read, so that dividing it wastes little.
        if request.divisible {
            self.check_index_size()?;
        }
        let planned = request.clone();
        let begun = self.unabridged().await?.begin_read(move |context, inventory, time_slice| {
            Plan::new(context, inventory, Need::of_range(&planned.need, planned.fields.is_some()), time_slice)
        });
        let mut unread;
        (self, unread) = begun.await?;
        let is_divided = unread.portions.len() > 1;
        if is_divided {
            Box::pin(self.check_portions(request, unread.portions.as_slice(), unread.planner.clone())).await?;
        }

        let context = &self.context.clone();
        let reads_all = self.reads_all && context.scope.times.is_none() && !consumer.may_end_scan();
        let effort = if reads_all { Effort::AllRows } else { Effort::Bounded };
        let mut delivery = Delivery::new(context, consumer);
        while let Some((plan, recent)) = self.plan_next(&mut unread).await? {
            let mut plan = Arc::new(plan);
            if !is_divided {
                shards::check_size(context, request, &plan).await?;
            }
            // After the check, so that the tasks of a large query share the search.
            if let Some(narrowed) = delete_search::replan(context, &plan, unread.planner.clone(), effort).await? {
                plan = Arc::new(narrowed);
            }
            plan.record(&context.attempt.cost);
            count_in_indexes(plan.clone(), &mut delivery).await?;
            let rows = async {
                read_unique(context, request, &plan.unique(), &mut delivery).await?;
                delivery.merge_copies(&plan, recent, self.query.content()).await
            };
            match rows.await {
                Err(Failure::Enough) => break,
                result => result?,
            }
        }
        Ok(delivery.finish())
    }

    /// Passes all rows to `consumer` with all their columns, including the arrival numbers.
    pub(crate) async fn scan_whole<C: Consumer>(self, consumer: C) -> Result<C, Failure> {
        let begun =
            self.begin_read(|context, inventory, time_slice| Plan::new(context, inventory, Need::Lines, time_slice));
        let (mut snapshot, mut unread) = begun.await?;
        let context = &snapshot.context.clone();
        let mut delivery = Delivery::new(context, consumer);
        while let Some((plan, recent)) = snapshot.plan_next(&mut unread).await? {
            plan.record(&context.attempt.cost);
            for slices in jobs(&plan.unique()) {
                delivery.each_section(prune::pages(context, slices.to_vec(), &Columns::ALL).await?, |_, _| ()).await?;
            }
            delivery.merge_copies(&plan, recent, snapshot.query.content()).await?;
        }
        Ok(delivery.finish())
    }
}

/// Delivers the counts that a summary has for `need`, and returns their times.
fn count_in_summary<C: Consumer>(
    valid: &ValidSummary,
    need: &RangeNeed,
    outlet: &mut Outlet<'_, C>,
) -> Result<TimeSet, Failure> {
    let (pieces, times) = valid.plan(outlet.context, Need::Counts(need));
    let mut rows = 0;
    for piece in &pieces {
        if let Action::Count(counter) = &piece.action {
            rows += outlet.counts(&valid.table, counter)?;
        }
    }
    Mark::SummaryCount.hit_if(rows > 0);
    outlet.context.attempt.cost.record_pieces(&pieces);
    add(&outlet.context.attempt.cost.sections, u64::from(rows > 0));
    Ok(times)
}

/// Delivers the pieces of `plan` that are counted.
async fn count_in_indexes<C: Consumer>(plan: Arc<Plan>, delivery: &mut Delivery<C>) -> Result<(), Failure> {
    if !plan.iter().any(|(_, piece)| matches!(piece.action, Action::Count(_))) {
        return Ok(());
    }
    let job = delivery.run(move |outlet| {
        for (section, piece) in plan.iter() {
            if let Action::Count(counter) = &piece.action {
                let rows = outlet.counts(section.index.streams(), counter)?;
                Mark::IndexCount.hit_if(rows > 0);
                section.record_rows(&outlet.context.attempt.cost, RowPath::Counted, rows);
            }
        }
        Ok(())
    });
    job.await
}

/// Delivers the pages of `slices`, whose rows have no copies.
async fn read_unique<C: Consumer>(
    context: &Arc<ReadContext>,
    request: &Arc<ScanRequest>,
    slices: &[SectionSlice],
    delivery: &mut Delivery<C>,
) -> Result<(), Failure> {
    if slices.is_empty() {
        return Ok(());
    }
    let jobs: Vec<Vec<SectionSlice>> = jobs(slices).into_iter().map(<[_]>::to_vec).collect();
    let shared = (context.clone(), request.clone());
    // Tasks of their own do not hold resources that others wait for while the read-ahead is full.
    let plans = stream::iter(jobs).map(move |slices| {
        let (context, request) = shared.clone();
        spawn_roaming(plan_pages(context, request, slices))
    });
    delivery.pages(request.clone(), plans.buffered(JOBS_AHEAD)).await
}

/// Divides `slices` into those of each job.
pub(super) fn jobs(slices: &[SectionSlice]) -> Vec<&[SectionSlice]> {
    let mut jobs = Vec::new();
    let mut start = 0;
    let mut chunks = 0;
    for (end, slice) in (1..).zip(slices) {
        chunks += slice.chunk_count();
        if end == slices.len() || end - start == SECTIONS_AT_ONCE || chunks >= CHUNKS_AT_ONCE {
            jobs.push(&slices[start..end]);
            start = end;
            chunks = 0;
        }
    }
    jobs
}

/// Returns the columns that the query looks at.
fn columns_to_read(need: &RangeNeed) -> Columns {
    let lines = if need.needs_lines && !need.only_lengths {
        LineSelection::Whole
    } else if need.needs_lines {
        LineSelection::Lengths
    } else {
        LineSelection::None
    };
    let metadata = match need.used_metadata() {
        _ if !need.needs_metadata => MetadataSelection::None,
        Some(keys) => MetadataSelection::Keys(keys.iter().map(|key| key.to_string()).collect()),
        None => MetadataSelection::All,
    };
    // Rows within a section are already ordered, so the query needs no arrival numbers.
    Columns { lines, metadata, arrivals: false }
}

/// Gives the streams that the query cannot tell apart one label set, except where rows may be hidden.
fn reduce_labels(context: &ReadContext, sections: &mut [SectionPages]) {
    let Some(names) = &context.stream_need.labels else { return };
    for SectionPages { section, pages, .. } in sections.iter_mut().filter(|section| !section.asks_rows) {
        let reduction = Reduction::new(section.index.streams(), names);
        pages.iter_mut().for_each(|page| page.reduce_labels(&reduction));
    }
}

/// Returns the pages of `slices` that may have matching rows.
async fn plan_pages(
    context: Arc<ReadContext>,
    request: Arc<ScanRequest>,
    slices: Vec<SectionSlice>,
) -> Result<Vec<Page>, Failure> {
    let sections = prune::pages(&context, slices, &columns_to_read(&request.need)).await?;
    let mut sections = full_text::select_rows(&context, &request, sections).await?;
    sections.retain(|section| !section.pages.is_empty());
    reduce_labels(&context, &mut sections);
    Ok(request.pages(&context, sections))
}
