//! One word, phrase or `field:value` of a search, or a list of such alternatives.

use std::sync::Arc;

use memchr::{memchr_iter, memmem};
use skald_model::{
    ByteSet, DETECTED_LEVEL, FieldConditions, Findings, LineCondition, TermConditions, TermProfile, UNKNOWN_SERVICE,
    escapes,
};

use super::{
    list::List,
    needle::{Haystack, Needle},
    spelling::{Escapes, Spelling},
};
use crate::{
    field_names,
    label_names::{influences, renamings, stem},
    number::Number,
    stage::{
        line_fields::{access, line_fields},
        unwrap::convert,
    },
    syntax::ast::{CompareOp, Conversion, FieldTest, SearchTerm, SearchText, Unit},
};

/// Storage searches its columns for at most this many texts of a term. A longer list is cheaper in one pass over lines.
const SEARCHED_TEXTS_MAX: usize = 16;

/// The working memory of terms.
#[derive(Clone, Debug, Default)]
pub struct Buffers {
    folded: Vec<u8>,
    /// A text with its escapes resolved once, and twice.
    resolved: [Vec<u8>; escapes::LEVELS_MAX],
}

/// A compiled term. A row passes if any alternative holds.
#[derive(Clone, Debug)]
pub struct Term {
    pub(super) text: Arc<str>,
    /// The words, or the tests of a field as they were typed. Strict tests have none.
    texts: List,
    /// The bytes that follow the backslash in the escapes that can hide a part of `texts`.
    escapes: ByteSet,
    field: Option<Field>,
}

#[derive(Clone, Debug)]
struct Field {
    name: String,
    /// Its names as a label or as metadata.
    labels: Vec<String>,
    /// The words of which the name is made.
    key: Needle,
    /// The texts to find in a value, each with whether it must be all of the value.
    values: List,
    is_exact: Vec<bool>,
    /// True if the empty value passes. For all other tests it is no value.
    takes_empty: bool,
    comparisons: Vec<(CompareOp, Conversion, Number)>,
}

impl Term {
    /// Compiles `alternatives`, which are all words, or all tests of `field`. All of those are [strict](FieldTest::Is), or none.
    pub(super) fn new(field: Option<&str>, alternatives: &[&SearchTerm]) -> Self {
        let (mut texts, mut tests) = (Vec::new(), Vec::new());
        for alternative in alternatives {
            match alternative {
                SearchTerm::Text(text) => texts.push(Needle::new(text)),
                SearchTerm::Field { test: test @ FieldTest::Is(_), .. } => tests.push(test),
                SearchTerm::Field { test, written, .. } => {
                    texts.push(Needle::new(&SearchText::Word(written.clone())));
                    tests.push(test);
                }
                SearchTerm::Not(_) | SearchTerm::All(_) | SearchTerm::Any(_) => unreachable!("no alternative"),
            }
        }
        let written: Vec<String> = alternatives.iter().map(ToString::to_string).collect();
        Self {
            text: written.join(" OR ").into(),
            escapes: texts.iter().map(Needle::escapes).fold(ByteSet::of(b""), ByteSet::or),
            texts: List::new(texts),
            field: field.map(|name| Field::new(name, &tests)),
        }
    }

    /// Returns the names that select its field in a line, which are none for a word.
    pub fn names(&self) -> Vec<String> {
        self.field.as_ref().map_or_else(Vec::new, Field::names)
    }

    pub(super) fn has_field(&self) -> bool {
        self.field.is_some()
    }

    /// Returns whether the empty value of its field passes.
    pub fn takes_empty(&self) -> bool {
        self.field.as_ref().is_some_and(|field| field.takes_empty)
    }

    /// Returns whether it tests the label or metadata with this `name`.
    pub(super) fn is_named(&self, name: &str) -> bool {
        self.field.as_ref().is_some_and(|field| field.is_named(name))
    }

    /// Returns whether the values of the label or metadata `name` matter.
    pub fn reads(&self, name: &str) -> bool {
        !self.texts.needles().is_empty() && has_own_words(name) || self.is_named(name)
    }

    /// Looks at a label or a value of metadata.
    pub fn in_pair(&self, name: &str, value: &[u8], buffers: &mut Buffers) -> Findings {
        let is_field = self.is_named(name) && !value.is_empty();
        let found = if is_field { self.in_value(value, buffers) } else { Findings::NONE };
        // Nobody wrote this placeholder, so a search for "unknown" must not find it.
        let is_searched = has_own_words(name) && value != UNKNOWN_SERVICE.as_bytes();
        // Storage notes only for lines whether their escapes hide plain characters.
        let resolves = || !escapes::may_hide_plain(value);
        if is_searched && self.has_text(value, resolves, buffers) { found | Findings::TEXT } else { found }
    }

