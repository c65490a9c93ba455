//! The contract between storage that keeps lines as columns and a plain search.
//!
//! A search is a tree of terms, and a term may be found in a row's labels, in its metadata, or in its line. Storage
//! collects the [`Findings`] of these parts, the cheapest first, and leaves a row alone once they settle it.

use std::{
    ops::{BitOr, BitOrAssign},
    sync::Arc,
};

use super::{LineShape, PathUse, PathValue, ShapeUse, WantedPaths};
use crate::LineCondition;

/// The way in which the terms of a search combine.
#[derive(Clone, Debug)]
pub enum SearchTree {
    /// The term with this number.
    Term(usize),
    /// The rows that fail the tree within.
    Not(Box<Self>),
    /// The rows that pass all parts.
    All(Vec<Self>),
    /// The rows that pass any part.
    Any(Vec<Self>),
}

impl SearchTree {
    /// Returns whether a row passes, and asks only for the terms that decide it.
    pub fn passes(&self, term_passes: &mut impl FnMut(usize) -> bool) -> bool {
        match self {
            Self::Term(number) => term_passes(*number),
            Self::Not(tree) => !tree.passes(term_passes),
            Self::All(parts) => parts.iter().all(|part| part.passes(term_passes)),
            Self::Any(parts) => parts.iter().any(|part| part.passes(term_passes)),
        }
    }
}

/// All that one term has found in some parts of a row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Findings(u8);

impl Findings {
    /// Nothing.
    pub const NONE: Self = Self(0);
    /// A value of the term's field.
    pub const FIELD: Self = Self(1);
    /// A value of its field that passes its test.
    pub const VALUE: Self = Self(1 | 2);
    /// Its text. For `name:value` that counts only in a row without the field.
    pub const TEXT: Self = Self(4);

    /// Returns whether all of `other` was found.
    #[inline]
    pub fn has(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    /// Returns whether a row passes the term, if it has no other parts.
    #[inline]
    pub fn passes(self) -> bool {
        self.has(Self::VALUE) | (self == Self::TEXT)
    }

    /// Returns the findings as a number below 8.
    #[inline]
    pub fn to_bits(self) -> u8 {
        self.0
    }

    /// The inverse of [`Findings::to_bits`]. Higher bits are ignored.
    #[inline]
    pub fn from_bits(bits: u8) -> Self {
        Self(bits & 7)
    }
}

impl BitOr for Findings {
    type Output = Self;

    #[inline]
    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl BitOrAssign for Findings {
    #[inline]
    fn bitor_assign(&mut self, other: Self) {
        self.0 |= other.0;
    }
}

/// The facts about a search that are the same in every page.
#[derive(Debug)]
pub struct SearchProfile {
    /// The whole search.
    pub tree: SearchTree,
    /// Its terms, by number.
    pub terms: Vec<TermProfile>,
}

/// The facts about one term.
#[derive(Debug)]
pub struct TermProfile {
    /// The term as a plain search, which identifies it in every query.
    pub text: Arc<str>,
    /// The conditions for any lines.
    pub conditions: TermConditions,
    /// The conditions for lines without escapes that [hide plain characters](crate::escapes::may_hide_plain).
    pub verbatim_conditions: TermConditions,
    /// The paths that may have its field, if it tests one.
    pub wanted: Option<WantedPaths>,
}

/// The conditions by which storage avoids restoring lines for a term.
#[derive(Debug)]
pub struct TermConditions {
    /// A line has the term's text if it meets this. Only ASCII letters may differ in their case.
    pub has_text: LineCondition,
    /// Any other line with the text meets this.
    pub may_have_text: LineCondition,
    /// `None` if the term tests no field.
    pub field: Option<FieldConditions>,
}

/// Conditions that a line meets if it has the text of `name:value`, or a passing value that is [`Hidden`].
#[derive(Debug)]
pub struct FieldConditions {
    /// For [`Hidden::AfterKey`].
    pub after_key: LineCondition,
    /// For [`Hidden::Anywhere`].
    pub anywhere: LineCondition,
}

/// The part of a term that the lines of a page are known to lack.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lacking {
    /// Its text, which its metadata lacks as well. Its field may still pass.
    Text,
    /// All: no line of the page changes whether its row passes.
    All,
}

/// The locations of a term's field in the lines of one shape and page.
#[derive(Clone, Debug)]
pub struct FieldLocations {
    /// The values that the shape shows.
    pub shown: Shown,
    /// True if these give every line the field.
    pub is_in_every_line: bool,
    /// The further values that only a whole line shows.
    pub hidden: Option<Hidden>,
}

/// The values of a field that a shape shows.
#[derive(Clone, Debug)]
pub enum Shown {
    /// It shows none.
    Nothing,
    /// The only one is the value of this slot: see [`Searcher::in_value`].
    Slot(usize),
    /// The values are in an excerpt, whose slots are compared: see [`Searcher::in_excerpt`].
    Excerpt(Arc<ShapeUse>),
}

/// The locations at which a line may have values that its shape does not show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hidden {
    /// After the field's key.
    AfterKey,
    /// Also without it, as in an access log.
    Anywhere,
}

/// The terms of a search, by their numbers in its [`SearchProfile`].
pub trait Searcher {
    /// Returns whether the values of the label or metadata `name` matter to a term.
    fn reads(&self, term: usize, name: &str) -> bool;

    /// Looks at a label or a value of metadata.
    fn in_pair(&mut self, term: usize, name: &str, value: &[u8]) -> Findings;

    /// Returns the use of a value at one of a term's [wanted](TermProfile::wanted) paths. A value that is read is one slot.
    fn path_use(&mut self, term: usize, value: &PathValue<'_>) -> PathUse;

    /// Returns the locations of a term's field. `None` stands for the lines that have no shape.
    fn locations(&mut self, term: usize, shape: Option<&dyn LineShape>) -> FieldLocations;

    /// Looks at the stored value of a [`Shown::Slot`], or of a path.
    fn in_value(&mut self, term: usize, value: &[u8]) -> Findings;

    /// Like [`Searcher::in_value`], for plain decimal numbers; `None`: the term needs their text.
    fn in_numbers(&self, term: usize, values: &[f64]) -> Option<Vec<Findings>>;

    /// Looks at the line of a [`Shown::Excerpt`].
    fn in_excerpt(&mut self, term: usize, excerpt: &[u8]) -> Findings;

    /// Returns whether a row passes a term, given its whole line and the findings so far.
    fn passes(&mut self, term: usize, line: &[u8], found: Findings) -> bool;
}
