//! The parts of pages that a scan fetches.
//!
//! Of a page in lanes it fetches the columns that the query groups by. If the query needs whole lines, it first fetches
//! the columns that decide its line filters, and the rest only if these have a match.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use skald_logql::FieldQuery;
use skald_model::LineCondition;
use skald_segment::{Need, PageRead};
use skald_server::TimeSlice;

use super::request::ScanRequest;
use crate::{
    cost::{Timer, add},
    error::Failure,
    snapshot::{
        choose::prune::SectionPages,
        fetch::{FetchedPage, KEPT_SHAPES_BYTES_MAX, Lease, PageBatch, StagedPage, Stages, StepReader},
        open::context::ReadContext,
    },
};

/// Limit of the shapes that pages keep if their columns are chosen in the plan, for the sections that are planned together.
const UNSTAGED_SHAPES_BYTES_MAX: usize = 4 << 20;

/// The next thing to do for a page.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    /// Fetch the columns that the query groups by.
    Groups,
    /// Fetch the columns that the line filters search, and search them.
    Search,
    /// Fetch all that is missing.
    Lines,
    Done,
}

/// The staged reads of a scan.
struct Scanning(Arc<ScanRequest>);

/// Narrows the reads of `sections`, and [defers](PageRead::defer) those that are to be staged. CPU-bound.
pub(super) fn narrow(
    context: &ReadContext,
    request: &ScanRequest,
    sections: &mut [SectionPages],
    time_slice: &TimeSlice,
) -> Result<(), Failure> {
    let thresholds = &context.attempt.storage.fetcher.thresholds;
    let pages = sections.iter().flat_map(|section| &section.pages);
    let is_large = pages.map(PageRead::bytes).sum::<u64>() > thresholds.staged_bytes_min;
    let mut readers = if request.reads_fields() { request.field_readers()? } else { Vec::new() };
    let mut shapes_bytes = 0;
    for SectionPages { pages, condition, asks_rows, .. } in sections {
        let is_grouped = request.fields.is_some() && !*asks_rows;
        let is_small = !is_large || pages.len() <= thresholds.unstaged_pages_max;
        for page in pages {
            time_slice.check()?;
            if !page.is_in_lanes() {
                if is_grouped && request.fetches_fields() {
                    page.narrow_to_fields(&mut readers);
                }
                continue;
            }
            let reads_columns = request.need.needs_lines && page.has_columns();
            let has_room = shapes_bytes < UNSTAGED_SHAPES_BYTES_MAX;
            let is_chosen_now = is_small && is_grouped && reads_columns && page.has_shapes_at_hand() && has_room;
            let is_staged = is_large && reads_columns && (is_grouped || **condition != LineCondition::Always);
            if is_grouped && request.need.takes_minutes && (is_chosen_now || is_staged || !reads_columns) {
                page.count_by_minutes();
            }
            if is_chosen_now || is_staged {
                page.defer();
            }
            if is_chosen_now {
                page.ranges = missing_for_groups(page, &[], condition, &mut readers)?;
                shapes_bytes += page.trim_shapes(KEPT_SHAPES_BYTES_MAX);
            }
        }
    }
    request.put_back(readers);
    Ok(())
}

/// Fetches the pages of `batch`. Leaves out those in which a search has found nothing.
pub(super) async fn fetch(
    context: Arc<ReadContext>,
    request: Arc<ScanRequest>,
    batch: PageBatch,
    mut lease: Lease,
) -> Result<(Vec<FetchedPage>, Lease), Failure> {
    if batch.pages.iter().all(|page| !page.ranges.is_empty()) {
        return batch.fetch(context, lease).await;
    }
    add(&context.attempt.cost.staged.scans, 1);
    let PageBatch { section, pages, condition, asks_rows } = batch;
    let first = if request.fields.is_some() && !asks_rows { Stage::Groups } else { Stage::Search };
    let pages = pages.into_iter().map(|page| {
        let state = if page.ranges.is_empty() || first == Stage::Groups { first } else { Stage::Lines };
        StagedPage { page: FetchedPage::deferred(page, &condition, asks_rows), missing: Vec::new(), state }
    });
    let pages = pages.collect();
    let mut reader = StepReader::of_scan(&context, &section, &mut lease);
    let (_, pages) = reader.run(Scanning(request), pages).await?;
    Ok((pages.into_iter().map(|staged| staged.page).collect(), lease))
}

impl Stages for Scanning {
    type State = Stage;

    fn advance(
        &mut self,
        context: &ReadContext,
        pages: &mut Vec<StagedPage<Stage>>,
        time_slice: &TimeSlice,
    ) -> Result<(), Failure> {
        let _timer = Timer::start(&context.attempt.cost.times.decode);
        let mut readers = self.0.field_readers()?;
        for mut staged in std::mem::take(pages) {
            time_slice.check()?;
            let StagedPage { page, missing, state } = &mut staged;
            *missing = missing_for(*state, page, &mut readers)?;
            if missing.is_empty() && *state == Stage::Search {
                if !has_match(context, page)? {
                    continue;
                }
                *state = Stage::Lines;
                *missing = missing_for(*state, page, &mut readers)?;
            }
            if missing.is_empty() {
                *state = Stage::Done;
            }
            pages.push(staged);
        }
        self.0.put_back(readers);
        Ok(())
    }
}

fn missing_for(stage: Stage, page: &FetchedPage, readers: &mut [FieldQuery]) -> Result<Vec<Range<u64>>, Failure> {
    let FetchedPage { page, fetched, condition, .. } = page;
    match stage {
        Stage::Groups => missing_for_groups(page, fetched, condition, readers),
        Stage::Search => Ok(page.missing(fetched, Need::Search(condition))?),
        Stage::Lines => Ok(page.missing(fetched, Need::Lines)?),
        Stage::Done => Ok(Vec::new()),
    }
}

fn missing_for_groups(
    page: &PageRead,
    fetched: &[Bytes],
    condition: &LineCondition,
    readers: &mut [FieldQuery],
) -> Result<Vec<Range<u64>>, Failure> {
    let mut missing = Vec::new();
    for reader in readers {
        missing.extend(page.missing(fetched, Need::Groups(condition, reader))?);
    }
    missing.sort_unstable_by_key(|range| (range.start, range.end));
    missing.dedup();
    Ok(missing)
}

/// Returns whether a line of `page` may meet its condition. If not, the page counts as processed.
fn has_match(context: &ReadContext, page: &FetchedPage) -> Result<bool, Failure> {
    let Some(mut columns) = page.page.open(&page.fetched)? else { return Ok(true) };
    let rows = columns.selection.len() as u64;
    columns.search(&page.condition)?;
    if columns.selection.is_empty() {
        add(&context.attempt.cost.pages_read, 1);
        context.attempt.meter_share(&page.page, rows)?;
    }
    Ok(!columns.selection.is_empty())
}
