//! Applies the hits of the full-text index to a page, in place of a search of its lines.

use std::sync::Arc;

use skald_model::{FieldReader, QueryProfile, SearchTree, coverage::Mark};

use super::PageRead;
use crate::indexes::full_text::{PageHits, ProfileLists, RowSet, WordQuery};

/// The hits of a page for the queries that read it.
#[derive(Debug)]
pub(crate) struct Indexed {
    query: Arc<WordQuery>,
    hits: PageHits,
}

/// The same for one of them.
#[derive(Clone, Copy)]
pub(crate) struct QueryHits<'a> {
    lists: &'a ProfileLists,
    hits: &'a PageHits,
}

impl Indexed {
    fn queries(&self) -> impl Iterator<Item = QueryHits<'_>> {
        self.query.profiles.iter().map(|lists| QueryHits { lists, hits: &self.hits })
    }
}

impl<'a> QueryHits<'a> {
    fn of_list(self, list: Option<usize>) -> Option<&'a RowSet> {
        self.hits.0.get(list?)?.as_ref()
    }

    /// Returns the rows in whose lines a line filter finds a match, if the index tells.
    pub(crate) fn of_test(self, number: usize) -> Option<&'a RowSet> {
        self.of_list(self.lists.tests[number])
    }

    /// Returns the rows whose lines have a term of the search, if the index tells.
    pub(crate) fn of_term(self, number: usize) -> Option<&'a RowSet> {
        self.of_list(self.lists.terms[number])
    }

    fn spares_lines(self) -> bool {
        let ProfileLists { profile, tests, terms } = self.lists;
        let are_decided = tests.iter().chain(terms).all(|&list| self.of_list(list).is_some());
        are_decided && !profile.parses_lines && !profile.reads_lengths
    }
}

impl PageRead {
    /// Gives the page its `hits` for `query`, which [`Groups`](crate::Groups) then uses. Returns whether they decide any filter.
    pub fn use_hits(&mut self, query: &Arc<WordQuery>, hits: PageHits) -> bool {
        let decides = hits.0.iter().any(Option::is_some);
        Mark::FullTextIndex.hit_if(decides);
        self.indexed = decides.then(|| Arc::new(Indexed { query: query.clone(), hits }));
        decides
    }

    /// Returns whether its hits leave nothing to find out from the lines, for all their queries.
    pub fn is_decided_by_hits(&self) -> bool {
        self.indexed.as_ref().is_some_and(|indexed| indexed.queries().all(QueryHits::spares_lines))
    }

    /// Returns whether a query with this `profile` must look at the lines.
    pub(crate) fn needs_lines(&self, profile: &Arc<QueryProfile>) -> bool {
        self.reads_lines && !(self.is_decided_by_hits() && self.hits_for(profile).is_some())
    }

    /// Returns false if its hits show that no row passes the filters of `reader`. Needs no fetch.
    pub fn may_match(&self, reader: &mut dyn FieldReader) -> bool {
        let profile = reader.profile().clone();
        let Some(hits) = self.hits_for(&profile) else { return true };
        let mut rows = RowSet::uniform(self.rows, true);
        for (number, test) in profile.line_tests.iter().enumerate() {
            let Some(mut passing) = hits.of_test(number).cloned() else { continue };
            if test.is_negative {
                passing.invert(self.rows);
            }
            rows.intersect(&passing);
        }
        if let Some((search, searcher)) = profile.search.as_ref().zip(reader.searcher()) {
            let mut may_be_beside_lines = |term| self.may_have_beside_lines(term, searcher);
            rows.intersect(&self.may_give(&search.tree, true, hits, &mut may_be_beside_lines));
        }
        !rows.is_empty()
    }

    pub(crate) fn hits_for(&self, profile: &Arc<QueryProfile>) -> Option<QueryHits<'_>> {
        self.indexed.as_ref()?.queries().find(|hits| Arc::ptr_eq(&hits.lists.profile, profile))
    }

    /// Returns the rows for which `tree` may give the `wanted` result.
    fn may_give(
        &self,
        tree: &SearchTree,
        wanted: bool,
        hits: QueryHits<'_>,
        may_be_beside_lines: &mut dyn FnMut(usize) -> bool,
    ) -> RowSet {
        let (parts, needs_all) = match tree {
            SearchTree::Term(term) => {
                let in_lines = if !wanted || !may_be_beside_lines(*term) { hits.of_term(*term) } else { None };
                let Some(mut rows) = in_lines.cloned() else { return RowSet::uniform(self.rows, true) };
                if !wanted {
                    rows.invert(self.rows);
                }
                return rows;
            }
            SearchTree::Not(tree) => return self.may_give(tree, !wanted, hits, may_be_beside_lines),
            SearchTree::All(parts) => (parts, wanted),
            SearchTree::Any(parts) => (parts, !wanted),
        };
        let mut rows = RowSet::uniform(self.rows, needs_all);
        for part in parts {
            let of_part = self.may_give(part, wanted, hits, may_be_beside_lines);
            if needs_all { rows.intersect(&of_part) } else { rows.unite(&of_part) }
        }
        rows
    }
}
