//! Reads as many rows of a snapshot as fit a budget, each with the number of rows that it stands for.
//!
//! - `sketches`: replaces pages by their heads and sketches.
//! - `choose`: samples the other pages if there are too many.
//! - `shared`: skims the pages that have few selected rows.
//!
//! Heads and sketches are yielded only if the query has no stages, and columns only if its stages do nothing but select
//! rows. None of them is if the plan must ask the rows.

mod choose;
mod shared;
mod sketches;

use std::sync::Arc;

use futures::stream;
use skald_planner::Need;
use skald_segment::{ColumnPage, Columns, Inspect, Matching, PageRead, RowSource, ValueSink};

use super::column_filter::ColumnFilter;
use crate::{
    error::Failure,
    snapshot::{
        Snapshot,
        choose::{
            plan::Plan,
            portions::Portion,
            prune::{self, SectionPages},
        },
        delivery::{Answering, Batch, Consumer, Delivery, Outlet},
        fetch::{Fetching, Page, Reading, RowFeed},
        open::{
            context::ReadContext,
            ingester_query::{AllRows, Content, IngesterQuery},
            recent::RecentRows,
        },
    },
};

/// A page costs at least this fraction of the budget, because even a small page needs a request.
const PAGES_MAX: u64 = 1 << 14;
/// The limit of that cost, so that a budget can be large enough for all pages.
const PAGE_COST_MAX: u64 = 1 << 20;
/// Up to this many ingesters each get the full budget; more share the total. Does not apply to merges.
const INGESTERS_IN_FULL: u64 = 3;

/// A consumer of sampled rows.
pub(crate) trait SampleConsumer: Consumer {
    /// Number of bytes of columnar lines that cost as much as one byte of text.
    const COLUMN_BYTES: u64;
    /// False if it ignores the times of rows.
    const NEEDS_TIMES: bool;

    /// Sets the number of rows that each row of the following batches stands for. It starts at 1, and is 0 for
    /// pages that are skimmed.
    fn set_weight(&mut self, weight: f64);

    /// Returns a sink for the heads and sketches of pages, if the consumer can take these in place of the pages.
    fn sketch_sink(&mut self) -> Option<&mut dyn ValueSink>;

    /// Returns true if the consumer needs no weights, and only a few of the shared pages that have no new fields.
    fn skims(&self) -> bool;

    /// Returns whether the index shows such a consumer that a shared page has nothing new.
    fn knows(&mut self, page: &PageRead) -> bool;
}

/// The extent of a sample.
pub(crate) struct Coverage {
    /// Whether rows were left out.
    pub(crate) sampled: bool,
    /// Bytes of the pages from which the sample was drawn.
    pub(crate) stored_bytes: u64,
}

/// The ways in which a consumer does without reading pages.
#[derive(Clone, Copy)]
struct Shortcuts {
    /// See [`SampleConsumer::sketch_sink`].
    takes_sketches: bool,
    /// See [`SampleConsumer::skims`].
    skims: bool,
}

/// The pages to read.
struct PageSample {
    sections: Vec<SectionPages>,
    /// The weight of each page, in order.
    weights: Vec<f64>,
    coverage: Coverage,
}

