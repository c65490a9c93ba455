//! Takes the counted pieces of a plan for statistics, and sorts the others by the bound that applies to them. CPU-bound.

use std::sync::Arc;

use skald_logql::demoted;
use skald_model::{Labels, TimeSet};
use skald_planner::{Action, Need, Piece, Presence, presence};
use skald_segment::{PageRead, Stream, Streams};
use skald_server::TimeSlice;

use super::tally::{Method, Tally};
use crate::{
    error::Failure,
    snapshot::{
        choose::{inventory::Inventory, pieces::Plan, prune::SectionPages, summaries::ValidSummary},
        delivery::Outlet,
        open::{
            context::ReadContext,
            section::{Section, SectionSlice},
        },
        read::listing_bounds::OPTIONAL_ROWS_MAX,
    },
};

/// Maximum bytes of the streams that are read because delete requests or retention test their rows. In the largest
/// streams beyond it, hidden rows may count until the compactor has removed them.
const FILTERED_BYTES_MAX: u64 = 128 << 20;

/// A summary can only estimate the bytes of a part of a stream. Up to this size, such streams are left to the sections.
const EXACT_BYTES_MAX: u64 = 8 << 30;

/// The rows for which the stream tables are not enough.
#[derive(Default)]
pub(super) struct Uncounted {
    /// Rows that were counted both in a table and in a merge.
    pub(super) merged: Vec<SectionSlice>,
    /// Rows of streams that are partly expired or outside the range.
    pub(super) cut: Vec<SectionSlice>,
    /// Rows whose demoted labels must be read.
    pub(super) demoted: Vec<SectionSlice>,
    /// Rows of streams that may have hidden ones, or all rows if optimisations are off.
    pub(super) filtered: Vec<SectionSlice>,
}

/// Returns the test for the streams whose demoted labels are read, if such streams have `demoted_rows`.
fn restores(context: &ReadContext, demoted_rows: u64) -> impl Fn(&Labels) -> bool {
    move |labels| demoted_rows <= OPTIONAL_ROWS_MAX || demoted::tests_rows(&context.scope.expr.matchers, labels)
}

pub(super) fn plan(context: &ReadContext, inventory: Inventory, time_slice: &TimeSlice) -> Result<Plan, Failure> {
    let restores = restores(context, inventory.demoted_rows(context.scope.range));
    let sizes = Need::Sizes { exact_bytes: true, restores: &restores };
    let need = if context.scope.optimizations.are_on() { sizes } else { Need::Lines };
    Plan::new(context, inventory, need, time_slice)
}

/// Adds the rows that a summary counts to the tally, each with the mean size of its stream. Returns their times.
pub(super) fn count_in_summary(valid: &ValidSummary, outlet: &mut Outlet<'_, Tally>) -> Result<TimeSet, Failure> {
    let context = outlet.context;
    let restores = restores(context, valid.demoted_rows(context.scope.range));
    let (pieces, times) = valid.plan(context, Need::Sizes { exact_bytes: false, restores: &restores });
    let cut = valid.streams().filter(|stream| !times.contains(stream.times()));
    if (1..=EXACT_BYTES_MAX).contains(&cut.map(|stream| stream.raw_bytes).sum::<u64>()) {
        return Ok(TimeSet::new());
    }
    outlet.consumer.make_room(valid.selected.len())?;
    add_counted(&valid.table, &pieces, outlet.consumer);
    Ok(times)
}

/// Adds the pieces that are counted, and the source itself if it may have visible rows.
fn add_counted(streams: &Streams, pieces: &[Piece], tally: &mut Tally) {
    for piece in pieces {
        if let Action::Count(counter) = &piece.action {
            counter.sums(streams).for_each(|sum| tally.add_part(streams.get(sum.stream), sum.counts.rows));
        }
    }
    tally.sections += u64::from(pieces.iter().any(|piece| !matches!(piece.action, Action::Skip(_))));
}

