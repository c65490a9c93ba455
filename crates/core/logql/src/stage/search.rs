//! `| search`: plain search in the stored line, the stream labels and the structured metadata.
//!
//! [`SearchExec`] tests rows, [`SearchCondition`] tells which pages may be skipped, and `fields::search` tests columns.
//! All use the same [`Term`] for each word, so they cannot disagree.
//!
//! - `terms`, `term`: a compiled search, and one of its words or fields.
//! - `list`, `needle`, `script`: find texts, in any case and as whole words.
//! - `spelling`: the literals of every line in which a text is found.
//!
//! # Reading path
//!
//! A plain search, from its definition to stored columns.
//!
//! 1. [`mod@crate::stage::line_fields`]: `line_fields()` is the one reader of the fields of a line, for every feature
//!    that needs no parser. `crates/core/logql/src/field_names.rs` has the rules for their names, which keep every
//!    script, unlike those of labels.
//! 2. [`crate::stage::search::term`]: `passes()` defines a match, on a whole line.
//! 3. [`crate::stage::search::condition`]: `of_filters()` gives the literals by which pages are skipped.
//! 4. `crates/core/logql-engine/src/fields/locate.rs`: `locate()` finds the reader's fields in a shape, or says that its lines may hide
//!    some.
//! 5. `crates/core/segment/src/execute/search_tree.rs`: `findings()` looks at labels, then at metadata, and leaves only the
//!    open rows to their lines.
//! 6. `crates/core/segment/src/execute/terms.rs`: `run()` reads the columns of a field, and
//!    restores only the lines that these do not decide.

mod condition;
mod list;
mod needle;
mod script;
mod spelling;
mod term;
mod terms;
#[cfg(test)]
mod tests;

use skald_model::{Findings, Labels};

pub use condition::{SearchCondition, SearchHits, TermLookup};
pub use spelling::Escapes;
pub use term::{Buffers, Term};
pub use terms::Terms;

use super::RowContext;
use crate::syntax::ast::Search;

/// Memory of a compiled search for each byte of its text. Each piece of a word has a searcher, and a list an automaton.
pub(super) const BYTES_PER_TEXT_BYTE: usize = 2 << 10;

/// A compiled search.
#[derive(Clone, Debug)]
pub(crate) struct SearchExec {
    terms: Terms,
    /// The stream of the last row, and the findings of each term in its labels.
    stream: Option<Labels>,
    in_stream: Vec<Findings>,
    buffers: Buffers,
}

impl SearchExec {
    pub(super) fn compile(search: &Search) -> Self {
        Self { terms: Terms::of([search]), stream: None, in_stream: Vec::new(), buffers: Buffers::default() }
    }

    /// Returns whether the row passes. Changes that other stages have made to it do not count.
    pub(super) fn matches(&mut self, row: &mut RowContext<'_>) -> bool {
        if self.stream.as_ref() != Some(row.base.labels) {
            self.enter(row.base.labels);
        }
        self.terms.tree.passes(&mut |number| {
            let (term, mut found) = (&self.terms.list[number], self.in_stream[number]);
            for (name, value) in row.labels.stored_metadata(row.base) {
                found |= term.in_pair(row.names.text(name), value, &mut self.buffers);
            }
            term.passes(row.original, found, &mut self.buffers)
        })
    }

    fn enter(&mut self, stream: &Labels) {
        self.in_stream.clear();
        for term in &self.terms.list {
            let mut found = Findings::NONE;
            stream.iter().for_each(|(name, value)| found |= term.in_pair(name, value.as_bytes(), &mut self.buffers));
            self.in_stream.push(found);
        }
        self.stream = Some(stream.clone());
    }
}
