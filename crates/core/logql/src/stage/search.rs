//! `| search`: plain search in the stored line, the stream labels and the structured metadata.
//!
//! [`SearchExec`] tests rows, and [`SearchCondition`] tells storage what it may skip. Both use the same `leaf` for each
//! word, so they cannot disagree.

mod condition;
mod leaf;
mod needle;
mod node;
#[cfg(test)]
mod tests;

use skald_model::Labels;

pub use condition::{SearchCondition, SearchHits};
pub(crate) use needle::Piece;

use super::RowContext;
use crate::syntax::ast::Search;
use leaf::{Leaf, Seen};
use needle::Haystack;
use node::Node;

/// Memory of a compiled search for each byte of its text. Each piece of a word has a searcher for each spelling.
pub(super) const BYTES_PER_TEXT_BYTE: usize = 2 << 10;

/// Returns the texts whose occurrences in a line decide `search`, or `None` if it parses the line for a field.
pub(crate) fn pieces_of(search: &Search) -> Option<Vec<Piece>> {
    let mut leaves = Vec::new();
    Node::compile(&search.term, &mut leaves);
    let of_leaves: Vec<Vec<Piece>> = leaves.iter().map(Leaf::pieces).collect::<Option<_>>()?;
    Some(of_leaves.into_iter().flatten().collect())
}

/// A compiled search.
#[derive(Clone, Debug)]
pub(crate) struct SearchExec {
    root: Node,
    leaves: Vec<Leaf>,
    /// The stream of the last row, and the findings of each leaf in its labels.
    stream: Option<Labels>,
    in_stream: Vec<Seen>,
    /// Buffer for values in lower case.
    folded: Vec<u8>,
}

impl SearchExec {
    pub(super) fn compile(search: &Search) -> Self {
        let mut leaves = Vec::new();
        let root = Node::compile(&search.term, &mut leaves);
        Self { root, leaves, stream: None, in_stream: Vec::new(), folded: Vec::new() }
    }

    /// Returns whether the row passes. Changes that other stages have made to it do not count.
    pub(super) fn matches(&mut self, row: &mut RowContext<'_>) -> bool {
        if self.stream.as_ref() != Some(row.view.labels) {
            self.enter(row.view.labels);
        }
        let mut line = Haystack::new(row.original, row.scratch);
        self.root.passes(&mut |number| {
            let (leaf, mut seen) = (&self.leaves[number], self.in_stream[number]);
            for (name, value) in row.labels.stored_metadata(row.view) {
                leaf.see_pair(row.names.text(name), value, &mut self.folded, &mut seen);
            }
            leaf.passes(&mut line, &mut self.folded, seen)
        })
    }

    fn enter(&mut self, stream: &Labels) {
        self.in_stream.clear();
        for leaf in &self.leaves {
            let mut seen = Seen::default();
            stream.iter().for_each(|(name, value)| leaf.see_pair(name, value.as_bytes(), &mut self.folded, &mut seen));
            self.in_stream.push(seen);
        }
        self.stream = Some(stream.clone());
    }
}
