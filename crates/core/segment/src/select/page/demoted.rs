//! Selects rows by the values of demoted labels, before any line is decoded.

use std::{fmt, ops::Range, sync::Arc};

use skald_model::DEMOTED_VALUE;

use super::{PageRead, PlannedChunk, fetched::Fetched};
use crate::{encoding::chunk_encoding::MetadataValues, error::SegmentError};

type Predicate = dyn Fn(&[u8]) -> bool + Send + Sync;

/// A predicate on the value of a label, for the rows of streams that have demoted it.
#[derive(Clone)]
pub struct RowTest {
    name: Arc<str>,
    passes: Arc<Predicate>,
}

impl RowTest {
    /// Creates a test of the label `name`. Rows without a value pass the empty one to `passes`.
    pub fn new(name: &str, passes: impl Fn(&[u8]) -> bool + Send + Sync + 'static) -> Self {
        Self { name: name.into(), passes: Arc::new(passes) }
    }
}

impl fmt::Debug for RowTest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RowTest({})", self.name)
    }
}

impl PageRead {
    /// Restricts the read to rows whose demoted labels pass all `tests`. Other labels are not tested.
    pub fn select_rows(&mut self, tests: &[RowTest]) {
        let applying = tests.iter().filter(|test| self.selection.has_demoted(&test.name));
        self.tests = applying.cloned().collect();
    }

    /// Returns the chunks that the tests read.
    pub(crate) fn tested_chunks(&self) -> impl Iterator<Item = &PlannedChunk> {
        self.tests.iter().filter_map(|test| self.chunk_of_key(&test.name))
    }

    fn chunk_of_key(&self, name: &str) -> Option<&PlannedChunk> {
        self.chunks.iter().find(|planned| planned.key.as_deref() == Some(name))
    }

    /// Returns, for each row of the page, whether it passes the tests. Returns `None` if there are no tests.
    pub(crate) fn passing(&self, fetched: Fetched<'_>) -> Result<Option<Vec<bool>>, SegmentError> {
        if self.tests.is_empty() {
            return Ok(None);
        }
        let mut passing = vec![true; self.rows];
        for RowTest { name, passes } in &self.tests {
            let streams = self.selection.iter().filter(|(labels, _)| labels.get(name) == Some(DEMOTED_VALUE));
            let rows = streams.flat_map(|(_, range)| range.clone());
            match self.chunk_of_key(name).map(|planned| self.metadata_values(planned, fetched)).transpose()? {
                Some(MetadataValues::Coded(coded)) => {
                    let by_code: Vec<bool> = coded.values().map(&**passes).collect();
                    rows.for_each(|row| passing[row] &= by_code[usize::from(coded.code(row))]);
                }
                Some(MetadataValues::Plain(values)) => rows.for_each(|row| passing[row] &= passes(values.get(row))),
                None if passes(b"") => {}
                None => rows.for_each(|row| passing[row] = false),
            }
        }
        Ok(Some(passing))
    }
}

/// Returns the maximal ranges within `range` in which all `flags` are set.
pub(crate) fn true_ranges(flags: &[bool], range: Range<usize>) -> impl Iterator<Item = Range<usize>> {
    let mut end = range.start;
    flags[range].chunk_by(|a, b| a == b).filter_map(move |equal| {
        end += equal.len();
        equal[0].then(|| end - equal.len()..end)
    })
}