    /// Looks at a value of its field.
    pub fn in_value(&self, value: &[u8], buffers: &mut Buffers) -> Findings {
        match &self.field {
            Some(field) if !value.is_empty() || field.takes_empty => {
                findings_of(field.passes(value, &mut buffers.folded))
            }
            _ => Findings::NONE,
        }
    }

    /// Like [`Term::in_value`] for plain decimal numbers that floats hold exactly. Returns `None` if it needs their text.
    pub fn in_numbers(&self, numbers: &[f64]) -> Option<Vec<Findings>> {
        let Field { values, comparisons, .. } = self.field.as_ref()?;
        if !values.needles().is_empty() || comparisons.iter().any(|(_, to, _)| *to != Conversion::Number) {
            return None;
        }
        skald_job::spend(numbers.len() * comparisons.len());
        let passes = |&rounded: &f64| {
            comparisons.iter().any(|(op, _, limit)| op.holds(&Number { rounded, remainder: 0 }, limit))
        };
        Some(numbers.iter().map(passes).map(findings_of).collect())
    }

    /// Looks at the fields of a line.
    pub fn in_fields(&self, line: &[u8], buffers: &mut Buffers) -> Findings {
        let mut found = Findings::NONE;
        let Some(tested) = &self.field else { return found };
        line_fields(line, &mut |field| {
            if !found.has(Findings::VALUE) && tested.is_in_line_as(field.name) {
                found |= self.in_value(field.value, buffers);
            }
        });
        found
    }

    /// Returns whether a row passes, given its line and the findings in its other parts.
    pub fn passes(&self, line: &[u8], mut found: Findings, buffers: &mut Buffers) -> bool {
        if let Some(field) = self.field.as_ref()
            && !found.has(Findings::VALUE)
        {
            if !found.has(Findings::TEXT) && !field.may_be_in(line, &mut buffers.folded) {
                return false;
            }
            found |= self.in_fields(line, buffers);
        }
        found.passes() || found == Findings::NONE && self.has_text(line, || true, buffers)
    }

    /// Searches `text` as it is, and with its escapes resolved if it has any that matter, and it `resolves`.
    fn has_text(&self, text: &[u8], resolves: impl Fn() -> bool, buffers: &mut Buffers) -> bool {
        let Buffers { folded, resolved } = buffers;
        let mut has =
            |text: &[u8]| self.texts.any(&mut Haystack::new(text, folded), |_, needle, text| needle.is_in_a_word(text));
        if has(text) {
            return true;
        }
        let matters = |at: usize, text: &[u8]| text.get(at + 1).is_some_and(|&byte| self.escapes.contains(byte));
        let mut text = text;
        for buffer in resolved {
            if !memchr_iter(b'\\', text).any(|at| matters(at, text)) || !resolves() {
                return false;
            }
            escapes::resolve(text, buffer);
            text = buffer;
            if has(text) {
                return true;
            }
        }
        false
    }

    /// Returns a condition that holds for the line or value in which the text is found.
    pub(super) fn text_condition(&self, spelling: Spelling) -> LineCondition {
        LineCondition::any(self.texts.needles().iter().map(|needle| spelling.of_needle(needle)))
    }

    /// Returns a condition that holds for the line or value by which a row passes. It leaves out the key if that
    /// `may_be_metadata`.
    pub(super) fn condition(&self, spelling: Spelling, may_be_metadata: bool) -> LineCondition {
        match &self.field {
            None => self.text_condition(spelling),
            Some(field) if may_be_metadata => field.value_condition(spelling),
            Some(field) => field.conditions(spelling).anywhere,
        }
    }

    pub fn profile(&self) -> TermProfile {
        TermProfile {
            text: self.text.clone(),
            conditions: self.conditions(Spelling::stored(Escapes::Any)),
            verbatim_conditions: self.conditions(Spelling::stored(Escapes::Verbatim)),
            wanted: None,
        }
    }

