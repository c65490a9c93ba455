//! Metric queries over pages that store lines as columns of fields.
//!
//! Only the columns that the query uses are fetched. Rows that agree in them form a group, and the stages run on one
//! line per group.

use std::sync::Arc;

use skald_logql::{FieldQuery, MetricEvaluator};
use skald_retention::Visible;
use skald_segment::{PageRead, Selection};
use skald_server::TimeSlice;

use super::scan::Scan;
use crate::{
    attempt::{Attempt, count},
    counters::Timer,
    cpu::on_thread,
    error::Failure,
    prune::Remaining,
    source::{Chain, Content, FetchedPage, Piece},
};

/// Approximate speedup of reading a few fields of a page over parsing its lines. It enters the decision to split a task
/// by time, which makes every part read the same pages again.
pub(super) const COLUMNS_GAIN: u64 = 32;

/// Returns whether no row of a page is expired or deleted. Other pages are read as lines.
pub(super) fn is_all_visible(page: &PageRead, visible: &Visible) -> bool {
    visible.shows_all(page.span.0, page.span.1.saturating_add(1))
}

/// Counts the selected rows of a page as processed, with a proportional share of its bytes.
pub(super) fn count_selected(attempt: &Attempt, page: &PageRead, selection: &Selection) -> Result<(), Failure> {
    let (rows, (all, bytes)) = (selection.len() as u64, page.size());
    count(&attempt.counters, &attempt.limits, rows, bytes * rows / all.max(1), 0)
}

/// Creates a reader for each range selector of the scan, or no readers if any selector needs whole lines.
fn readers(scan: &Scan) -> Result<Vec<FieldQuery>, Failure> {
    Ok(scan.fields.iter().flatten().cloned().map(FieldQuery::new).collect::<Result<_, _>>()?)
}

/// Narrows the pages of `sections` to the columns that [`evaluate`] reads.
pub(super) async fn narrow(attempt: &Attempt, scan: &Arc<Scan>, sections: &mut [Remaining<'_>]) -> Result<(), Failure> {
    if scan.fields.is_none() || !scan.need.needs_lines {
        return Ok(());
    }
    let mut pages: Vec<_> = sections.iter_mut().map(|section| std::mem::take(&mut section.pages)).collect();
    let (scan, owned_attempt) = (scan.clone(), attempt.clone());
    let narrowed = on_thread(&attempt.workers, move |time_slice| {
        let (visible, mut readers) = (owned_attempt.visible()?, readers(&scan)?);
        for page in pages.iter_mut().flatten().filter(|page| is_all_visible(page, &visible)) {
            time_slice.check()?;
            page.narrow_to_fields(&mut readers);
        }
        Ok(pages)
    });
    let narrowed = narrowed.await?;
    sections.iter_mut().zip(narrowed).for_each(|(section, pages)| section.pages = pages);
    Ok(())
}

/// Evaluates all rows of `chain`, in groups where possible and otherwise line by line.
pub(super) async fn evaluate(
    attempt: &Attempt,
    scan: &Arc<Scan>,
    mut chain: Chain,
    mut evaluator: MetricEvaluator,
) -> Result<MetricEvaluator, Failure> {
    let (scan, owned_attempt) = (scan.clone(), attempt.clone());
    on_thread(&attempt.workers, move |time_slice| {
        let (attempt, mut visible, mut readers) = (&owned_attempt, owned_attempt.visible()?, readers(&scan)?);
        while let Some(piece) = attempt.counters.times.reading(|| chain.next_piece())? {
            let rows = match piece {
                Piece::Rows(rows) => rows,
                Piece::Page(page) => {
                    let may_group = !readers.is_empty() && is_all_visible(&page.page, &visible);
                    if may_group && push_groups(attempt, &scan, time_slice, &page, &mut readers, &mut evaluator)? {
                        continue;
                    }
                    page.decode(&attempt.counters)?
                }
            };
            scan.push(attempt, time_slice, (rows, Content::Whole), &mut visible, &mut evaluator)?;
        }
        Ok(evaluator)
    })
    .await
}

/// Evaluates a page in groups. Returns false if the page stores its lines as text.
fn push_groups(
    attempt: &Attempt,
    scan: &Scan,
    time_slice: &TimeSlice,
    page: &FetchedPage,
    readers: &mut [FieldQuery],
    evaluator: &mut MetricEvaluator,
) -> Result<bool, Failure> {
    let opening = Timer::start(&attempt.counters.times.decode);
    let Some(mut columns) = page.page.open(&page.fetched)? else { return Ok(false) };
    count_selected(attempt, &page.page, &columns.selection)?;
    if scan.need.has_gaps() {
        // A row between windows must not fail the query.
        columns.selection.retain(|_, timestamp| scan.need.is_in_window(timestamp));
    }
    drop(opening);
    for (&index, reader) in scan.indexes.iter().zip(readers) {
        time_slice.check()?;
        let grouping = Timer::start(&attempt.counters.times.decode);
        let mut rows = columns.groups(&page.condition, reader)?;
        drop(grouping);
        let _timer = Timer::start(&attempt.counters.times.evaluate);
        rows.examples = scan.for_evaluator(rows.examples, Content::Whole);
        evaluator.push_groups(index, &rows)?;
    }
    Ok(true)
}
