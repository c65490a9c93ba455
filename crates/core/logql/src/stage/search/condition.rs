//! The condition that the searches of a query put on lines, given what labels and metadata contain.

use std::sync::Arc;

use skald_model::{Findings, Labels, Lacking, LineCondition, Rows, SearchTree};

use super::{
    spelling::{Escapes, Spelling},
    term::Buffers,
    terms::Terms,
};
use crate::syntax::ast::{LogExpr, Stage};

/// Limit on the text of the searches that storage tests. Leaving out further ones only weakens the condition.
const TEXT_BYTES_MAX: usize = 4 << 10;
/// Limit on the terms that are looked up on their own.
const LOOKED_UP_TERMS_MAX: usize = 4;

/// The `search` stages of a query, for pruning. A word need not be in a line if a label or metadata has it, so storage
/// first collects the [`SearchHits`] of a unit, such as a page.
#[derive(Clone, Debug)]
pub struct SearchCondition(Terms);

/// For each term of a [`SearchCondition`], the most that the labels or the metadata of a storage unit may have of it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SearchHits(Vec<Hit>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Hit {
    Nothing,
    /// The name of its field, so that a line need not have that.
    Name,
    /// Enough to pass.
    All,
}

/// A lookup in text filters that can spare the lines of a page the search for one term.
#[derive(Clone, Debug)]
pub struct TermLookup {
    /// The [text](skald_model::TermProfile::text) of the term.
    pub term: Arc<str>,
    /// A condition as from [`SearchCondition::of_filters`].
    pub condition: LineCondition,
    /// The part of the term that a page lacks if it fails the condition.
    pub lacking: Lacking,
}

impl SearchCondition {
    /// Returns the condition of `log`, or `None` if text filters tell its searches nothing.
    pub fn of(log: &LogExpr) -> Option<Self> {
        let (mut searches, mut bytes) = (Vec::new(), 0);
        for stage in &log.stages {
            if let Stage::Search(search) = stage
                && bytes + search.text.len() <= TEXT_BYTES_MAX
            {
                bytes += search.text.len();
                searches.push(search);
            }
        }
        let condition = Self(Terms::of(searches));
        (condition.has_fields() || condition.on_lines_alone() != LineCondition::Always).then_some(condition)
    }

    /// Returns whether a term tests a field.
    pub fn has_fields(&self) -> bool {
        self.0.list.iter().any(|term| term.has_field())
    }

    /// Returns the hits of a unit without labels and metadata.
    pub fn no_hits(&self) -> SearchHits {
        SearchHits(vec![Hit::Nothing; self.0.list.len()])
    }

    /// Returns the hits of a unit whose labels and metadata may have any names.
    pub fn any_names(&self) -> SearchHits {
        SearchHits(vec![Hit::Name; self.0.list.len()])
    }

    /// Returns whether the values of the label or metadata key `name` can be hits.
    pub fn reads(&self, name: &str) -> bool {
        self.0.list.iter().any(|term| term.reads(name))
    }

    /// Adds the hits in the labels of a stream.
    pub fn add_labels(&self, labels: &Labels, hits: &mut SearchHits) {
        labels.iter().for_each(|(name, value)| self.add_value(name, value.as_bytes(), hits));
    }

    /// Adds the hits in the metadata of `rows`.
    pub fn add_metadata(&self, rows: &Rows, hits: &mut SearchHits) {
        for column in rows.metadata.columns() {
            let mut previous = None;
            for value in (0..rows.len()).filter_map(|row| column.get(row)) {
                // Most values repeat their predecessor.
                if previous.replace(value) != Some(value) {
                    self.add_value(&column.name, value, hits);
                }
            }
        }
        let sparse = rows.metadata.sparse();
        sparse.within(0..rows.len()).iter().for_each(|value| self.add_value(&value.name, sparse.text(value), hits));
    }

    fn add_value(&self, name: &str, value: &[u8], hits: &mut SearchHits) {
        let mut buffers = Buffers::default();
        for (term, hit) in self.0.list.iter().zip(&mut hits.0).filter(|(_, hit)| **hit < Hit::All) {
            let found = term.in_pair(name, value, &mut buffers);
            if found.has(Findings::VALUE) || found.has(Findings::TEXT) {
                *hit = Hit::All;
            }
        }
    }

    /// Adds the `name` of a metadata key whose values the text filters cover.
    pub fn add_name(&self, name: &str, hits: &mut SearchHits) {
        let named = self.0.list.iter().zip(&mut hits.0).filter(|(term, _)| term.is_named(name));
        named.for_each(|(_, hit)| *hit = Hit::Name.max(*hit));
    }

    /// Adds all hits that unknown values of `name` could be.
    pub fn add_unknown(&self, name: &str, hits: &mut SearchHits) {
        let reading = self.0.list.iter().zip(&mut hits.0).filter(|(term, _)| term.reads(name));
        reading.for_each(|(_, hit)| *hit = Hit::All);
    }

    /// Returns the condition that the line of every matching row meets, in a unit with these `hits`. `is_verbatim` is as
    /// for [`crate::LineConditions::given_lines`].
    pub fn of_lines(&self, hits: &SearchHits, is_verbatim: bool) -> LineCondition {
        self.of_tree(&self.0.tree, hits, Spelling::stored(Escapes::known(is_verbatim, false)))
    }

    /// Like [`SearchCondition::of_lines`], for text whose ASCII letters are in lower case, as text filters see it.
    ///
    /// If the hits have only the names of metadata, each of its literals is in the line or within one value of that.
    pub fn of_filters(&self, hits: &SearchHits, escapes: Escapes) -> LineCondition {
        self.of_tree(&self.0.tree, hits, Spelling::filtered(escapes))
    }

    /// Returns the strictest condition on lines: that of a unit without hits.
    pub fn on_lines_alone(&self) -> LineCondition {
        self.of_lines(&self.no_hits(), true)
    }

    /// Returns the lookups for the fields of a unit with these `hits`, whose filters cover its metadata.
    pub fn lookups(&self, hits: &SearchHits, escapes: Escapes) -> Vec<TermLookup> {
        let spelling = Spelling::filtered(escapes);
        let mut lookups = Vec::new();
        let fields = self.0.list.iter().zip(&hits.0).filter(|(term, _)| term.has_field());
        for (term, hit) in fields.take(LOOKED_UP_TERMS_MAX) {
            let mut add = |condition, lacking| lookups.push(TermLookup { term: term.text.clone(), condition, lacking });
            add(term.text_condition(spelling), Lacking::Text);
            // Text in a label counts only if the line lacks the field, whatever its value.
            if *hit < Hit::All {
                add(term.condition(spelling, false), Lacking::All);
            }
        }
        lookups
    }

    fn of_tree(&self, tree: &SearchTree, hits: &SearchHits, spelling: Spelling) -> LineCondition {
        let of = |tree| self.of_tree(tree, hits, spelling);
        match *tree {
            SearchTree::Term(number) if hits.0[number] < Hit::All => {
                self.0.list[number].condition(spelling, hits.0[number] == Hit::Name)
            }
            SearchTree::Term(_) | SearchTree::Not(_) => LineCondition::Always,
            SearchTree::All(ref parts) => LineCondition::all(parts.iter().map(of)),
            SearchTree::Any(ref parts) => LineCondition::any(parts.iter().map(of)),
        }
    }
}
