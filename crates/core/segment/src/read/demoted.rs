//! Selects rows by the values of demoted labels, before any line is decoded.

use std::{fmt, ops::Range, sync::Arc};

use bytes::Bytes;
use skald_model::DEMOTED_VALUE;

use super::PageRead;
use crate::{chunk_encoding::MetadataValues, error::SegmentError};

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

    /// Returns whether a test reads the metadata `key`.
    pub(super) fn is_tested(&self, key: &str) -> bool {
        self.tests.iter().any(|test| *test.name == *key)
    }

    /// Returns, for each row of the page, whether it passes the tests. Returns `None` if there are no tests.
    pub(super) fn passing(&self, fetched: &[Bytes]) -> Result<Option<Vec<bool>>, SegmentError> {
        if self.tests.is_empty() {
            return Ok(None);
        }
        let mut passing = vec![true; self.rows];
        for RowTest { name, passes } in &self.tests {
            let streams = self.selection.iter().filter(|(labels, _)| labels.get(name) == Some(DEMOTED_VALUE));
            let rows = streams.flat_map(|(_, range)| range.clone());
            let chunk = self.chunks.iter().find(|planned| planned.key.as_ref() == Some(name));
            match chunk.map(|planned| self.metadata_values(planned, fetched)).transpose()? {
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
pub(super) fn true_ranges(flags: &[bool], range: Range<usize>) -> impl Iterator<Item = Range<usize>> {
    let mut end = range.start;
    flags[range].chunk_by(|a, b| a == b).filter_map(move |equal| {
        end += equal.len();
        equal[0].then(|| end - equal.len()..end)
    })
}
