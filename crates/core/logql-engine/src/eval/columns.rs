//! The columns of a log query's result while it is being built.

use hashbrown::HashMap;
use skald_go_compat::text;
use skald_logql::{
    pipeline::Passed,
    row::{BaseLabels, NameId, Names, RowLabels},
};
use skald_model::{Labels, LabelsBuilder};
use smallvec::SmallVec;

use super::name_sets::NameSets;
use crate::entries::{LabelNames, LogEntries, Row};

/// The buffers and tables that [`Row`]s point into.
#[derive(Debug, Default)]
pub(super) struct Columns {
    lines: Vec<u8>,
    values: String,
    ends: Vec<u32>,
    names: Vec<LabelNames>,
    streams: Vec<Labels>,
    name_sets: NameSets,
    stream_numbers: HashMap<Labels, u32>,
    /// The visible stream labels of the previous line in this run, and the index of the stream they form.
    last_visible: Option<(SmallVec<NameId, 8>, u32)>,
    builder: LabelsBuilder,
    /// Size of `names` and `streams` in bytes.
    tables: usize,
    /// Bytes in use after the last compaction.
    compacted: usize,
}

impl Columns {
    /// Reserves `line_bytes` for lines up front, because growing the buffer copies it.
    pub(super) fn reserve(&mut self, line_bytes: usize) {
        self.lines.reserve(line_bytes);
    }

    /// Adds a line with its labels.
    #[inline]
    pub(super) fn add(&mut self, timestamp: i64, arrival: u64, passed: &Passed<'_>) -> Row {
        let Passed { base, labels, names, line: text, .. } = passed;
        let (line, values, ends) = (self.lines.len(), self.values.len(), self.ends.len());
        self.lines.extend_from_slice(text);
        let metadata: SmallVec<(NameId, &[u8]), 8> = labels.metadata_pairs(base).collect();
        let found = (0..metadata.len() + labels.pairs_len()).map(|i| match metadata.get(i) {
            Some((name, _)) => *name,
            None => labels.pair_name(i - metadata.len()),
        });
        let set = self.name_sets.of(found, metadata.len(), names, |new| {
            self.tables += new.heap_bytes() + NameSets::set_bytes(new.texts.len());
            self.names.push(new);
            self.names.len() as u32 - 1
        });
        for &i in &set.order {
            match metadata.get(i as usize) {
                Some((_, value)) => self.values.push_str(&text::text(value)),
                None => self.values.push_str(labels.pair_value(i as usize - metadata.len())),
            }
            self.ends.push((self.values.len() - values) as u32);
        }
        let (names_number, stream) = (set.number, self.stream(base, labels, names));
        let (line_len, values_len) = (text.len() as u32, (self.values.len() - values) as u32);
        Row { timestamp, arrival, line, line_len, values, values_len, ends, names: names_number, stream }
    }

    /// Adds all of `entries`, and returns their rows.
    pub(super) fn append(&mut self, entries: LogEntries) -> impl Iterator<Item = Row> + use<> {
        let (line, values, ends) = (self.lines.len(), self.values.len(), self.ends.len());
        let names = self.names.len() as u32;
        self.lines.extend_from_slice(&entries.lines);
        self.values.push_str(&entries.values);
        self.ends.extend(entries.ends);
        self.tables += entries.names.iter().map(LabelNames::heap_bytes).sum::<usize>();
        self.names.extend(entries.names);
        let streams: Vec<u32> = entries.streams.into_iter().map(|stream| self.stream_number(stream)).collect();
        entries.rows.into_iter().map(move |row| Row {
            line: line + row.line,
            values: values + row.values,
            ends: ends + row.ends,
            names: names + row.names,
            stream: streams[row.stream as usize],
            ..row
        })
    }

    /// Returns the index of the stream formed by a line's visible stream labels.
    fn stream(&mut self, base: &BaseLabels<'_>, labels: &RowLabels, names: &Names) -> u32 {
        let visible = || labels.stream_pairs(base).map(|(name, _)| name);
        if let Some((last_visible, number)) = &self.last_visible
            && visible().eq(last_visible.iter().copied())
        {
            return *number;
        }
        let last_visible: SmallVec<NameId, 8> = visible().collect();
        let stream = if last_visible.len() == base.labels.len() {
            base.labels.clone()
        } else {
            self.builder.clear();
            labels.stream_pairs(base).for_each(|(name, value)| self.builder.push(names.text(name), value));
            self.builder.build()
        };
        let number = self.stream_number(stream);
        self.last_visible = Some((last_visible, number));
        number
    }

    fn stream_number(&mut self, stream: Labels) -> u32 {
        *self.stream_numbers.entry(stream).or_insert_with_key(|stream| {
            self.tables += stream.heap_bytes();
            self.streams.push(stream.clone());
            self.streams.len() as u32 - 1
        })
    }

    /// Starts a run of lines from another stream.
    pub(super) fn begin_run(&mut self) {
        self.last_visible = None;
    }

    /// Clears the cached name sets. Must be called when name ids are reset.
    pub(super) fn clear_name_cache(&mut self) {
        self.name_sets = NameSets::default();
    }

    /// Returns the bytes in use.
    pub(super) fn bytes(&self) -> usize {
        self.lines.len() + self.values.len() + self.ends.len() * size_of::<u32>() + self.tables
    }

    /// Returns whether so much of the memory appears to be unused by `rows` that it is worth a copy.
    pub(super) fn is_sparse<'r>(&self, rows: impl Iterator<Item = &'r Row>) -> bool {
        /// Smaller columns are never worth compacting.
        const SMALL: usize = 16 << 10;
        /// Larger columns are compacted sooner, so that a result can fill half of a query's budget.
        const LARGE: usize = 8 << 20;
        let ends_bytes = |row: &Row| self.names[row.names as usize].texts.len() * size_of::<u32>();
        let used: usize = rows.map(|row| row.line_len as usize + row.values_len as usize + ends_bytes(row)).sum();
        let needed = used.max(self.compacted);
        self.bytes() > SMALL.max(needed + needed.min(LARGE.max(needed / 2)))
    }

    /// Drops all data that `rows` do not refer to, and updates their offsets.
    pub(super) fn compact<'r>(&mut self, rows: impl Iterator<Item = &'r mut Row>) {
        let before = std::mem::take(self);
        let (mut names, mut streams) = (HashMap::new(), HashMap::new());
        for row in rows {
            let (line, values, ends) = (self.lines.len(), self.values.len(), self.ends.len());
            let set = &before.names[row.names as usize];
            self.lines.extend_from_slice(&before.lines[row.line..][..row.line_len as usize]);
            self.values.push_str(&before.values[row.values..][..row.values_len as usize]);
            self.ends.extend_from_slice(&before.ends[row.ends..][..set.texts.len()]);
            let names = *names.entry(row.names).or_insert_with(|| {
                self.tables += set.heap_bytes();
                self.names.push(set.clone());
                self.names.len() as u32 - 1
            });
            let stream = &before.streams[row.stream as usize];
            let stream = *streams.entry(row.stream).or_insert_with(|| self.stream_number(stream.clone()));
            *row = Row { line, values, ends, names, stream, ..*row };
        }
        self.compacted = self.bytes();
    }

    /// Builds the result from `rows`.
    pub(super) fn finish(self, rows: Vec<Row>) -> LogEntries {
        let Self { lines, values, ends, names, streams, .. } = self;
        LogEntries { rows, streams, names, lines: lines.into(), values, ends }
    }
}
