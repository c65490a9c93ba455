//! Reads each row of a snapshot exactly once, in any order, by executing its plan.
//!
//! - Pieces that are counted come from a summary or an index.
//! - Other pieces without copies are read section by section, with only the columns that the query uses.
//! - Merges read whole rows, because copies are recognised by content. If the query ignores lines, stubs replace them,
//!   and ingesters send stubs too.

mod shards;

use std::{num::NonZeroU64, sync::Arc};

use parking_lot::Mutex;
use skald_logql::{FieldPlan, FieldQuery, RangeNeed};
use skald_model::TimeSet;
use skald_planner::{Action, Need};
use skald_segment::{Columns, LineSelection, MetadataSelection};

use super::{
    Snapshot,
    context::ReadContext,
    delivery::{Consumer, Delivery, Outlet},
    feed::{Fetching, PageChain},
    ingester_query::AllRows,
    plan::Plan,
    prune::{self, SectionPages},
    section::SectionSlice,
    summaries::ValidSummary,
};
use crate::{
    cost::{RowPath, add},
    cpu::Compute,
    error::Failure,
};

/// Number of sections without copies that are read in one job. As many are fetched meanwhile.
const SECTIONS_AT_ONCE: usize = 32;
/// Raw bytes from which a section fills the buffers of its feed.
const LARGE_SECTION_BYTES: u64 = 32 << 20;
/// Number of such sections in one job. This bounds its memory, also if they are smaller and more.
const LARGE_SECTIONS_AT_ONCE: u64 = 4;

/// The requirements of a scan's consumer.
pub(crate) struct ScanRequest {
    /// Union of the requirements of its range selectors.
    pub(crate) need: RangeNeed,
    /// Fields that each selector reads; `None` if any needs whole lines.
    pub(crate) fields: Option<Vec<Arc<FieldPlan>>>,
    /// Readers for `fields` that are not in use. They remember the shapes that they have seen.
    pub(crate) idle_readers: Mutex<Option<Vec<FieldQuery>>>,
    /// See [`skald_wire::task::MetricTask::bytes_max`].
    pub(crate) bytes_max: Option<NonZeroU64>,
    /// Whether the frontend can split the task by time.
    pub(crate) divisible: bool,
}

impl ScanRequest {
    /// Returns a reader for the fields of each selector. Columnar pages have only the columns that these read.
    pub(crate) fn field_readers(&self) -> Result<Vec<FieldQuery>, Failure> {
        if let Some(readers) = self.idle_readers.lock().take() {
            return Ok(readers);
        }
        Ok(self.fields.iter().flatten().cloned().map(FieldQuery::new).collect::<Result<_, _>>()?)
    }

    /// Returns whether a few columns of a page can replace its lines.
    fn reads_fields(&self) -> bool {
        self.fields.is_some() && self.need.needs_lines
    }

    /// Returns whether those columns are known before the page is fetched.
    fn fetches_fields(&self) -> bool {
        self.reads_fields() && !self.fields.iter().flatten().any(|plan| plan.filters_lines())
    }
}

impl Snapshot<AllRows> {
    /// Passes all rows to `consumer`: as counts, columns or stubs where `request` allows it.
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
        let begun = self.unabridged().await?.begin_read(move |context, layout, time_slice| {
            Plan::new(context, layout, Need::of_range(&planned.need, planned.fields.is_some()), time_slice)
        });
        let mut unread;
        (self, unread) = begun.await?;
        let is_divided = unread.portions.len() > 1;
        if is_divided {
            Box::pin(self.check_portions(request, unread.portions.as_slice(), unread.planner.clone())).await?;
        }

