//! Size estimate of a metric task, and division of its streams into shards if it is too large for one querier.
//!
//! Only stored rows count, since ingesters' rows are bounded by their memory. Rows counted from indexes are left out.
//! So are pages that text filters exclude, which keeps a search for something rare a single task over any range.

use std::{collections::BTreeMap, sync::Arc};

use skald_logql::RangeNeed;
use skald_model::{Labels, StreamRange, TimeSet};
use skald_retention::Visible;
use skald_segment::{Columns, Level, PageRead};
use skald_server::TimeSlice;
use skald_wire::task::MetricTask;

use super::{
    fields::COLUMNS_GAIN,
    scan::Scan,
    streams::{Size, share},
};
use crate::{
    attempt::Attempt,
    counts,
    cpu::on_thread,
    error::Failure,
    prune::{self, Part},
    section::Selected,
};

/// Cost of a row in bytes apart from its line, for the timestamp and metadata.
const ROW_BYTES: u64 = 16;

/// Maximum number of shards. Each one queries the ingesters and reads the indexes again.
const SHARDS_MAX: u64 = 256;

/// Estimated bytes to read per stream of a section.
type StreamSizes = Vec<(Labels, u64)>;

/// Divides the streams of `scan` into shards; indivisible streams give a single shard. Returns `None` if the scan is
/// within the task's `bytes_max`.
pub(super) async fn divide(
    attempt: &Attempt,
    scan: &Arc<Scan>,
    sections: &Arc<Vec<Selected>>,
    task: &MetricTask,
) -> Result<Option<Vec<StreamRange>>, Failure> {
    let bytes_max = task.bytes_max;
    // Most tasks are within the limit even if they read their sections in full.
    let entries = sections.iter().map(|selected| &selected.section.entry);
    let whole = entries.map(|entry| bytes_to_read(Size { rows: entry.rows, bytes: entry.raw_bytes }, &scan.need));
    if whole.sum::<u64>() <= bytes_max {
        return Ok(None);
    }
    let gain = if task.divisible && scan.fields.is_some() && scan.need.needs_lines { COLUMNS_GAIN } else { 1 };
    let (owned_attempt, scanned, all) = (attempt.clone(), scan.clone(), sections.clone());
    let measure =
        move |time_slice: &TimeSlice| measure(&all, &scanned.need, &owned_attempt.visible()?, bytes_max, time_slice);
    let Some(sizes) = on_thread(&attempt.workers, measure).await? else { return Ok(None) };
    let passing = passing(attempt, scan, sections, gain).await?;
    on_thread(&attempt.workers, move |_| Ok(cut(sizes, passing, bytes_max))).await
}

/// Estimates the bytes to read for rows of this `size`.
fn bytes_to_read(size: Size, need: &RangeNeed) -> u64 {
    size.rows * ROW_BYTES + if need.needs_lines && !need.only_lengths { size.bytes } else { 0 }
}

/// Estimates the bytes to read from each section. Returns `None` if the total is within `bytes_max`.
fn measure(
    sections: &[Selected],
    need: &RangeNeed,
    visible: &Visible,
    bytes_max: u64,
    time_slice: &TimeSlice,
) -> Result<Option<Vec<StreamSizes>>, Failure> {
    let mut total = 0;
    let mut measured = Vec::with_capacity(sections.len());
    for section in sections {
        time_slice.check()?;
        let sizes = sizes(section, need, visible);
        total += sizes.iter().map(|(_, bytes)| bytes).sum::<u64>();
        measured.push(sizes);
    }
    Ok((total > bytes_max).then_some(measured))
}

/// Scales the `sizes` of each section by its share of `passing` bytes, and cuts the streams into shards of about
/// `bytes_max`. Returns `None` if the total is within `bytes_max`.
fn cut(sizes: Vec<StreamSizes>, passing: Vec<(u64, u64)>, bytes_max: u64) -> Option<Vec<StreamRange>> {
    let mut weights: BTreeMap<Labels, u64> = BTreeMap::new();
    for (sizes, (passing, all)) in sizes.into_iter().zip(passing) {
        for (stream, bytes) in sizes {
            *weights.entry(stream).or_default() += (bytes as f64 * passing as f64 / all.max(1) as f64) as u64;
        }
    }
    let total: u64 = weights.values().sum();
    let weights = weights.iter().map(|(stream, bytes)| (stream, *bytes));
    let shards = total.div_ceil(bytes_max).min(SHARDS_MAX);
    (total > bytes_max).then(|| StreamRange::cut(weights, shards))
}

/// Estimates the bytes to read for each selected stream of a section.
fn sizes(selected: &Selected, need: &RangeNeed, visible: &Visible) -> StreamSizes {
    let (from, to) = (need.from.0, need.to.0);
    let section = &selected.section;
    let read = match section.entry.level >= Level::FOLDED {
        true => {
            let times = TimeSet::union([(need.from, need.to)]);
            counts::share_read(&section.index, need, &selected.is_selected, &times, visible)
        }
        false => 1.0,
    };
    let streams = selected.streams().filter(|stream| stream.tmin.0 < to && stream.tmax.0 >= from);
    let sizes = streams.map(|stream| {
        let size = share(Size { rows: stream.rows, bytes: stream.raw_bytes }, stream.tmin.0, stream.tmax.0, from, to);
        let bytes = bytes_to_read(size, need);
        let read = if counts::needs_rows(&section.index, need, &stream.labels) { 1.0 } else { read };
        (stream.labels.clone(), (bytes as f64 * read) as u64)
    });
    sizes.collect()
}

/// Returns two sizes per section: the stored bytes of the pages that pass the text filters, and of all planned pages.
/// In the first, columnar pages are divided by `gain`.
async fn passing(attempt: &Attempt, scan: &Scan, sections: &[Selected], gain: u64) -> Result<Vec<(u64, u64)>, Failure> {
    let times = TimeSet::union([(scan.need.from, scan.need.to)]);
    let parts = sections.iter().map(|selected| Part::new(selected, &times));
    let passing = prune::passing(attempt, &scan.page_filter, parts.collect(), &Columns::ALL).await?;
    let cost = |page: &PageRead| page.bytes() / if page.has_columns() { gain } else { 1 };
    Ok(passing.iter().map(|remaining| (remaining.pages.iter().map(cost).sum(), remaining.planned_bytes)).collect())
}
