//! Lists the original streams of rows with demoted labels. Other streams are listed without decoding their rows.

use std::cell::Cell;

use skald_logql::demoted;
use skald_memtable::StreamUsage;
use skald_model::{DEMOTED_VALUE, Labels, Rows, Timestamp};
use skald_segment::RowSource;

use super::{RowSelector, Selected, select_streams};
use crate::{flush_file::FileError, tables::Snapshot};

/// Division of the selected streams into those that are listed as they are stored and those that are restored.
pub(super) struct Split<'a, F> {
    selector: &'a RowSelector,
    is_restored: F,
    /// Whether any stream was left for [`Split::restore`]. If not, the streams need no second pass.
    has_restored: Cell<bool>,
}

impl<'a, F: Fn(&Labels) -> bool> Split<'a, F> {
    pub(super) fn new(selector: &'a RowSelector, is_restored: F) -> Self {
        Self { selector, is_restored, has_restored: Cell::new(false) }
    }

    /// Returns whether a stream is selected and need not be restored.
    pub(super) fn is_listed_as_stored(&self, labels: &Labels) -> bool {
        if !self.selector.matches(labels) {
            return false;
        }
        let is_restored = (self.is_restored)(labels);
        self.has_restored.set(self.has_restored.get() || is_restored);
        !is_restored
    }

    /// Passes the selected rows of the other streams, from `from` on, to `add`: the stored stream, and the size of one
    /// original stream in one batch. Blocking and CPU-bound.
    pub(super) fn restore(
        self,
        snapshot: &Snapshot,
        from: Timestamp,
        mut add: impl FnMut(&Labels, StreamUsage),
    ) -> Result<(), FileError> {
        let Self { selector, is_restored, has_restored } = self;
        if !has_restored.get() {
            return Ok(());
        }
        let is_within = |time: i64| from.0 <= time && (time < selector.to.0 || selector.to == Timestamp::MAX);
        let mut add_rows = |rows: Rows| {
            for (stored, range) in rows.streams() {
                let matching = demoted::matching_rows(&selector.matchers, stored, &rows.metadata, range);
                let selected = matching.filter(|&row| is_within(rows.timestamps[row])).map(|row| row as u32);
                for (labels, indexes) in demoted::restore(stored, &rows.metadata, selected) {
                    add(stored, usage(&rows, stored, labels, &indexes));
                }
            }
        };
        let Selected { streams, files } =
            select_streams(snapshot, selector, &|labels| selector.matches(labels) && is_restored(labels))?;
        streams.iter().flat_map(|stream| &stream.batches).for_each(|batch| add_rows(batch.rows()));
        for mut pages in files {
            while let Some(rows) = pages.next()? {
                add_rows(rows);
            }
        }
        Ok(())
    }
}

/// Measures the rows at `indexes`, which belong to the stream `labels` that was restored from `stored`.
fn usage(rows: &Rows, stored: &Labels, labels: Labels, indexes: &[u32]) -> StreamUsage {
    let mut usage = StreamUsage { labels, rows: 0, raw_bytes: 0, min: Timestamp::MAX, max: Timestamp::MIN };
    for row in indexes.iter().map(|&row| row as usize) {
        let metadata = rows.metadata.row(row).filter(|(name, _)| stored.get(name) != Some(DEMOTED_VALUE));
        let timestamp = Timestamp(rows.timestamps[row]);
        usage.rows += 1;
        usage.raw_bytes += (rows.lines.get(row).len() + metadata.map(|(_, value)| value.len()).sum::<usize>()) as u64;
        (usage.min, usage.max) = (usage.min.min(timestamp), usage.max.max(timestamp));
    }
    usage
}
