//! Applies a plain search to the rows of a page: their labels first, then their metadata, and last their lines.

use std::borrow::Cow;

use skald_model::{FieldReader, Findings, SearchTree, Searcher};

use super::{labels::each_value, open::OpenPage, selection::Selection, terms::TermSearch};
use crate::{
    encoding::chunk_encoding::MetadataValues,
    error::SegmentError,
    plan::{QueryPlan, TermPlan},
    select::{Fetched, FetchedPage, PageRead},
};

/// Keeps exactly the rows that pass the search of `reader`. Returns the number of lines that it had to restore.
pub(super) fn narrow(
    plan: &QueryPlan,
    &FetchedPage { read, fetched, .. }: &FetchedPage<'_>,
    page: &mut OpenPage<'_>,
    reader: &mut dyn FieldReader,
    selection: &mut Selection,
) -> Result<usize, SegmentError> {
    let search = if plan.terms.is_empty() { None } else { plan.profile.search.as_ref() };
    let Some((profile, searcher)) = search.zip(reader.searcher()) else { return Ok(0) };
    let metadata = read.chunks.iter().map(|_| None).collect();
    let mut search = PageSearch { plan, read, fetched, page, searcher, metadata, restored: 0 };
    search.narrow(&profile.tree, true, selection)?;
    Ok(search.restored)
}

/// A search in one page.
struct PageSearch<'s, 'a> {
    plan: &'s QueryPlan,
    read: &'s PageRead,
    fetched: Fetched<'s>,
    page: &'s mut OpenPage<'a>,
    searcher: &'s mut dyn Searcher,
    /// The metadata that is decoded so far, by the position of its chunk.
    metadata: Vec<Option<MetadataValues>>,
    restored: usize,
}

impl PageSearch<'_, '_> {
    /// Keeps the `rows` for which `tree` gives the `wanted` result.
    fn narrow(&mut self, tree: &SearchTree, wanted: bool, rows: &mut Selection) -> Result<(), SegmentError> {
        match (tree, wanted) {
            _ if rows.is_empty() => {}
            (SearchTree::Term(term), _) => {
                let findings = self.findings(*term, rows)?;
                match findings.iter().filter(|found| found.passes() == wanted).count() {
                    0 => *rows = Selection::default(),
                    all if all == findings.len() => {}
                    _ => rows.retain_rows(|row| findings[row].passes() == wanted),
                }
            }
            (SearchTree::Not(tree), _) => self.narrow(tree, !wanted, rows)?,
            (SearchTree::All(parts), true) | (SearchTree::Any(parts), false) => {
                parts.iter().try_for_each(|part| self.narrow(part, wanted, rows))?;
            }
            // The other result holds only if all parts have it.
            (SearchTree::All(_) | SearchTree::Any(_), _) => {
                let mut others = rows.clone();
                self.narrow(tree, !wanted, &mut others)?;
                let mut is_other = vec![false; self.read.rows];
                others.rows().iter().for_each(|&row| is_other[row as usize] = true);
                rows.retain_rows(|row| !is_other[row]);
            }
        }
        Ok(())
    }

    /// Returns findings by row, which tell for each of `rows` whether it passes a term.
    fn findings(&mut self, number: usize, rows: &Selection) -> Result<Vec<Findings>, SegmentError> {
        let Self { plan, read, .. } = *self;
        let TermPlan { settled, of_streams, columns, .. } = &plan.terms[number];
        let mut findings = vec![Findings::NONE; read.rows];
        read.selection.rows().zip(of_streams).for_each(|(rows, found)| findings[rows].fill(*found));
        self.in_metadata(number, rows, &mut findings)?;
        if let Some(in_lines) = read.hits_for(&plan.profile).and_then(|hits| hits.of_term(number)) {
            let of_line = |row: usize| if in_lines.has(row) { Findings::TEXT } else { Findings::NONE };
            rows.rows().iter().for_each(|&row| findings[row as usize] |= of_line(row as usize));
        }
        let Some(columns) = columns else { return Ok(findings) };
        let mut open = Cow::Borrowed(rows);
        if findings.iter().fold(false, |any, found| any | found.has(*settled)) {
            open.to_mut().retain_rows(|row| !findings[row].has(*settled));
        }
        let search = TermSearch { page: self.page, number, searcher: self.searcher, findings: &mut findings };
        self.restored += search.run(columns, &open).map_err(|fault| read.fail_lines(fault))?;
        Ok(findings)
    }

    fn in_metadata(&mut self, term: usize, rows: &Selection, findings: &mut [Findings]) -> Result<(), SegmentError> {
        for handle in &self.plan.terms[term].metadata {
            let planned = &self.read.chunks[handle.position()];
            let values = match &mut self.metadata[handle.position()] {
                Some(values) => values,
                unread => unread.insert(self.read.metadata_values(planned, self.fetched)?),
            };
            let key = planned.key.as_deref().unwrap_or_default();
            let find = |value: &[u8]| match value {
                [] => Findings::NONE,
                value => self.searcher.in_pair(term, key, value),
            };
            each_value(values, rows, find, |index, found| findings[rows.rows()[index] as usize] |= found);
        }
        Ok(())
    }
}
