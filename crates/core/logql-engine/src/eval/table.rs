//! The entries of a log query with only what the [cells](crate::LogEntry::cells) of a table need, from the columns of a page.
//!
//! A cell that has a label or a single field as its value becomes a parsed label. If any other cell is left, such as an
//! array or a missing field, the entry keeps the example of its line, in which `cells()` finds the same fields.

use std::sync::Arc;

use hashbrown::HashMap;
use skald_logql::{
    QueryError, label_names,
    pipeline::runs,
    syntax::ast::{LogExpr, Stage},
};
use skald_model::{GroupedRows, Labels, Rows};

use super::group_labels::{GroupLabels, LabelPlan};
use crate::{
    entries::{LabelNames, LogEntries, LogEntry, Row},
    fields::{FieldPlan, FieldQuery},
};

/// A wider table reads whole lines, of which it leaves out little.
const COLUMNS_MAX: usize = u64::BITS as usize;

/// The labels and the fields that the columns of a table read.
#[derive(Debug)]
pub struct TablePlan {
    /// The labels, sorted by name.
    pub labels: LabelPlan,
    /// The fields with the same names, or `None` if the stages change the line.
    fields: Option<Arc<FieldPlan>>,
}

/// Entries in any order, none of which has a duplicate anywhere in the query.
#[derive(Debug)]
pub struct Table {
    pub(super) entries: LogEntries,
    /// The hash of each entry's stream, which orders equal timestamps.
    pub(super) stream_hashes: Vec<u64>,
}

impl TablePlan {
    /// Returns `None` if `log` or the `columns` need whole lines.
    pub fn of(log: &LogExpr, columns: &[String]) -> Option<Self> {
        // The cells of these names depend on other labels too.
        let is_indirect = |name: &String| !name.is_ascii() || label_names::may_be_generated(name);
        if !(1..=COLUMNS_MAX).contains(&columns.len())
            || columns.iter().any(|name| name == LogEntry::LINE_COLUMN || is_indirect(name))
        {
            return None;
        }
        let mut names = columns.to_vec();
        names.retain(|name| name != LogEntry::TIMESTAMP_COLUMN);
        names.sort_unstable();
        names.dedup();
        let fields = if log.stages.iter().any(Stage::changes_line) { None } else { FieldPlan::of_line_fields(&names) };
        Some(Self { labels: LabelPlan::of_result(log, names)?, fields: fields.map(Arc::new) })
    }

    /// Creates a reader of the fields, for use by one thread.
    ///
    /// # Errors
    /// Same as [`FieldQuery::new`].
    pub fn field_reader(&self) -> Result<Option<FieldQuery>, QueryError> {
        self.fields.clone().map(FieldQuery::new).transpose()
    }

    /// Returns whether any row that passes the stages lacks one of the `labels`.
    pub fn needs_fields(&self, labels: &GroupLabels) -> bool {
        let lacks_one = |group| (0..self.labels.names.len()).any(|label| labels.of_group(group, label).is_none());
        (0..labels.rows.sizes.len() as u32).any(|group| labels.group_passes(group) && lacks_one(group))
    }

    /// Builds the entries of `rows`, which are those of `labels` that pass the stages, and need no lines. `fields` are their
    /// groups for the [reader of fields](Self::field_reader). Returns `None` if they need whole lines after all.
    pub fn table(&self, rows: &Rows, labels: &GroupLabels, fields: Option<&GroupedRows>) -> Option<Table> {
        let all: Vec<u32> = (0..rows.len() as u32).collect();
        let mut stream_hashes = vec![0; rows.len()];
        for run in runs(rows, &all) {
            let position = |row: u32| (rows.timestamps[row as usize], rows.arrivals[row as usize]);
            // Only the hashes of their lines order such rows.
            if run.selected.windows(2).any(|pair| position(pair[0]) == position(pair[1])) {
                return None;
            }
            run.selected.iter().for_each(|&row| stream_hashes[row as usize] = run.labels.hash64());
        }

        let names = &self.labels.names;
        let keys: Vec<Option<usize>> = names.iter().map(|name| self.fields.as_ref()?.key_of(name)).collect();
        let mut entries = LogEntries { streams: vec![Labels::empty()], ..LogEntries::default() };
        entries.rows.reserve(rows.len());
        let (mut lines, mut values) = (Vec::new(), Vec::new());
        // The number of each set of names, by a bit for each column.
        let mut name_sets: HashMap<u64, u32> = HashMap::new();
        for (row, &group) in labels.rows.groups.iter().filter(|&&group| labels.group_passes(group)).enumerate() {
            let field = |column: usize| fields?.keyed.as_ref()?.get(fields?.groups[row] as usize, keys[column]?);
            let (line, start, ends) = (lines.len(), values.len(), entries.ends.len());
            let mut filled = 0;
            for column in 0..names.len() {
                if let Some(value) = labels.of_group(group, column).or_else(|| field(column)) {
                    values.extend_from_slice(value);
                    entries.ends.push((values.len() - start) as u32);
                    filled |= 1 << column;
                }
            }
            if entries.ends.len() - ends < names.len() {
                lines.extend_from_slice(fields?.examples.lines.get(fields?.example_of(fields?.groups[row])));
            }
            let name_set = *name_sets.entry(filled).or_insert_with(|| {
                let texts = names.iter().enumerate().filter(|(column, _)| filled >> column & 1 == 1);
                entries.names.push(LabelNames { texts: texts.map(|(_, name)| name[..].into()).collect(), metadata: 0 });
                entries.names.len() as u32 - 1
            });
            let (line_len, values_len) = ((lines.len() - line) as u32, (values.len() - start) as u32);
            skald_job::spend(names.len() + line_len as usize + values_len as usize);
            let (timestamp, arrival) = (rows.timestamps[row], rows.arrivals[row]);
            let (values, names) = (start, name_set);
            entries.rows.push(Row { timestamp, arrival, line, line_len, values, values_len, ends, names, stream: 0 });
        }
        (entries.lines, entries.values) = (lines.into(), String::from_utf8(values).ok()?);
        Some(Table { entries, stream_hashes })
    }
}