impl Snapshot<AllRows> {
    /// Passes about `budget` bytes of stored rows to `consumer`, as columns where possible, and the heads of the other
    /// pages. Rows that need a merge are passed in full.
    pub(crate) async fn sample<C: SampleConsumer>(
        mut self,
        budget: u64,
        mut consumer: C,
    ) -> Result<(C, Coverage), Failure> {
        assert_eq!(self.query.content(), Content::Whole, "samples consist of whole rows");
        let shortcuts = Shortcuts { takes_sketches: consumer.sketch_sink().is_some(), skims: consumer.skims() };
        let begun = self.begin_read(|context, inventory, time_slice| {
            let need = if context.scope.takes_every_row() { Need::Columns } else { Need::Lines };
            Plan::new(context, inventory, need, time_slice)
        });
        let mut unread;
        (self, unread) = begun.await?;
        let mut delivery = Delivery::new(&self.context, consumer);
        let sizes: Vec<u64> = unread.portions.as_slice().iter().map(Portion::raw_bytes).collect();
        let total: u64 = sizes.iter().sum();
        let mut coverage = Coverage { sampled: false, stored_bytes: 0 };
        for (number, bytes) in sizes.into_iter().enumerate() {
            let Some((plan, recent)) = self.plan_next(&mut unread).await? else { break };
            plan.record(&self.context.attempt.cost);
            if number > 0 {
                delivery
                    .run(|outlet| {
                        outlet.consumer.set_weight(1.0);
                        Ok(())
                    })
                    .await?;
            }
            coverage.sampled |= self.deliver_merged(&plan, recent, budget, &mut delivery).await?;
            let share = (u128::from(budget) * u128::from(bytes + 1)).div_ceil(u128::from(total + 1)) as u64;
            let part = sample_pages(&self.context, &plan, share, shortcuts, &mut delivery).await?;
            coverage.sampled |= part.sampled;
            coverage.stored_bytes += part.stored_bytes;
        }
        Ok((delivery.finish(), coverage))
    }

    /// Delivers the ingesters' rows and those that need a merge, while the weight is 1. Returns whether it left any out.
    async fn deliver_merged<C: Consumer>(
        &mut self,
        plan: &Plan,
        recent: Vec<RecentRows>,
        budget: u64,
        delivery: &mut Delivery<C>,
    ) -> Result<bool, Failure> {
        let mut is_memory_cut = false;
        if self.query.drops_copies() {
            delivery.merge_copies(plan, recent, Content::Whole).await?;
        } else {
            let room = budget / INGESTERS_IN_FULL.max(recent.len() as u64) * INGESTERS_IN_FULL;
            for rows in recent {
                let mut fetching = Fetching::new(&self.context);
                let feed = fetching.ingester(rows);
                is_memory_cut |= delivery.run(move |outlet| deliver_up_to(feed, room, outlet)).await?;
            }
        }
        Ok(is_memory_cut)
    }
}

/// Delivers about `budget` bytes of the rows without copies.
async fn sample_pages<C: SampleConsumer>(
    context: &Arc<ReadContext>,
    plan: &Plan,
    budget: u64,
    Shortcuts { takes_sketches, skims }: Shortcuts,
    delivery: &mut Delivery<C>,
) -> Result<Coverage, Failure> {
    let mut sections = prune::pages(context, plan.unique(), &Columns { arrivals: false, ..Columns::ALL }).await?;
    // Pages that sketches replace take nothing from the budget.
    if takes_sketches {
        sections = sketches::summarise(context, sections, delivery).await?;
    }
    let PageSample { sections, weights, mut coverage } =
        delivery.run(move |outlet| choose_pages(sections, budget, outlet)).await?;
    if skims {
        coverage.sampled |= shared::skim(context, sections, budget, delivery).await?;
    } else {
        read_pages(context, sections, weights, delivery).await?;
    }
    Ok(coverage)
}

/// Delivers about `room` bytes of `feed`. Returns whether it had more.
fn deliver_up_to<C: Consumer>(mut feed: RowFeed, mut room: u64, outlet: &mut Outlet<'_, C>) -> Result<bool, Failure> {
    while let Some(rows) = feed.next()? {
        if room == 0 {
            return Ok(true);
        }
        room = room.saturating_sub(rows.raw_bytes());
        outlet.rows(rows, Content::Whole)?;
    }
    Ok(false)
}

