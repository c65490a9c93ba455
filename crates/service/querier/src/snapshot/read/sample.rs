//! Reads as many rows of a snapshot as fit a budget, each with the number of rows that it stands for.
//!
//! - `choose`: takes a ratio of the pages if the task has one, and samples those that are left if they are too many.
//! - `sketches`: between these steps, replaces pages by their heads and sketches.
//! - `consumer`: runs the stages of the query on rows.
//!
//! Heads and sketches are yielded only if the query has no stages, and columns only if its stages do nothing but select
//! rows. None of them is if the plan must ask the rows.

mod choose;
mod consumer;
mod sketches;

use std::sync::Arc;

use futures::stream;
use skald_planner::Need;
use skald_segment::{ColumnPage, Columns, Inspect, Matching, PageRead, RowSource};
use skald_wire::task::SampleRatio;

pub(crate) use consumer::{Survey, Surveyed};

use super::column_filter::ColumnFilter;
use crate::{
    error::Failure,
    snapshot::{
        Snapshot,
        choose::{
            pieces::Plan,
            portions::Portion,
            prune::{self, SectionPages},
        },
        delivery::{Answering, Batch, Delivery, Outlet},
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

/// The limits of a sample, see [`skald_wire::task::SurveyTask`].
#[derive(Clone, Copy)]
pub(crate) struct SampleSize {
    pub(crate) bytes_max: u64,
    pub(crate) ratio: Option<SampleRatio>,
}

impl Snapshot<AllRows> {
    /// Passes a sample of the stored rows to `survey`, as columns where possible, and the heads of the pages that exceed
    /// only its bytes. Rows that need a merge are all read, and only a ratio thins them.
    pub(crate) async fn sample<S: Survey>(self, size: SampleSize, mut survey: S) -> Result<Surveyed<S>, Failure> {
        let (budget, ratio) = (size.bytes_max, size.ratio.map(SampleRatio::get));
        assert_eq!(self.query.content(), Content::Whole, "samples consist of whole rows");
        let takes_sketches = survey.sketch_sink().is_some();
        let begun = self.begin_read(|context, inventory, time_slice| {
            let need = if context.scope.takes_every_row() { Need::Columns } else { Need::Lines };
            Plan::new(context, inventory, need, time_slice)
        });
        let (mut snapshot, mut unread) = begun.await?;
        let context = snapshot.context.clone();
        let mut delivery = Delivery::new(&context, Surveyed::new(survey, &context));
        let selecting = context.scope.pushed_down().filter(|expr| expr.only_selects());
        let reading = Arc::new(Sampled { filter: selecting.and_then(ColumnFilter::of) });
        let sizes: Vec<u64> = unread.portions.as_slice().iter().map(Portion::raw_bytes).collect();
        let total: u64 = sizes.iter().sum();
        for bytes in sizes {
            let Some((plan, recent)) = snapshot.plan_next(&mut unread).await? else { break };
            plan.record(&context.attempt.cost);
            if snapshot.query.drops_copies() {
                if let Some(ratio) = ratio {
                    let thinning = delivery.run(move |outlet| {
                        outlet.consumer.row_ratio = ratio * S::SAMPLED_ROWS;
                        Ok(())
                    });
                    thinning.await?;
                }
                delivery.merge_copies(&plan, recent, Content::Whole).await?;
            } else {
                sample_recent(&context, recent, budget, &mut delivery).await?;
            }
            let columns = Columns { arrivals: false, ..Columns::ALL };
            let mut sections = prune::pages(&context, plan.unique(), &columns).await?;
            let mut weights = Vec::new();
            if let Some(ratio) = ratio {
                (sections, weights) = delivery.run(move |outlet| draw_pages(sections, ratio, outlet)).await?;
            }
            // Pages that sketches replace take nothing from the budget. A survey that takes sketches has no use for weights.
            if takes_sketches {
                weights.clear();
                sections = sketches::summarise(&context, sections, &mut delivery).await?;
            }
            let share = (u128::from(budget) * u128::from(bytes + 1)).div_ceil(u128::from(total + 1)) as u64;
            let pages = delivery.run(move |outlet| choose_pages(sections, weights, share, outlet)).await?;
            delivery.pages(reading.clone(), stream::iter([Ok(pages)])).await?;
        }
        Ok(delivery.finish())
    }
}

/// Delivers the first rows of each ingester, without a merge.
async fn sample_recent<S: Survey>(
    context: &Arc<ReadContext>,
    recent: Vec<RecentRows>,
    budget: u64,
    delivery: &mut Delivery<Surveyed<S>>,
) -> Result<(), Failure> {
    let room = budget / INGESTERS_IN_FULL.max(recent.len() as u64) * INGESTERS_IN_FULL;
    for rows in recent {
        let mut fetching = Fetching::new(context);
        let feed = fetching.ingester(rows);
        delivery.run(move |outlet| deliver_up_to(feed, room, outlet)).await?;
    }
    Ok(())
}

/// Delivers about `room` bytes of `feed`.
fn deliver_up_to<S: Survey>(
    mut feed: RowFeed,
    mut room: u64,
    outlet: &mut Outlet<'_, Surveyed<S>>,
) -> Result<(), Failure> {
    while let Some(rows) = feed.next()? {
        if room == 0 {
            outlet.consumer.sampled = true;
            break;
        }
        room = room.saturating_sub(rows.raw_bytes());
        outlet.rows(rows, Content::Whole)?;
    }
    Ok(())
}

/// Keeps a `ratio` of the pages of `sections`, and returns their weights too.
fn draw_pages<S: Survey>(
    mut sections: Vec<SectionPages>,
    ratio: f64,
    outlet: &mut Outlet<'_, Surveyed<S>>,
) -> Result<(Vec<SectionPages>, Vec<f64>), Failure> {
    let Outlet { time_slice, consumer, .. } = outlet;
    let pages: Vec<&PageRead> = sections.iter().flat_map(|section| &section.pages).collect();
    let sizes: Vec<u64> = pages.iter().map(|page| page.size().1).collect();
    let features = |page: usize| time_slice.check().map(|()| pages[page].features());
    let mut weights = choose::spread_weights(&sizes, ratio, S::SEEKS_RARE_LINES.then_some(features))?;
    for (page, _) in pages.iter().zip(&weights).filter(|(_, weight)| **weight == 0.0) {
        consumer.stored_bytes += page_bytes(page);
    }
    consumer.sampled |= weights.iter().any(|&weight| weight != 1.0);
    consumer.row_ratio = S::SAMPLED_ROWS;
    let mut is_drawn = weights.iter().map(|&weight| weight > 0.0);
    sections.iter_mut().for_each(|section| section.pages.retain(|_| is_drawn.next() == Some(true)));
    sections.retain(|section| !section.pages.is_empty());
    weights.retain(|&weight| weight > 0.0);
    Ok((sections, weights))
}

/// Returns a sample of the pages of `sections`, each with its weight. Delivers the heads of the others. The pages have the
/// `drawn` weights so far, or 1 if there are none.
fn choose_pages<S: Survey>(
    sections: Vec<SectionPages>,
    drawn: Vec<f64>,
    budget: u64,
    outlet: &mut Outlet<'_, Surveyed<S>>,
) -> Result<Vec<Page<f64>>, Failure> {
    let Outlet { context, time_slice, consumer, .. } = outlet;
    let mut pages: Vec<Page<f64>> = sections.into_iter().flat_map(|section| section.into_pages(|_| 0.0)).collect();
    let as_columns = |page: &Page<f64>| takes_all_rows(context, page.source.asks_rows) && page.plan().has_columns();
    let cost_min = PAGE_COST_MAX.min(budget / PAGES_MAX);
    let cost = |page: &Page<f64>| page_cost::<S>(page.plan(), as_columns(page)).max(cost_min);
    let sizes: Vec<_> = pages.iter().map(|page| (cost(page), page.plan().size().0)).collect();
    let weights = choose::weights(&sizes, budget, |page| time_slice.check().map(|()| pages[page].plan().features()))?;
    for ((page, weight), drawn) in pages.iter_mut().zip(weights).zip(drawn.into_iter().chain(std::iter::repeat(1.0))) {
        page.state = weight * drawn;
        consumer.stored_bytes += page_bytes(page.plan());
        consumer.sampled |= weight == 0.0;
        // Heads are in the index, so they cost no fetch.
        if let Some(sink) = consumer.survey.sketch_sink()
            && weight == 0.0
            && as_columns(page)
        {
            time_slice.check()?;
            page.plan().listed_values(sink);
        }
    }
    pages.retain(|page| page.state > 0.0);
    Ok(pages)
}

/// Returns the cost of reading a page, in bytes of text.
fn page_cost<S: Survey>(page: &PageRead, as_columns: bool) -> u64 {
    if !as_columns {
        page_bytes(page)
    } else if page.is_summarised() {
        page.bytes()
    } else {
        page_bytes(page) / S::COLUMN_BYTES
    }
}

fn page_bytes(page: &PageRead) -> u64 {
    page.line_bytes().max(page.bytes())
}

/// Returns whether every selected row of a piece enters the result.
fn takes_all_rows(context: &ReadContext, asks_rows: bool) -> bool {
    context.scope.takes_every_row() && !asks_rows
}

/// The read of pages that each have a weight.
struct Sampled {
    /// `None` if the stages of the query must run on the rows.
    filter: Option<ColumnFilter>,
}

impl Reading<f64> for Sampled {}

impl<S: Survey> Answering<f64, Surveyed<S>> for Sampled {
    /// The rows, unless the survey looks at the columns itself.
    type Answer = Option<Matching>;

    fn answer(&self, _: &ReadContext, page: &mut Page<f64>) -> Result<Self::Answer, Failure> {
        let as_columns = self.filter.is_some() && !page.source.asks_rows && S::takes_columns(page.plan());
        (!as_columns).then(|| page.lines()).transpose()
    }

    fn deliver(
        &self,
        mut page: Page<f64>,
        rows: Self::Answer,
        outlet: &mut Outlet<'_, Surveyed<S>>,
    ) -> Result<(), Failure> {
        if let Some(rows) = rows {
            outlet.consumer.weight = page.state;
            outlet.matching(rows)?;
            outlet.consumer.weight = 1.0;
            return Ok(());
        }
        let inspect = |columns: &mut ColumnPage<'_>| {
            let consumer = &mut *outlet.consumer;
            if consumer.row_ratio < 1.0 {
                columns.selection.retain(|_, _| consumer.draws_row());
            }
            if let Some(filter) = self.filter.as_ref().filter(|filter| !filter.passes_all()) {
                filter.narrow(columns, &page.source.condition)?;
            }
            consumer.survey.columns(columns, page.state / consumer.row_ratio)
        };
        let outcome = page.reader.answer(&mut Inspect { needs_times: S::NEEDS_TIMES, inspect })?;
        outcome.unwrap_or_else(|| Err(Batch::unrequested()))
    }
}
