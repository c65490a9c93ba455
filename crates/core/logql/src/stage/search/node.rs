//! The tree of a compiled search.

use super::leaf::Leaf;
use crate::syntax::ast::SearchTerm;

/// The tree of a search. Leaves are kept in a list beside it.
#[derive(Clone, Debug)]
pub(super) enum Node {
    Leaf(usize),
    Not(Box<Node>),
    All(Vec<Node>),
    Any(Vec<Node>),
}

impl Node {
    pub(super) fn compile(term: &SearchTerm, leaves: &mut Vec<Leaf>) -> Self {
        let mut each = |terms: &[SearchTerm]| terms.iter().map(|term| Self::compile(term, leaves)).collect();
        let leaf = match term {
            SearchTerm::All(terms) => return Self::All(each(terms)),
            SearchTerm::Any(terms) => return Self::Any(each(terms)),
            SearchTerm::Not(term) => return Self::Not(Box::new(Self::compile(term, leaves))),
            SearchTerm::Text(text) => Leaf::of_text(text),
            SearchTerm::Field { name, test, written } => Leaf::of_field(name, test, written),
        };
        leaves.push(leaf);
        Self::Leaf(leaves.len() - 1)
    }

    pub(super) fn passes(&self, leaf_passes: &mut impl FnMut(usize) -> bool) -> bool {
        match self {
            Self::Leaf(number) => leaf_passes(*number),
            Self::Not(node) => !node.passes(leaf_passes),
            Self::All(nodes) => nodes.iter().all(|node| node.passes(leaf_passes)),
            Self::Any(nodes) => nodes.iter().any(|node| node.passes(leaf_passes)),
        }
    }
}