/// Samples the pages of `sections`, and delivers the heads of the others.
fn choose_pages<C: SampleConsumer>(
    mut sections: Vec<SectionPages>,
    budget: u64,
    outlet: &mut Outlet<'_, C>,
) -> Result<PageSample, Failure> {
    let Outlet { context, time_slice, .. } = *outlet;
    // Each page, and whether it is read as columns.
    let mut pages: Vec<(&PageRead, bool)> = Vec::new();
    for section in &sections {
        let takes_all = takes_all_rows(context, section.asks_rows);
        pages.extend(section.pages.iter().map(|page| (page, takes_all && page.has_columns())));
    }
    let cost_min = PAGE_COST_MAX.min(budget / PAGES_MAX);
    let sizes: Vec<_> = pages
        .iter()
        .map(|&(page, as_columns)| (page_cost::<C>(page, as_columns).max(cost_min), page.size().0))
        .collect();
    let mut weights = choose::weights(&sizes, budget, |page| time_slice.check().map(|()| pages[page].0.features()))?;
    let coverage = Coverage {
        sampled: weights.contains(&0.0),
        stored_bytes: pages.iter().map(|(page, _)| page_bytes(page)).sum(),
    };

    // Heads are in the index, so they cost no fetch.
    for ((page, as_columns), _) in pages.into_iter().zip(&weights).filter(|(_, weight)| **weight == 0.0) {
        time_slice.check()?;
        if as_columns {
            outlet.head(page)?;
        }
    }

    let mut is_read = weights.iter().map(|&weight| weight > 0.0);
    for section in &mut sections {
        section.pages.retain(|_| is_read.next() == Some(true));
    }
    sections.retain(|section| !section.pages.is_empty());
    weights.retain(|&weight| weight > 0.0);
    Ok(PageSample { sections, weights, coverage })
}

/// Returns the cost of reading a page, in bytes of text.
fn page_cost<C: SampleConsumer>(page: &PageRead, as_columns: bool) -> u64 {
    if !as_columns {
        page_bytes(page)
    } else if page.is_summarised() {
        page.bytes()
    } else {
        page_bytes(page) / C::COLUMN_BYTES
    }
}

fn page_bytes(page: &PageRead) -> u64 {
    page.line_bytes().max(page.bytes())
}

/// Returns whether every selected row of a piece enters the result.
fn takes_all_rows(context: &ReadContext, asks_rows: bool) -> bool {
    context.scope.takes_every_row() && !asks_rows
}

/// Delivers the pages of `sections` with their `weights`.
async fn read_pages<C: SampleConsumer>(
    context: &ReadContext,
    sections: Vec<SectionPages>,
    weights: Vec<f64>,
    delivery: &mut Delivery<C>,
) -> Result<(), Failure> {
    let mut weights = weights.into_iter();
    let mut weight = |_: &PageRead| weights.next().expect("each sampled page has a weight");
    let pages: Vec<_> = sections.into_iter().flat_map(|section| section.into_pages(&mut weight)).collect();
    let expr = &context.scope.expr;
    let filter = expr.only_selects().then(|| ColumnFilter::of(expr)).flatten();
    delivery.pages(Arc::new(Sampled { filter }), stream::iter([Ok(pages)])).await
}

/// The read of pages that each have a weight.
struct Sampled {
    /// `None` if the stages of the query must run on the rows.
    filter: Option<ColumnFilter>,
}

impl Reading<f64> for Sampled {}

impl<C: SampleConsumer> Answering<f64, C> for Sampled {
    /// The rows, unless the consumer looks at the columns itself.
    type Answer = Option<Matching>;

    fn answer(&self, _: &ReadContext, page: &mut Page<f64>) -> Result<Self::Answer, Failure> {
        let as_columns = self.filter.is_some() && !page.source.asks_rows && page.plan().has_columns();
        (!as_columns).then(|| page.lines()).transpose()
    }

    fn deliver(&self, mut page: Page<f64>, answer: Self::Answer, outlet: &mut Outlet<'_, C>) -> Result<(), Failure> {
        outlet.consumer.set_weight(page.state);
        if let Some(matching) = answer {
            return outlet.matching(matching);
        }
        let inspect = |columns: &mut ColumnPage<'_>| {
            if let Some(filter) = self.filter.as_ref().filter(|filter| !filter.passes_all()) {
                filter.narrow(columns, &page.source.condition)?;
            }
            outlet.consumer.consume(Batch::Columns(columns), outlet.time_slice)
        };
        page.reader
            .answer(&mut Inspect { needs_times: C::NEEDS_TIMES, inspect })?
            .unwrap_or_else(|| Err(Batch::unrequested()))
    }
}
