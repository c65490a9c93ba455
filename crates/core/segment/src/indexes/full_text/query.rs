//! The line filters and the terms of plain search that the index can decide.

use std::sync::Arc;

use skald_model::{LineCondition, LineTest, QueryProfile, TermProfile, Word};

use super::mask::is_within_word;

/// Lists that are looked up together. Each has one bit of a byte.
const LISTS_MAX: usize = u8::BITS as usize;

/// Words of which a line must have one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct WordList {
    pub(super) words: Vec<Word>,
    /// True if they count in a line with its escapes resolved too, as in plain search.
    pub(super) resolves_escapes: bool,
}

/// The number of the list of each filter of one query. It is `None` for filters that the index does not decide.
#[derive(Debug)]
pub(crate) struct ProfileLists {
    pub(crate) profile: Arc<QueryProfile>,
    pub(crate) tests: Vec<Option<usize>>,
    pub(crate) terms: Vec<Option<usize>>,
}

/// The words of some queries that read the same pages.
#[derive(Debug)]
pub struct WordQuery {
    pub(super) lists: Vec<WordList>,
    pub(crate) profiles: Vec<ProfileLists>,
}

impl WordQuery {
    /// Returns `None` if the index decides no filter of the queries with these `profiles`.
    pub fn of<'a>(profiles: impl IntoIterator<Item = &'a Arc<QueryProfile>>) -> Option<Self> {
        let mut query = Self { lists: Vec::new(), profiles: Vec::new() };
        for profile in profiles {
            let tests = profile.line_tests.iter().map(|test| query.add(words_of_test(test)?, false)).collect();
            let terms = profile.search.iter().flat_map(|search| &search.terms);
            let terms = terms.map(|term| query.add(words_of_term(term)?, true)).collect();
            query.profiles.push(ProfileLists { profile: profile.clone(), tests, terms });
        }
        (!query.lists.is_empty()).then_some(query)
    }

    /// Returns the search of columns that a lookup replaces, or `None` if a filter would also have lines restored.
    pub(crate) fn column_search(&self) -> Option<LineCondition> {
        let mut tests = self.profiles.iter().flat_map(|lists| lists.profile.line_tests.iter().zip(&lists.tests));
        let literal =
            |word: &Word| LineCondition::Literal { bytes: word.text.clone(), case_insensitive: word.is_in_any_case };
        let any_word = LineCondition::any(self.lists.iter().flat_map(|list| &list.words).map(literal));
        (tests.all(|(test, list)| test.is_exact || list.is_none()) && any_word != LineCondition::Always)
            .then_some(any_word)
    }

    /// Returns the number of the list of `words`, unless the index lacks one of them or there are too many lists.
    fn add(&mut self, words: Vec<Word>, resolves_escapes: bool) -> Option<usize> {
        let list = WordList { words, resolves_escapes };
        let number = self.lists.iter().position(|known| *known == list).unwrap_or(self.lists.len());
        if number == LISTS_MAX || list.words.is_empty() || !list.words.iter().all(|word| is_within_word(&word.text)) {
            return None;
        }
        self.lists.extend((number == self.lists.len()).then_some(list));
        Some(number)
    }
}

fn words_of_test(test: &LineTest) -> Option<Vec<Word>> {
    if test.is_exact { alternatives(&test.condition) } else { test.words.clone() }
}

fn words_of_term(term: &TermProfile) -> Option<Vec<Word>> {
    let conditions = &term.verbatim_conditions;
    (conditions.field.is_none() && conditions.may_have_text == LineCondition::NEVER).then_some(())?;
    alternatives(&conditions.has_text)
}

/// Returns the literals of a `condition` that holds if a line has any of them.
fn alternatives(condition: &LineCondition) -> Option<Vec<Word>> {
    let word = |part: &LineCondition| match part {
        LineCondition::Literal { bytes, case_insensitive } => {
            Some(Word { text: bytes.clone(), is_in_any_case: *case_insensitive, is_at_start: false, is_at_end: false })
        }
        _ => None,
    };
    match condition {
        LineCondition::Any(parts) => parts.iter().map(word).collect(),
        only => word(only).map(|word| vec![word]),
    }
}