/// Adds the sizes in the stream tables to the tally, and prepares it for the merges of `plan`.
pub(super) fn count_in_indexes(plan: &Plan, outlet: &mut Outlet<'_, Tally>) -> Result<Uncounted, Failure> {
    let Outlet { context, time_slice, .. } = *outlet;
    let Inventory { sections, span, .. } = &plan.inventory;
    let restores = restores(context, plan.inventory.demoted_rows(context.scope.range));
    let mut presences = Vec::with_capacity(sections.len());
    let mut with_deletes = Vec::new();
    for (selected, pieces) in sections.iter().zip(&plan.pieces) {
        time_slice.check()?;
        let streams = selected.section.index.streams();
        outlet.consumer.make_room(selected.slice.streams.len())?;
        add_counted(streams, pieces, outlet.consumer);
        let mut found = Vec::new();
        if pieces.iter().any(|piece| piece.action.reads_pages()) {
            found = presence(&*selected.section, &selected.slice, &context.visible(), &restores);
        }
        let deleted = found.iter().filter(|found| found.is_listed && found.may_be_hidden);
        with_deletes.extend(deleted.map(|found| streams.get(found.stream).raw_bytes));
        presences.push(found);
    }

    outlet.consumer.method = Method::Add;
    if context.scope.optimizations.are_off() {
        return Ok(Uncounted { filtered: plan.unique(), ..Uncounted::default() });
    }
    let filters_below = smallest_unfiltered(with_deletes);
    let mut uncounted = Uncounted::default();
    for ((selected, pieces), presences) in sections.iter().zip(&plan.pieces).zip(&presences) {
        time_slice.check()?;
        outlet.consumer.make_room(presences.len())?;
        for piece in pieces.iter().filter(|piece| piece.action.reads_pages()) {
            uncounted.add(&selected.section, piece, presences, span, filters_below, outlet.consumer);
        }
    }
    Ok(uncounted)
}

/// Returns the smallest of the `sizes` of streams that [`FILTERED_BYTES_MAX`] leaves no room for.
fn smallest_unfiltered(mut sizes: Vec<u64>) -> u64 {
    sizes.sort_unstable();
    let mut sum = 0;
    let excess = sizes.into_iter().find(|bytes| {
        sum += bytes;
        sum > FILTERED_BYTES_MAX
    });
    excess.unwrap_or(u64::MAX)
}

impl Uncounted {
    /// Sorts the streams of a piece that is read from pages, within the times `span` of its plan.
    fn add(
        &mut self,
        section: &Arc<Section>,
        Piece { slice, action }: &Piece,
        presences: &[Presence],
        span: &TimeSet,
        filters_below: u64,
        tally: &mut Tally,
    ) {
        let mut rest = slice.clone();
        let mut take = |is_taken: &dyn Fn(Stream<'_>, &Presence) -> bool| {
            let taken = rest.with_streams(|stream| {
                is_taken(section.index.streams().get(stream), &presences[Presence::position(presences, stream)])
            });
            rest.streams = rest.streams.without(&taken.streams);
            (!taken.is_empty()).then(|| SectionSlice::new(section, taken, action))
        };
        self.filtered.extend(take(&|stream, found| found.may_be_hidden && stream.raw_bytes < filters_below));
        self.demoted.extend(take(&|_, found| found.needs_labels));
        if let Some(too_large) = take(&|_, _| action.asks_rows()) {
            estimate(&too_large, tally);
        }
        // The table has the size of a stream that only merges cut. Their rows are usually few, and their pages cached.
        // But rows are counted under their restored labels, and those cannot be subtracted from the table's stream.
        if let Some(mut whole) = take(&|stream, found| found.is_whole && !stream.has_demoted()) {
            whole.streams().for_each(|stream| tally.add_part(stream, stream.rows));
            whole.slice.times = span.without(&slice.times);
            self.merged.push(whole);
        }
        self.cut.extend(take(&|_, _| true));
    }
}

/// Counts those `pages` of the `cut` slices that need no fetch, and returns at most `pages_max` others. Slices whose
/// pages would exceed that are estimated.
pub(super) fn count_cut(
    cut: &[SectionSlice],
    mut pages: Vec<SectionPages>,
    mut pages_max: usize,
    outlet: &mut Outlet<'_, Tally>,
) -> Vec<SectionPages> {
    for (slice, SectionPages { pages, .. }) in cut.iter().zip(&mut pages) {
        let mut whole = Vec::new();
        pages.retain(|page| {
            let stream = only_stream(slice, page);
            whole.extend(stream.map(|stream| (stream, page.size().0)));
            stream.is_none()
        });
        if pages.len() <= pages_max {
            pages_max -= pages.len();
            whole.into_iter().for_each(|(stream, rows)| outlet.consumer.add_part(stream, rows));
        } else {
            pages.clear();
            estimate(slice, outlet.consumer);
        }
    }
    pages
}

/// Returns the stream of a page, if it has only one and all its rows count.
fn only_stream<'s>(cut: &'s SectionSlice, page: &PageRead) -> Option<Stream<'s>> {
    let index = &cut.section.index;
    let meta = &index.pages()[page.page as usize];
    let (first, last) = page.span;
    let counts = meta.first_stream == meta.last_stream && cut.slice.times.contains((first, last.next()));
    counts.then(|| index.streams().get(meta.first_stream as usize))
}

/// Counts the streams of `rows` as if their rows were spread evenly over time.
fn estimate(rows: &SectionSlice, tally: &mut Tally) {
    rows.streams().for_each(|stream| tally.add_part(stream, rows.slice.share_of(&stream).rows));
}
