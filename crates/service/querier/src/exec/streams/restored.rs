//! The original streams of stored rows with demoted labels. Only timestamps and the values of these labels are read.
//!
//! Rows are always read where their values decide whether a stream is selected, expired or listed. Otherwise they only
//! add labels to streams that are listed anyway, and are read only if they are few.

use std::{
    collections::{BTreeMap, HashSet},
    sync::Arc,
};

use skald_logql::{
    LogExpr, Matcher,
    demoted::{self, Listing},
};
use skald_model::{Labels, Rows, TimeSet, Timestamp};
use skald_retention::Visible;
use skald_segment::{Columns, LineSelection, MetadataSelection, RowSource, StreamMeta};
use skald_server::TimeSlice;
use skald_wire::task::StreamsTask;

use super::usage::{Size, Usage};
use crate::{
    attempt::{Attempt, count},
    cpu::on_thread,
    error::Failure,
    prune::{self, PageFilter, Part},
    section::{Section, Selected},
    source::{Content, Fetching},
};

/// Maximum number of rows to read only to complete the labels of streams. The size check of every query lists streams,
/// so this must stay a fraction of a second.
const OPTIONAL_ROWS_MAX: u64 = 2_000_000;
/// Number of sections that are fetched at a time.
const SECTIONS_AT_ONCE: usize = 8;
/// The columns that every read has.
const COLUMNS: Columns = Columns { lines: LineSelection::None, metadata: MetadataSelection::None, arrivals: false };

/// The streams that were found in rows.
#[derive(Default)]
pub(super) struct Restored {
    /// Sizes by the labels from [`Listing::entry`].
    pub(super) uses: BTreeMap<Labels, Usage>,
    /// Indexes of the sections that have such rows.
    pub(super) sections: HashSet<usize>,
}

/// Restores the streams of `sections` that need it. Returns the sections with only the other streams selected.
pub(super) async fn read(
    attempt: &Attempt,
    task: &StreamsTask,
    matchers: Vec<Matcher>,
    mut sections: Vec<Selected>,
) -> Result<(Vec<Selected>, Restored), Failure> {
    if sections.iter().all(|selected| selected.section.index.labels().demoted().is_empty()) {
        return Ok((sections, Restored::default()));
    }
    let expr = LogExpr { matchers, stages: Vec::new() };
    let (page_filter, times) = (Arc::new(PageFilter::of(&expr)), TimeSet::union([task.range.half_open()]));
    let (owned_attempt, task) = (attempt.clone(), task.clone());
    let plan = move |_: &TimeSlice| {
        let (listing, visible) = (Listing::new(task.listing.label_name()), owned_attempt.visible()?);
        let reader = Reader { attempt: owned_attempt, listing, visible, restored: Restored::default() };
        let unread = reader.take_streams(&task, &expr.matchers, &mut sections);
        Ok((reader, sections, unread))
    };
    let (mut reader, sections, unread) = on_thread(&attempt.workers, plan).await?;
    for batch in unread.chunks(SECTIONS_AT_ONCE) {
        let parts = batch.iter().map(|(_, selected)| Part::new(selected, &times)).collect();
        let remaining = prune::pages(attempt, &page_filter, parts, &COLUMNS).await?;
        let mut fetching = Fetching::new(Content::Whole, &attempt.workers);
        let mut sources = Vec::new();
        for ((number, selected), remaining) in batch.iter().zip(remaining) {
            let source = fetching.sections(attempt, [remaining]).pop();
            sources.extend(source.map(|source| (*number, selected.section.clone(), source)));
        }
        let drain = move |time_slice: &TimeSlice| {
            for (number, section, mut source) in sources {
                while let Some(rows) = source.next()? {
                    time_slice.check()?;
                    reader.add(number, &section, &rows)?;
                }
            }
            Ok(reader)
        };
        reader = on_thread(&attempt.workers, drain).await?;
    }
    Ok((sections, reader.restored))
}

/// A read in progress.
struct Reader {
    attempt: Attempt,
    listing: Listing,
    visible: Visible,
    restored: Restored,
}

impl Reader {
    /// Deselects the streams whose rows are to be read, and returns them with the index of their section.
    fn take_streams(
        &self,
        task: &StreamsTask,
        matchers: &[Matcher],
        sections: &mut [Selected],
    ) -> Vec<(usize, Selected)> {
        let (from, to) = task.range.half_open();
        let is_candidate =
            |stream: &StreamMeta| stream.tmin < to && stream.tmax >= from && demoted::is_in(&stream.labels);
        let candidates = sections.iter().flat_map(Selected::streams).filter(|stream| is_candidate(stream));
        let rows: u64 = candidates.map(|stream| stream.rows).sum();
        let reads_all = task.listing.label_name().is_none() && rows <= OPTIONAL_ROWS_MAX;
        let is_read = |stream: &StreamMeta| {
            is_candidate(stream)
                && (reads_all
                    || self.listing.needs_rows(matchers, &stream.labels)
                    || self.visible.expires_by_row(&stream.labels, stream.tmin.max(from)))
        };
        let mut taken = Vec::new();
        for (number, Selected { section, is_selected }) in sections.iter_mut().enumerate() {
            let streams = section.index.streams().iter().zip(is_selected);
            let moved =
                streams.map(|(stream, is_selected)| *is_selected && is_read(stream) && std::mem::take(is_selected));
            let is_selected: Vec<bool> = moved.collect();
            if is_selected.contains(&true) {
                taken.push((number, Selected { section: section.clone(), is_selected }));
            }
        }
        taken
    }

    /// Adds the visible `rows` of the section with this `number`.
    fn add(&mut self, number: usize, section: &Section, rows: &Rows) -> Result<(), Failure> {
        let bytes = rows.raw_bytes();
        count(&self.attempt.counters, &self.attempt.limits, rows.len() as u64, bytes, bytes)?;
        let replica = section.replica();
        for (stored, range) in rows.streams() {
            for (labels, indexes) in demoted::restore(stored, &rows.metadata, range.start as u32..range.end as u32) {
                let Timestamp(since) = self.visible.restored_since(&labels);
                let visible = indexes.iter().filter(|&&row| rows.timestamps[row as usize] >= since).count() as u64;
                if visible > 0 {
                    let size = estimate(section, stored, &labels, visible);
                    let entry = self.listing.entry(stored, labels);
                    self.restored.uses.entry(entry).or_default().add(replica.as_deref(), size);
                    self.restored.sections.insert(number);
                }
            }
        }
        Ok(())
    }
}

/// Estimates the size of `rows` rows of the stream `restored` from the mean of the stream `stored`.
fn estimate(section: &Section, stored: &Labels, restored: &Labels, rows: u64) -> Size {
    let streams = section.index.streams();
    let stream = streams.binary_search_by(|stream| stream.labels.cmp(stored)).ok().map(|at| &streams[at]);
    let mean = stream.map_or(0.0, |stream| stream.raw_bytes as f64 / stream.rows as f64);
    // The values of labels do not count as bytes.
    let values: usize = demoted::names(stored).filter_map(|name| restored.get(name)).map(str::len).sum();
    Size { rows, bytes: ((mean - values as f64).max(0.0) * rows as f64).round() as u64 }
}
