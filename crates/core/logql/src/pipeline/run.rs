//! Runs: the selected rows of a batch, stream by stream.

use std::borrow::Cow;

use skald_model::{Labels, Rows};

use crate::demoted;

/// Selected rows of a batch that belong to one stream.
pub struct SelectedRun<'a> {
    /// Labels of the stream, as the stages see them.
    pub labels: Cow<'a, Labels>,
    /// The stored stream, if `labels` were restored from it.
    pub stored: Option<&'a Labels>,
    /// Indexes of the rows, ascending.
    pub selected: Cow<'a, [u32]>,
}

impl<'a> SelectedRun<'a> {
    /// Creates a run of a stream as it is stored.
    pub fn new(labels: &'a Labels, selected: &'a [u32]) -> Self {
        Self { labels: Cow::Borrowed(labels), stored: None, selected: Cow::Borrowed(selected) }
    }

    /// Splits rows of the stream `stored` into one run per original stream. No row is copied.
    pub fn restore(rows: &Rows, stored: &'a Labels, selected: &'a [u32]) -> impl Iterator<Item = Self> {
        let (unchanged, restored) = match demoted::is_in(stored) {
            true => (None, demoted::restore(stored, &rows.metadata, selected.iter().copied())),
            false => (Some(Self::new(stored, selected)), Vec::new()),
        };
        unchanged.into_iter().chain(restored.into_iter().map(move |(labels, selected)| Self {
            labels: Cow::Owned(labels),
            stored: Some(stored),
            selected: Cow::Owned(selected),
        }))
    }
}

/// Splits an ascending selection by the stored streams of `rows`. Skips streams without selected rows.
pub fn stored_runs<'a>(rows: &'a Rows, selection: &'a [u32]) -> impl Iterator<Item = (&'a Labels, &'a [u32])> {
    let mut rest = selection;
    rows.streams().filter_map(move |(labels, range)| {
        let count = rest.partition_point(|row| (*row as usize) < range.end);
        let (here, after) = rest.split_at(count);
        rest = after;
        (!here.is_empty()).then_some((labels, here))
    })
}

/// Like [`stored_runs`], but with demoted labels restored. The runs of one stored stream may interleave.
pub fn runs<'a>(rows: &'a Rows, selection: &'a [u32]) -> impl Iterator<Item = SelectedRun<'a>> {
    stored_runs(rows, selection).flat_map(move |(labels, selected)| SelectedRun::restore(rows, labels, selected))
}
