//! The part of grouping that needs no lines: stream labels and structured metadata.
//!
//! A metadata key is read like a column of fields. Its values are tested, sampled and hashed once for each entry of its
//! dictionary, and split the rows only as far as the query can tell them apart.

use hashbrown::HashMap;
use skald_model::{
    Converter, FieldReader, GroupedRows, Labels, LineColumn, MetadataRole, MetadataUse, Outcome, Rows, StreamRun,
    coverage::Mark,
};

use super::{
    keyed::{KeyedGroups, KeyedPartition},
    label_filters::Outcomes,
    partition::Partition,
    selection::Selection,
};
use crate::{
    encoding::chunk_encoding::MetadataValues,
    error::SegmentError,
    plan::LabelPlan,
    select::{Fetched, FetchedPage, PageRead, PlannedChunk},
};

/// A metadata key that a query reads.
struct ReadKey<'a> {
    planned: &'a PlannedChunk,
    used: MetadataUse,
    values: MetadataValues,
}

/// The stream labels and the metadata of a page that a query reads.
pub(super) struct LabelColumns<'a> {
    pub(super) read: &'a PageRead,
    fetched: Fetched<'a>,
    /// The names of both, sorted.
    names: &'a [Box<str>],
    /// The keys that are not decoded yet.
    pending: Vec<(&'a PlannedChunk, MetadataUse)>,
    keys: Vec<ReadKey<'a>>,
    outcomes: Outcomes,
}

impl<'a> LabelColumns<'a> {
    pub(super) fn new(plan: &'a LabelPlan, &FetchedPage { read, fetched, .. }: &'a FetchedPage<'_>) -> Self {
        let pending = plan.metadata.iter().map(|(handle, used)| (&read.chunks[handle.position()], *used)).collect();
        Self { read, fetched, names: &plan.names, pending, keys: Vec::new(), outcomes: Outcomes::default() }
    }

    /// Runs the tests of `reader` on metadata, and deselects the rows that they drop.
    pub(super) fn test(&mut self, selection: &mut Selection, reader: &mut dyn FieldReader) -> Result<(), SegmentError> {
        let Some(tests) = reader.label_tests() else { return Ok(()) };
        for (planned, used) in std::mem::take(&mut self.pending) {
            let Some(test) = used.test.filter(|_| !selection.is_empty()) else {
                self.pending.push((planned, used));
                continue;
            };
            let values = self.read.metadata_values(planned, self.fetched)?;
            let outcome = |value: &[u8]| match tests.test(test, value) {
                Outcome::Dropped if used.is_only_source => Some(Outcome::Dropped),
                _ if value.is_empty() => None,
                outcome => Some(outcome),
            };
            Mark::MetadataTest.hit();
            let outcomes = map_values(&values, selection, outcome);
            if used.role != MetadataRole::Compared {
                self.outcomes.add(self.read.rows, selection, &outcomes);
            }
            selection.retain(|index, _| outcomes[index] != Some(Outcome::Dropped));
            self.keys.push(ReadKey { planned, used, values });
        }
        Ok(())
    }

    /// Groups the selected rows for a query that parses no lines.
    pub(super) fn groups(
        mut self,
        selection: &Selection,
        reader: &mut dyn FieldReader,
    ) -> Result<GroupedRows, SegmentError> {
        if selection.is_empty() {
            return Ok(GroupedRows::default());
        }
        let mut samples = Vec::new();
        let partition = self.split(selection, reader, &mut samples)?;
        let mut keyed_partition = KeyedPartition::new(partition, reader.profile().keyed_labels);
        self.split_by_keys(selection, &mut keyed_partition);
        let mut groups = keyed_partition.finish(selection);
        self.add_keys(&mut groups);
        let mut rows = GroupedRows { samples, ..GroupedRows::default() };
        let firsts = groups.into_rows(selection, &mut rows);
        if let Some(converter) = reader.converter() {
            self.add_digests(selection, &firsts, converter, &mut rows);
        }
        rows.examples = self.examples(&selection.gather(&firsts), LineColumn::blank(firsts.len()))?;
        Ok(rows)
    }

    /// Returns the partition of the selected rows by all but keyed values. Writes the samples that metadata gives.
    pub(super) fn split(
        &mut self,
        selection: &Selection,
        reader: &mut dyn FieldReader,
        samples: &mut Vec<f64>,
    ) -> Result<Partition, SegmentError> {
        let parses_lines = reader.profile().parses_lines;
        let converter = reader.converter();
        for (planned, used) in std::mem::take(&mut self.pending) {
            self.keys.push(ReadKey { planned, used, values: self.read.metadata_values(planned, self.fetched)? });
        }
        let mut partition = by_labels(&self.read.runs(selection.rows()), self.names);
        for ReadKey { used, values, .. } in &self.keys {
            match used.role {
                MetadataRole::Compared => split_by_value(values, selection, &mut partition),
                MetadataRole::Sampled => {
                    let sample = |value: &[u8]| converter.as_ref()?.sample(value);
                    *samples = map_values(values, selection, |value| sample(value).unwrap_or(f64::NAN));
                    // The query must see a value that does not convert, to report its own error for it.
                    let value_of = value_of(values);
                    let unconverted = (0..samples.len()).filter(|&index| samples[index].is_nan());
                    partition.split(unconverted.map(|index| (index, value_of(selection.rows()[index]))));
                }
                MetadataRole::Hashed(_) if used.test.is_none() && !parses_lines => {}
                // A missing value meets no test, and leaves its name to a field of the line.
                MetadataRole::Tested | MetadataRole::Hashed(_) => {
                    let is_missing = map_values(values, selection, <[u8]>::is_empty);
                    if is_missing.contains(&true) && is_missing.contains(&false) {
                        partition.split_all(2, is_missing.into_iter().map(u32::from));
                    }
                }
                MetadataRole::Keyed(_) => {}
            }
        }
        self.outcomes.split(selection, &mut partition);
        Ok(partition)
    }

