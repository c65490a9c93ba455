//! One word, phrase or `field:value` of a search.

use memchr::memmem;
use skald_model::{DETECTED_LEVEL, LineCondition, UNKNOWN_SERVICE};

use super::needle::{Haystack, Needle, Piece};
use crate::{
    label_names::stem,
    number::Number,
    stage::{line_fields::line_fields, unwrap::convert},
    syntax::ast::{CompareOp, Conversion, FieldTest, SearchText, Unit},
};

/// The start of an escape that may hide a plain character.
const ESCAPE: &[u8] = br"\u00";

/// A compiled word, phrase or `field:value`.
#[derive(Clone, Debug)]
pub(super) struct Leaf {
    /// The ways to write its text.
    spellings: Vec<Needle>,
    field: Option<Field>,
}

#[derive(Clone, Debug)]
struct Field {
    name: String,
    test: ValueTest,
    /// Text of every line that passes, unless an escape hides it.
    required: Needle,
}

#[derive(Clone, Debug)]
enum ValueTest {
    Has(Needle),
    Equals(String),
    Compare(CompareOp, Conversion, Number),
}

/// The findings of a leaf in the parts of a record that it has seen.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Seen {
    has_field: bool,
    has_value: bool,
    has_text: bool,
}

impl Seen {
    /// Returns whether a record passes, if it has no other parts.
    fn passes(self) -> bool {
        self.has_value || (self.has_text && !self.has_field)
    }

    /// Returns whether a record that has some of these parts may pass, whatever its line is.
    pub(super) fn may_pass(self) -> bool {
        self.has_value || self.has_text
    }
}

impl Leaf {
    pub(super) fn of_text(text: &SearchText) -> Self {
        Self { spellings: Needle::spellings(text), field: None }
    }

    pub(super) fn of_field(name: &str, test: &FieldTest, written: &str) -> Self {
        let (test, required) = match test {
            FieldTest::Has(text @ (SearchText::Word(value) | SearchText::Phrase(value))) => {
                (ValueTest::Has(Needle::new(text)), value.as_str())
            }
            FieldTest::Equals(value) => (ValueTest::Equals(value.clone()), value.as_str()),
            // A number has many spellings.
            FieldTest::Compare(op, unit, limit) => (ValueTest::Compare(*op, conversion_to(*unit), *limit), ""),
        };
        let field = Field { name: stem(name).to_owned(), test, required: Needle::plain_parts(required) };
        Self { field: Some(field), ..Self::of_text(&SearchText::Word(written.to_owned())) }
    }

    /// Returns whether the values of the label or metadata `name` matter.
    pub(super) fn reads(&self, name: &str) -> bool {
        has_own_words(name) || self.field.as_ref().is_some_and(|field| field.is_named(name))
    }

    /// Returns the pieces of all its spellings, or `None` if it tests a field.
    pub(super) fn pieces(&self) -> Option<Vec<Piece>> {
        self.field.is_none().then(|| self.spellings.iter().flat_map(Needle::pieces).collect())
    }

    /// Looks at a label or a value of metadata.
    pub(super) fn see_pair(&self, name: &str, value: &[u8], buffer: &mut Vec<u8>, seen: &mut Seen) {
        let value = &mut Haystack::new(value, buffer);
        if let Some(field) = &self.field {
            field.see(name, value, seen);
        }
        // Nobody wrote this placeholder, so a search for "unknown" must not find it.
        if !seen.has_text && has_own_words(name) && value.bytes != UNKNOWN_SERVICE.as_bytes() {
            seen.has_text = self.has_text(value);
        }
    }

    /// Returns whether a record passes, given its line and the findings in its other parts.
    pub(super) fn passes(&self, line: &mut Haystack<'_>, buffer: &mut Vec<u8>, mut seen: Seen) -> bool {
        let Some(field) = &self.field else { return seen.has_text || self.has_text(line) };
        if seen.has_value {
            return true;
        }
        if !seen.has_text && !field.required.is_in(line) && memmem::find(line.bytes, ESCAPE).is_none() {
            return false;
        }
        line_fields(line.bytes, &mut |name, value| field.see(name, &mut Haystack::new(value, buffer), &mut seen));
        seen.has_text = seen.has_text || (!seen.has_field && self.has_text(line));
        seen.passes()
    }

    /// Returns a condition that holds for the line or value by which a record passes. `is_verbatim` promises that no
    /// escapes hide plain characters.
    pub(super) fn condition(&self, is_verbatim: bool) -> LineCondition {
        match &self.field {
            None => LineCondition::any(self.spellings.iter().map(Needle::condition)),
            Some(field) if is_verbatim => field.required.condition(),
            Some(field) => LineCondition::any([field.required.condition(), LineCondition::literal(ESCAPE)]),
        }
    }

    fn has_text(&self, text: &mut Haystack<'_>) -> bool {
        self.spellings.iter().any(|spelling| spelling.is_in_a_word(text))
    }
}

impl Field {
    fn is_named(&self, name: &str) -> bool {
        let name = stem(name);
        name == self.name || (name == DETECTED_LEVEL && self.name == "level")
    }

    fn see(&self, name: &str, value: &mut Haystack<'_>, seen: &mut Seen) {
        if seen.has_value || value.bytes.is_empty() || !self.is_named(name) {
            return;
        }
        seen.has_field = true;
        seen.has_value = match &self.test {
            ValueTest::Has(needle) => needle.is_whole_in(value),
            ValueTest::Equals(text) => value.bytes == text.as_bytes(),
            ValueTest::Compare(op, conversion, limit) => str::from_utf8(value.bytes).is_ok_and(|text| {
                convert(*conversion, text).is_ok_and(|rounded| op.holds(&Number::new(text, rounded), limit))
            }),
        };
    }
}

fn conversion_to(unit: Unit) -> Conversion {
    match unit {
        Unit::Number => Conversion::Number,
        Unit::Duration => Conversion::Duration,
        Unit::Bytes => Conversion::Bytes,
    }
}

/// Returns false for the labels and metadata that Skald adds by itself. Nearly every row has a detected level, so
/// searching it for words would keep pages from being skipped by their text filters.
fn has_own_words(name: &str) -> bool {
    !name.starts_with("__") && stem(name) != DETECTED_LEVEL
}