        let context = &self.context.clone();
        let mut delivery = Delivery::new(context, consumer);
        while let Some((plan, recent)) = self.plan_next(&mut unread).await? {
            let plan = Arc::new(plan);
            if !is_divided {
                shards::check_size(context, request, &plan).await?;
            }
            plan.record(&context.attempt.cost);
            count_in_indexes(plan.clone(), &mut delivery).await?;
            read_unique(context, request, &plan.unique(), &mut delivery).await?;
            delivery.merge_copies(&plan, recent, self.query.content()).await?;
        }
        Ok(delivery.finish())
    }

    /// Passes all rows to `consumer` with all their columns, including the arrival numbers.
    pub(crate) async fn scan_whole<C: Consumer>(self, consumer: C) -> Result<C, Failure> {
        let begun = self.begin_read(|context, layout, time_slice| Plan::new(context, layout, Need::Lines, time_slice));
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
            rows += outlet.counts(valid.summary.streams(), counter)?;
        }
    }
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
    let columns = columns_to_read(&request.need);
    let wants_columns = request.fields.is_some();
    let mut chunks = jobs(slices).into_iter();
    let mut prefetched = prefetch(context, request, chunks.next(), &columns).await?;
    // `_fetching` must outlive the job, since dropping it cancels the fetches.
    while let Some((_fetching, mut pages)) = prefetched {
        let job = delivery.run(move |outlet| {
            while let Some(page) = outlet.context.attempt.cost.times.reading(|| pages.next_page())? {
                outlet.page(&page, wants_columns)?;
            }
            Ok(())
        });
        // Poll both, so that the next sections arrive meanwhile and do not hold resources that others wait for.
        ((), prefetched) = tokio::try_join!(job, prefetch(context, request, chunks.next(), &columns))?;
    }
    Ok(())
}

/// Divides `slices` into those of each job.
fn jobs(slices: &[SectionSlice]) -> Vec<&[SectionSlice]> {
    let mut jobs = Vec::new();
    let mut start = 0;
    let mut bytes = 0;
    for (end, slice) in (1..).zip(slices) {
        bytes += slice.page_bytes().min(LARGE_SECTION_BYTES);
        if end == slices.len()
            || end - start == SECTIONS_AT_ONCE
            || bytes >= LARGE_SECTIONS_AT_ONCE * LARGE_SECTION_BYTES
        {
            jobs.push(&slices[start..end]);
            start = end;
            bytes = 0;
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
    let metadata = match &need.labels {
        _ if !need.needs_metadata => MetadataSelection::None,
        Some(labels) => MetadataSelection::Keys(labels.iter().map(|label| label.to_string()).collect()),
        None => MetadataSelection::All,
    };
    // Rows within a section are already ordered, so the query needs no arrival numbers.
    Columns { lines, metadata, arrivals: false }
}

/// Starts fetching the pages of `slices`. Returns `None` if there are no more slices.
async fn prefetch(
    context: &Arc<ReadContext>,
    request: &Arc<ScanRequest>,
    slices: Option<&[SectionSlice]>,
    columns: &Columns,
) -> Result<Option<(Fetching, PageChain)>, Failure> {
    let Some(slices) = slices else { return Ok(None) };
    let mut sections = prune::pages(context, slices.to_vec(), columns).await?;
    sections.retain(|section| !section.pages.is_empty());
    if request.fetches_fields() && !sections.is_empty() {
        sections = narrow_to_fields(context, request.clone(), sections).await?;
    }
    Ok(Some(Fetching::pages(context, sections)))
}

/// Narrows the pages that will be delivered as columns to the fields that the query reads.
async fn narrow_to_fields(
    context: &Arc<ReadContext>,
    request: Arc<ScanRequest>,
    mut sections: Vec<SectionPages>,
) -> Result<Vec<SectionPages>, Failure> {
    let job = context.compute(move |_, time_slice| {
        let mut readers = request.field_readers()?;
        for page in sections.iter_mut().filter(|section| !section.asks_rows).flat_map(|section| &mut section.pages) {
            time_slice.check()?;
            page.narrow_to_fields(&mut readers);
        }
        *request.idle_readers.lock() = Some(readers);
        Ok(sections)
    });
    job.await
}