    /// Separates the rows that differ in keyed metadata.
    pub(super) fn split_by_keys(&self, selection: &Selection, keyed_partition: &mut KeyedPartition) {
        for key in self.keys.iter().filter(|key| matches!(key.used.role, MetadataRole::Keyed(_))) {
            split_by_value(&key.values, selection, keyed_partition.by_keys());
        }
    }

    /// Gives the groups their values of keyed metadata.
    pub(super) fn add_keys(&self, groups: &mut KeyedGroups) {
        for ReadKey { used, values, .. } in &self.keys {
            let MetadataRole::Keyed(key) = used.role else { continue };
            let value_of = value_of(values);
            for group in 0..groups.firsts.len() {
                groups.values.set(group, key, value_of(groups.firsts.rows()[group]));
            }
        }
    }

    /// Adds to each row's digest the hashes of its metadata, less the hashes of its example's metadata. `firsts` are the indexes of
    /// the examples in the selection.
    pub(super) fn add_digests(
        &self,
        selection: &Selection,
        firsts: &[u32],
        converter: &dyn Converter,
        rows: &mut GroupedRows,
    ) {
        let mut sums: Vec<u128> = Vec::new();
        for ReadKey { used, values, .. } in &self.keys {
            let MetadataRole::Hashed(name_hash) = used.role else { continue };
            if matches!(values, MetadataValues::Coded(coded) if coded.len() == 1) {
                continue;
            }
            sums.resize(selection.len(), 0);
            let add = |index: usize, hash: u128| sums[index] = sums[index].wrapping_add(hash);
            each_value(values, selection, |value| converter.digest(name_hash, value), add);
        }
        if sums.is_empty() {
            return;
        }
        rows.digests.resize(selection.len(), 0);
        for (index, sum) in sums.iter().enumerate() {
            let of_example = sums[firsts[rows.example_of(rows.groups[index])] as usize];
            rows.digests[index] = rows.digests[index].wrapping_add(sum.wrapping_sub(of_example));
        }
    }

    /// Completes the `lines` of the `examples` with their streams and the metadata that is read.
    pub(super) fn examples(self, examples: &Selection, lines: LineColumn) -> Result<Rows, SegmentError> {
        let columns = self.keys.into_iter().map(|key| (key.planned, key.values)).collect();
        self.read.assemble(examples, lines, columns)
    }
}

/// Groups the rows of the streams that agree in the labels with the sorted `names`.
fn by_labels(runs: &[StreamRun], names: &[Box<str>]) -> Partition {
    let mut of_labels: HashMap<&Labels, u32> = HashMap::new();
    let mut of_values = HashMap::new();
    Partition::of_runs(runs.iter().map(|run| {
        let group = of_labels.entry(&run.labels).or_insert_with(|| {
            let read: Vec<_> = run
                .labels
                .iter()
                .filter(|(name, _)| names.binary_search_by(|read| (**read).cmp(name)).is_ok())
                .collect();
            let next = of_values.len() as u32;
            *of_values.entry(read).or_insert(next)
        });
        (run.end as usize, *group)
    }))
}

fn split_by_value(values: &MetadataValues, selection: &Selection, partition: &mut Partition) {
    let rows = selection.rows().iter().map(|&row| row as usize);
    match values {
        MetadataValues::Coded(coded) => partition.split_all(coded.len(), rows.map(|row| coded.code(row).into())),
        MetadataValues::Plain(plain) => partition.split(rows.map(|row| plain.get(row)).enumerate()),
    }
}

/// Returns a function from a row to its value.
fn value_of<'v>(values: &'v MetadataValues) -> impl Fn(u32) -> &'v [u8] {
    let entries: Vec<&[u8]> = match values {
        MetadataValues::Coded(coded) => coded.values().collect(),
        MetadataValues::Plain(_) => Vec::new(),
    };
    move |row| match values {
        MetadataValues::Coded(coded) => entries[usize::from(coded.code(row as usize))],
        MetadataValues::Plain(plain) => plain.get(row as usize),
    }
}

/// Calls `visit` with the index of each selected row and the result of `map` for its value. The entries of a dictionary
/// are mapped once each.
#[inline]
pub(super) fn each_value<T: Copy>(
    values: &MetadataValues,
    selection: &Selection,
    mut map: impl FnMut(&[u8]) -> T,
    mut visit: impl FnMut(usize, T),
) {
    let rows = selection.rows().iter().map(|&row| row as usize).enumerate();
    match values {
        MetadataValues::Coded(coded) => {
            let by_code: Vec<T> = coded.values().map(map).collect();
            rows.for_each(|(index, row)| visit(index, by_code[usize::from(coded.code(row))]));
        }
        MetadataValues::Plain(plain) => rows.for_each(|(index, row)| visit(index, map(plain.get(row)))),
    }
}

/// Returns the result of `map` for the value of each selected row.
fn map_values<T: Copy>(values: &MetadataValues, selection: &Selection, map: impl FnMut(&[u8]) -> T) -> Vec<T> {
    let mut results = Vec::with_capacity(selection.len());
    each_value(values, selection, map, |_, result| results.push(result));
    results
}