    fn conditions(&self, spelling: Spelling) -> TermConditions {
        let needles = self.texts.needles();
        let (mut sure, mut doubtful) = (Vec::new(), Vec::new());
        for needle in needles {
            let literal = if needles.len() <= SEARCHED_TEXTS_MAX { Spelling::sufficient(needle) } else { None };
            doubtful.push(if literal.is_some() { spelling.of_escaped(needle) } else { spelling.of_needle(needle) });
            sure.extend(literal);
        }
        TermConditions {
            has_text: LineCondition::any(sure),
            may_have_text: LineCondition::any(doubtful),
            field: self.field.as_ref().map(|field| field.conditions(spelling)),
        }
    }
}

impl Field {
    fn new(typed: &str, tests: &[&FieldTest]) -> Self {
        let name = field_names::merged(typed);
        let (mut values, mut is_exact, mut comparisons) = (Vec::new(), Vec::new(), Vec::new());
        for test in tests {
            match test {
                FieldTest::Has(text) => values.push(Needle::new(text)),
                FieldTest::Equals(text) | FieldTest::Is(text) => {
                    values.push(Needle::new(&SearchText::Phrase(text.clone())))
                }
                FieldTest::Compare(op, unit, limit) => comparisons.push((*op, conversion_to(*unit), *limit)),
            }
            is_exact.resize(values.len(), matches!(test, FieldTest::Equals(_) | FieldTest::Is(_)));
        }
        let key = Needle::new(&SearchText::Word(name.replace('_', "*")));
        let mut labels = field_names::as_labels(name);
        let is_strict = tests.iter().any(|test| matches!(test, FieldTest::Is(_)));
        labels.extend((name == "level" && !is_strict).then(|| DETECTED_LEVEL.to_owned()));
        let takes_empty = tests.iter().any(|test| matches!(test, FieldTest::Is(text) if text.is_empty()));
        Self { name: name.to_owned(), labels, key, values: List::new(values), is_exact, takes_empty, comparisons }
    }

    /// A row may show a field under a longer name, because a label or metadata has taken its own.
    fn is_named(&self, name: &str) -> bool {
        influences(name).any(|name| self.labels.iter().any(|label| label == name))
    }

    /// Returns whether one of [`Field::names`] [selects](field_names::selects) the field `name` of a line.
    fn is_in_line_as(&self, name: &str) -> bool {
        match self.name.is_ascii() {
            true => self.is_named(&field_names::label(name)),
            false => influences(name).any(|name| name == self.name),
        }
    }

    fn names(&self) -> Vec<String> {
        let own = [
            Some(self.name.as_str()),
            (self.name == "level" && self.is_named(DETECTED_LEVEL)).then_some(DETECTED_LEVEL),
        ];
        own.into_iter().flatten().flat_map(renamings).collect()
    }

    fn passes(&self, value: &[u8], folded: &mut Vec<u8>) -> bool {
        let has = |number: usize, needle: &Needle, value: &mut Haystack<'_>| match self.is_exact[number] {
            true => needle.is_all_of(value),
            false => needle.is_whole_in(value),
        };
        let holds = |(op, conversion, limit): &(CompareOp, Conversion, Number)| {
            str::from_utf8(value).is_ok_and(|text| {
                convert(*conversion, text).is_ok_and(|rounded| op.holds(&Number::new(text, rounded), limit))
            })
        };
        self.values.any(&mut Haystack::new(value, folded), has) || self.comparisons.iter().any(holds)
    }

    /// Returns false if `line` has neither the field nor its name, which is much quicker to see than its fields.
    fn may_be_in(&self, line: &[u8], folded: &mut Vec<u8>) -> bool {
        self.key.has_pieces(&mut Haystack::new(line, folded))
            || self.is_of_access_logs() && memmem::find(line, b"] ").is_some()
            || escapes::has_optional(line)
    }

    fn is_of_access_logs(&self) -> bool {
        access::NAMES.contains(&self.name.as_str())
    }

    /// Returns a condition for text that has a passing value, or one of the tests as it was typed.
    fn value_condition(&self, spelling: Spelling) -> LineCondition {
        // A number has many spellings.
        if !self.comparisons.is_empty() {
            return LineCondition::Always;
        }
        LineCondition::any(self.values.needles().iter().map(|needle| spelling.of_value(needle)))
    }

    fn conditions(&self, spelling: Spelling) -> FieldConditions {
        let key = spelling.of_needle(&self.key);
        let place = match self.is_of_access_logs() {
            true => LineCondition::any([key.clone(), access::condition()]),
            false => key.clone(),
        };
        let value = self.value_condition(spelling);
        FieldConditions { after_key: key.and(value.clone()), anywhere: value.and(place) }
    }
}

fn findings_of(passes: bool) -> Findings {
    if passes { Findings::VALUE } else { Findings::FIELD }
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
