//! The condition that the searches of a query put on lines, given what labels and metadata contain.

use skald_model::{Labels, LineCondition, Rows};

use super::{
    leaf::{Leaf, Seen},
    node::Node,
};
use crate::syntax::ast::{LogExpr, Stage};

/// Limit on the text of the searches that storage tests. Leaving out further ones only weakens the condition.
const TEXT_BYTES_MAX: usize = 4 << 10;

/// The `search` stages of a query, for pruning. A word need not be in a line if a label or metadata has it, so storage
/// first collects the [`SearchHits`] of a unit, such as a page.
#[derive(Clone, Debug)]
pub struct SearchCondition {
    root: Node,
    leaves: Vec<Leaf>,
}

/// The words of a [`SearchCondition`] that the labels or the metadata of a storage unit may have.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SearchHits(Vec<bool>);

impl SearchCondition {
    /// Returns the condition of `log`, or `None` if its searches can exclude no line.
    pub fn of(log: &LogExpr) -> Option<Self> {
        let (mut nodes, mut leaves, mut bytes) = (Vec::new(), Vec::new(), 0);
        for stage in &log.stages {
            if let Stage::Search(search) = stage
                && bytes + search.text.len() <= TEXT_BYTES_MAX
            {
                bytes += search.text.len();
                nodes.push(Node::compile(&search.term, &mut leaves));
            }
        }
        let condition = Self { root: Node::All(nodes), leaves };
        (condition.on_lines_alone() != LineCondition::Always).then_some(condition)
    }

    /// Returns the hits of a unit without labels and metadata.
    pub fn no_hits(&self) -> SearchHits {
        SearchHits(vec![false; self.leaves.len()])
    }

    /// Returns whether the values of the label or metadata key `name` can be hits.
    pub fn reads(&self, name: &str) -> bool {
        self.leaves.iter().any(|leaf| leaf.reads(name))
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

    /// Adds the hits in one value of a label or of metadata.
    pub fn add_value(&self, name: &str, value: &[u8], hits: &mut SearchHits) {
        let mut buffer = Vec::new();
        for (leaf, is_hit) in self.leaves.iter().zip(&mut hits.0).filter(|(_, is_hit)| !**is_hit) {
            let mut seen = Seen::default();
            leaf.see_pair(name, value, &mut buffer, &mut seen);
            *is_hit = seen.may_pass();
        }
    }

    /// Adds all hits that unknown values of `name` could be.
    pub fn add_unknown(&self, name: &str, hits: &mut SearchHits) {
        self.leaves.iter().zip(&mut hits.0).for_each(|(leaf, is_hit)| *is_hit |= leaf.reads(name));
    }

    /// Returns the condition that the line of every matching row meets, in a unit with these `hits`. `is_verbatim` is as
    /// for [`crate::LineConditions::given_lines`].
    ///
    /// If the hits in metadata were left out, each of its literals is in the line or within one value of the metadata.
    pub fn given(&self, hits: &SearchHits, is_verbatim: bool) -> LineCondition {
        self.of_node(&self.root, hits, is_verbatim)
    }

    /// Returns the strictest condition: that of a unit without hits and escapes.
    pub fn on_lines_alone(&self) -> LineCondition {
        self.given(&self.no_hits(), true)
    }

    fn of_node(&self, node: &Node, hits: &SearchHits, is_verbatim: bool) -> LineCondition {
        let of = |node| self.of_node(node, hits, is_verbatim);
        match node {
            Node::Leaf(number) if !hits.0[*number] => self.leaves[*number].condition(is_verbatim),
            Node::Leaf(_) | Node::Not(_) => LineCondition::Always,
            Node::All(nodes) => LineCondition::all(nodes.iter().map(of)),
            Node::Any(nodes) => LineCondition::any(nodes.iter().map(of)),
        }
    }
}
