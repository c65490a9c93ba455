//! `| search "…"`: plain search over the whole record.

use super::label_filter::CompareOp;
use crate::number::Number;

/// A plain search. It tests the record as it was stored, so its place in a pipeline does not matter.
#[derive(Clone, Debug, PartialEq)]
pub struct Search {
    /// The search as it was typed.
    pub text: String,
    /// Its meaning.
    pub term: SearchTerm,
}

/// A condition on a record.
#[derive(Clone, Debug, PartialEq)]
pub enum SearchTerm {
    /// Text in the line, or in a value of the labels or the metadata.
    Text(SearchText),
    /// `name:value`
    Field {
        /// The name of a label, of metadata or of a field in the line, as a [field name](crate::field_names).
        name: String,
        /// The test of its values.
        test: FieldTest,
        /// The term as it was typed. In a record without the field, it is a word, unless its test is [`FieldTest::Is`].
        written: String,
    },
    /// `-term`
    Not(Box<SearchTerm>),
    /// Terms side by side. Every record passes an empty list.
    All(Vec<SearchTerm>),
    /// `a OR b`
    Any(Vec<SearchTerm>),
}

/// Text to search for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SearchText {
    /// Text in any case, in which `*` is a wildcard.
    Word(String),
    /// Quoted text, exactly as it is.
    Phrase(String),
}

/// A test of a field's value.
#[derive(Clone, Debug, PartialEq)]
pub enum FieldTest {
    /// `name:text`: the value has the text as whole words.
    Has(SearchText),
    /// `name:=text`: the value is exactly this.
    Equals(String),
    /// `name:="text"`: likewise, but nothing else passes, neither the term as a word nor the detected level. The text may
    /// be empty.
    Is(String),
    /// `name:>500`: the value converts to a number that compares so with the limit.
    Compare(CompareOp, Unit, Number),
}

/// The unit of the limit in a comparison. Values are converted to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    /// `500`
    Number,
    /// `1.5s`, in seconds.
    Duration,
    /// `10KB`, in bytes.
    Bytes,
}

impl SearchTerm {
    /// Returns whether it has a [`FieldTest::Is`].
    pub(crate) fn has_strict_test(&self) -> bool {
        match self {
            Self::Text(_) => false,
            Self::Field { test, .. } => matches!(test, FieldTest::Is(_)),
            Self::Not(term) => term.has_strict_test(),
            Self::All(terms) | Self::Any(terms) => terms.iter().any(Self::has_strict_test),
        }
    }
}

impl Search {
    /// Returns the terms that a record must all pass.
    pub fn conditions(&self) -> &[SearchTerm] {
        match &self.term {
            SearchTerm::All(terms) => terms,
            term => std::slice::from_ref(term),
        }
    }
}
