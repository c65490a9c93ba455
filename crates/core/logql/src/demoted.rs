//! Demoted labels: stream labels whose values are stored in structured metadata.
//!
//! A stored stream has [`DEMOTED_VALUE`] for such a label, and each of its rows has the real value under the same name.
//! A row without one lacks the label. Rows stay in this form while they are stored, sent and deduplicated.
//!
//! - Selection has two steps: [`may_match`] for streams, then [`matching_rows`] or its equivalent in storage for rows.
//! - The evaluators [`restore`] the original streams just before the stages run, so no stage sees the difference.
//! - [`Listing`] restores streams for the endpoints that list them.

mod listing;
#[cfg(test)]
mod tests;

use std::ops::Range;

use hashbrown::HashMap;
use skald_go_compat::text::text;
use skald_model::{DEMOTED_VALUE, Labels, MetadataBuilder, MetadataColumn, MetadataColumns, Rows, STREAM_SHARD_LABEL};
use smallvec::SmallVec;

use crate::matcher::Matcher;

pub use listing::Listing;

/// Returns the names of the demoted labels of a stored stream.
pub fn names(stream: &Labels) -> impl Iterator<Item = &str> {
    stream.iter().filter(|(_, value)| *value == DEMOTED_VALUE).map(|(name, _)| name)
}

/// Returns whether a stored stream has a demoted label.
pub fn is_in(stream: &Labels) -> bool {
    names(stream).next().is_some()
}

/// Returns whether a stored stream has a demoted label or a shard label. A retry may then be stored under other labels.
pub fn is_altered(stream: &Labels) -> bool {
    stream.iter().any(|(name, value)| name == STREAM_SHARD_LABEL || value == DEMOTED_VALUE)
}

/// Returns a stored stream without its demoted labels, for output where their values are unknown.
pub fn without(stream: Labels) -> Labels {
    match is_in(&stream) {
        true => Labels::from_pairs(stream.iter().filter(|(_, value)| *value != DEMOTED_VALUE)),
        false => stream,
    }
}

/// Returns whether rows of a stored stream may satisfy all `matchers`. The result is exact unless [`tests_rows`].
pub fn may_match(matchers: &[Matcher], stream: &Labels) -> bool {
    matchers.iter().all(|matcher| {
        let value = stream.get(matcher.name()).unwrap_or_default();
        value == DEMOTED_VALUE || matcher.matches_value(value)
    })
}

/// Returns whether a matcher names a demoted label of a stored stream, so that only some of its rows may match.
pub fn tests_rows(matchers: &[Matcher], stream: &Labels) -> bool {
    matchers.iter().any(|matcher| is_tested(matcher, stream))
}

fn is_tested(matcher: &Matcher, stream: &Labels) -> bool {
    stream.get(matcher.name()) == Some(DEMOTED_VALUE)
}

/// Returns the rows in `range` whose demoted labels satisfy `matchers`. They belong to `stream`, which must have passed
/// [`may_match`].
pub fn matching_rows<'a>(
    matchers: &'a [Matcher],
    stream: &Labels,
    metadata: &'a MetadataColumns,
    range: Range<usize>,
) -> impl Iterator<Item = usize> + use<'a> {
    let tested = matchers.iter().filter(|matcher| is_tested(matcher, stream));
    let tests: Vec<_> = tested.map(|matcher| (matcher, Values::new(metadata, matcher.name()))).collect();
    range.filter(move |&row| tests.iter().all(|(matcher, values)| matcher.matches_bytes(values.get(row))))
}

/// Removes the rows whose demoted labels do not satisfy `matchers`. All streams must have passed [`may_match`].
pub fn keep_matching(matchers: &[Matcher], rows: Rows) -> Rows {
    if !rows.runs.iter().any(|run| tests_rows(matchers, &run.labels)) {
        return rows;
    }
    let kept = rows.streams().flat_map(|(stream, range)| matching_rows(matchers, stream, &rows.metadata, range));
    let kept: Vec<u32> = kept.map(|row| row as u32).collect();
    if kept.len() == rows.len() { rows } else { rows.gather(&kept) }
}

/// Groups `rows` of a stored stream by their original stream, in order of first appearance. Rows keep their order.
pub fn restore(
    stream: &Labels,
    metadata: &MetadataColumns,
    rows: impl IntoIterator<Item = u32>,
) -> Vec<(Labels, Vec<u32>)> {
    let demoted: Vec<Values<'_>> = names(stream).map(|name| Values::new(metadata, name)).collect();
    let mut numbers: HashMap<SmallVec<&[u8], 4>, usize, rapidhash::fast::RandomState> = HashMap::default();
    let mut restored: Vec<(Labels, Vec<u32>)> = Vec::new();
    for row in rows {
        let values = demoted.iter().map(|values| values.get(row as usize)).collect();
        let number = *numbers.entry(values).or_insert_with(|| {
            let pairs = stream.iter().map(|(name, value)| match value {
                DEMOTED_VALUE => (name, text(metadata.value(name, row as usize))),
                value => (name, value.into()),
            });
            restored.push((Labels::from_pairs(pairs), Vec::new()));
            restored.len() - 1
        });
        restored[number].1.push(row);
    }
    restored
}

/// Returns the metadata of `rows` with only the values of each row's demoted labels.
pub fn only_values(rows: &Rows) -> MetadataColumns {
    if rows.metadata.is_empty() || !rows.runs.iter().any(|run| is_in(&run.labels)) {
        return MetadataColumns::default();
    }
    let mut kept = MetadataBuilder::default();
    for (stream, range) in rows.streams() {
        let demoted: Vec<Values<'_>> = names(stream).map(|name| Values::new(&rows.metadata, name)).collect();
        for row in range {
            demoted.iter().for_each(|values| kept.push(values.name, values.get(row)));
            kept.end_row();
        }
    }
    kept.take()
}

/// Like [`Rows::stubs`], but always keeps the values of demoted labels, which are part of a row's stream.
pub fn stubs(rows: &Rows, metadata: bool) -> Rows {
    let stubs = rows.stubs(metadata);
    if metadata { stubs } else { Rows { metadata: only_values(rows), ..stubs } }
}

/// The values of one metadata key.
struct Values<'a> {
    metadata: &'a MetadataColumns,
    name: &'a str,
    /// `None` if the values are sparse or missing.
    column: Option<&'a MetadataColumn>,
}

impl<'a> Values<'a> {
    fn new(metadata: &'a MetadataColumns, name: &'a str) -> Self {
        Self { metadata, name, column: metadata.column(name) }
    }

    fn get(&self, row: usize) -> &'a [u8] {
        match self.column {
            Some(column) => column.values.get(row),
            None => self.metadata.value(self.name, row),
        }
    }
}
