//! Counts the rows and bytes of each stream in a snapshot, every row once.
//!
//! Rows that may have copies are merged as stubs. The others are counted from the stream tables, so folded data needs
//! pages only where the range or a delete request cuts a stream, or labels are demoted. Grafana asks on each keystroke,
//! so the work for cut streams is bounded: beyond [`MEASURED_BYTES_MAX`] their bytes are estimated, and beyond
//! [`CUT_PAGES_MAX`] their rows.
//!
//! - `tables`: takes the counted pieces of the plan, and sorts the others by the bound that applies to them.
//! - `tally`: the sums.

mod tables;
mod tally;

use std::sync::Arc;

use skald_segment::{Columns, LineSelection, MetadataSelection};

use crate::{
    error::Failure,
    snapshot::{
        Snapshot,
        choose::prune,
        delivery::Delivery,
        open::{context::ReadContext, ingester_query::AllRows, section::SectionSlice},
        read::delete_search::{self, Effort},
    },
};
use tables::Uncounted;
pub(crate) use tally::{Detail, StreamCounts};
use tally::{Method, Tally};

/// Maximum bytes of lines in the pages that are decoded to measure their rows.
const MEASURED_BYTES_MAX: u64 = 8 << 20;
/// Maximum number of pages of cut streams whose timestamps are read.
const CUT_PAGES_MAX: usize = 512;
const TIMESTAMPS: Columns = Columns { lines: LineSelection::None, metadata: MetadataSelection::None, arrivals: false };
const SIZES: Columns = Columns { lines: LineSelection::Lengths, metadata: MetadataSelection::All, arrivals: false };

impl Snapshot<AllRows> {
    /// Counts the rows of a snapshot that was opened with [`AllRows::SIZES`].
    ///
    /// # Errors
    /// [`Failure::TooLarge`] if the task is `divisible` and has too many sections.
    pub(crate) async fn counts(mut self, divisible: bool, detail: Detail) -> Result<StreamCounts, Failure> {
        let tally = Tally::new(detail, self.context.attempt.budget.reservation());
        let tally = self.count_in_summaries(tally, tables::count_in_summary).await?;
        if divisible {
            self.check_listing_size()?;
        }
        let mut unread;
        (self, unread) = self.unabridged().await?.begin_read(tables::plan).await?;
        let context = &self.context.clone();
        let mut delivery = Delivery::new(context, tally);
        let mut ingesters = 0;
        while let Some((plan, recent)) = self.plan_next(&mut unread).await? {
            let narrowed = delete_search::replan(context, &plan, unread.planner.clone(), Effort::Bounded).await?;
            let plan = narrowed.unwrap_or(plan);
            plan.record(&context.attempt.cost);
            ingesters += recent.len() as u64;
            let job = delivery.run(move |outlet| Ok((tables::count_in_indexes(&plan, outlet)?, plan)));
            let (Uncounted { merged, cut, demoted, filtered }, plan) = job.await?;
            delivery.merge_copies(&plan, recent, self.query.content()).await?;
            let filtered = prune::pages(context, filtered, &SIZES).await?;
            delivery.each_section(filtered, |tally, _| tally.method = Method::Add).await?;
            let merged = prune::pages(context, merged, &SIZES).await?;
            delivery.each_section(merged, |tally, _| tally.method = Method::Subtract).await?;
            count_in_pages(context, cut, demoted, &mut delivery).await?;
        }

        let counts = delivery.run(|outlet| Ok(outlet.consumer.finish())).await?;
        Ok(StreamCounts { chunks: counts.chunks + ingesters, ..counts })
    }
}

/// Counts the rows of `cut` and `demoted` streams, as precisely as the bounds allow.
async fn count_in_pages(
    context: &Arc<ReadContext>,
    cut: Vec<SectionSlice>,
    demoted: Vec<SectionSlice>,
    delivery: &mut Delivery<Tally>,
) -> Result<(), Failure> {
    let cut_pages = prune::passing(context, cut.clone(), &TIMESTAMPS).await?;
    let mut unread = prune::passing(context, demoted.clone(), &TIMESTAMPS).await?;
    let pages = cut_pages.iter().chain(&unread).flat_map(|section| &section.pages);
    if pages.map(|page| page.line_bytes()).sum::<u64>() <= MEASURED_BYTES_MAX {
        let pages = prune::pages(context, [cut, demoted].concat(), &SIZES).await?;
        return delivery.each_section(pages, |tally, _| tally.method = Method::Add).await;
    }
    unread.extend(delivery.run(move |outlet| Ok(tables::count_cut(&cut, cut_pages, CUT_PAGES_MAX, outlet))).await?);
    delivery.each_section(unread, |tally, section| tally.method = Method::AddMean(section)).await
}
