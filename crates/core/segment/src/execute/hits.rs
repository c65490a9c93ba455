//! The result of a search, in three-valued logic.
//!
//! The columns cannot always tell whether a line has a text. So a row is a sure hit, a sure miss or unknown, as in
//! Kleene's logic: "miss and unknown" is a miss, and "hit and unknown" stays unknown, so that the line must be read.

use super::selection::Selection;
use crate::{
    error::Fault,
    plan::{Hit, Node, Searched},
};

/// A [`Hit`] for each selected row.
pub(super) enum Hits {
    All(Hit),
    Each(Vec<Hit>),
}

impl Hits {
    /// Combines the hits of the literals of a condition. `of_literal` returns the hits of the literal with a number.
    pub(super) fn of_condition(
        searched: &Searched,
        of_literal: &mut dyn FnMut(usize) -> Result<Self, Fault>,
    ) -> Result<Self, Fault> {
        Self::of_node(&searched.root, searched.decides, of_literal)
    }

    fn of_node(
        node: &Node,
        decides: bool,
        of_literal: &mut dyn FnMut(usize) -> Result<Self, Fault>,
    ) -> Result<Self, Fault> {
        match node {
            Node::Literal(number) => of_literal(*number),
            Node::All(parts) => parts.iter().try_fold(Self::All(Hit::Yes), |hits, part| match hits {
                Self::All(Hit::No) => Ok(hits),
                _ => Ok(hits.and(Self::of_node(part, decides, of_literal)?)),
            }),
            Node::Any(parts) => parts.iter().try_fold(Self::All(Hit::No), |hits, part| match hits {
                Self::All(Hit::Yes) => Ok(hits),
                _ if !decides && hits.are_mostly_sure() => Ok(hits.or(Self::All(Hit::Maybe))),
                _ => Ok(hits.or(Self::of_node(part, decides, of_literal)?)),
            }),
            Node::Unknown => Ok(Self::All(Hit::Maybe)),
        }
    }

    #[inline]
    pub(super) fn get(&self, index: usize) -> Hit {
        match self {
            Self::All(hit) => *hit,
            Self::Each(hits) => hits[index],
        }
    }

    /// Returns whether some row has `hit`.
    pub(super) fn has(&self, hit: Hit) -> bool {
        match self {
            Self::All(all) => *all == hit,
            Self::Each(hits) => hits.iter().fold(false, |any, &other| any | (other == hit)),
        }
    }

    /// Returns whether more than half of the rows are sure to meet the condition.
    fn are_mostly_sure(&self) -> bool {
        match self {
            Self::All(hit) => *hit == Hit::Yes,
            Self::Each(hits) => hits.iter().filter(|&&hit| hit == Hit::Yes).count() * 2 > hits.len(),
        }
    }

    /// Deselects the rows that do not meet the condition.
    pub(super) fn narrow(self, selection: &mut Selection) {
        match self {
            Self::All(Hit::No) => *selection = Selection::default(),
            Self::All(_) => {}
            Self::Each(hits) => selection.retain(|index, _| hits[index] != Hit::No),
        }
    }

    pub(super) fn and(self, other: Self) -> Self {
        self.combine(other, Hit::min)
    }

    fn or(self, other: Self) -> Self {
        self.combine(other, Hit::max)
    }

    /// Returns the hits of rows, in the short form if they are all equal.
    pub(super) fn of(hits: Vec<Hit>) -> Self {
        let first = hits.first().copied().unwrap_or(Hit::No);
        if hits.iter().all(|&hit| hit == first) { Self::All(first) } else { Self::Each(hits) }
    }

    fn combine(self, other: Self, pick: impl Fn(Hit, Hit) -> Hit) -> Self {
        match (self, other) {
            (Self::All(left), Self::All(right)) => Self::All(pick(left, right)),
            (Self::All(all), Self::Each(each)) | (Self::Each(each), Self::All(all)) => {
                Self::of(each.into_iter().map(|hit| pick(hit, all)).collect())
            }
            (Self::Each(left), Self::Each(right)) => {
                assert_eq!(left.len(), right.len(), "both are hits of one selection");
                Self::of(left.into_iter().zip(right).map(|(left, right)| pick(left, right)).collect())
            }
        }
    }
}
