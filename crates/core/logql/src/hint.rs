//! Hints: how a query or a plain search was read, and what its author probably meant. They come from the text alone.
//!
//! A syntax error keeps Loki's message, and gains a hint from `fixes` or `wording`. Valid text gets a warning.

mod fixes;
mod wording;

use skald_model::SERVICE_NAME_LABEL;

use crate::{
    ParseError, PlainSearch, parse_allow_empty,
    plain::split_selector,
    syntax::{Misreading, search_texts},
};
use fixes::{applied, fixes};

/// Stands between Loki's message and the hint.
pub const HINT_SEPARATOR: &str = "; hint: ";

/// Longer queries get no fix, and at most this many fixes are tried one by one.
const QUERY_BYTES_MAX: usize = 4 << 10;
const ATTEMPTS_MAX: usize = 8;

/// Most fixes that a message names, and most searches of a query that are examined.
const NAMED_MAX: usize = 3;
const SEARCHES_MAX: usize = 4;

/// The advice for a text.
#[derive(Debug, PartialEq, Eq)]
pub struct Hint {
    /// The problem, and what to write.
    pub message: String,
    /// The LogQL that was probably meant.
    pub query: Option<String>,
    /// The plain search that stands for that query, without its selector.
    pub search: Option<String>,
}

impl ParseError {
    /// Appends a hint for `query` to the message. It parses several times, so it is only for errors that a user sees.
    #[must_use]
    pub fn with_hint(mut self, query: &str) -> Self {
        let advice = Hint::of_invalid(query, SERVICE_NAME_LABEL).map(|hint| hint.message);
        if let Some(advice) = advice.or_else(|| wording::plainly(&self, query)) {
            self.message.extend([HINT_SEPARATOR, &advice]);
        }
        self
    }
}

impl Hint {
    /// Returns the warnings for a valid query.
    pub fn warnings(query: &str) -> Vec<String> {
        let searches = if query.contains("search") { search_texts(query) } else { Vec::new() };
        let misread = searches.iter().take(SEARCHES_MAX).filter_map(|text| Misreading::of(text));
        let mut warnings: Vec<_> = misread.map(|it| it.warning).collect();
        warnings.dedup();
        warnings.extend(Self::comment_warning(query));
        warnings
    }

    /// Returns the hint for a plain search, whose streams are those with `label` unless it has a selector.
    pub fn of_search(plain: PlainSearch<'_>, label: &str) -> Option<Self> {
        Self::of_stages(plain, label).or_else(|| {
            let Misreading { warning, corrected } = Misreading::of(plain.words)?;
            let query = corrected.as_deref().map(|words| PlainSearch { words, ..plain }.to_logql(label));
            Some(Self { message: warning, query, search: corrected })
        })
    }

    /// Returns the likely fix of LogQL that does not parse. `label` is as for [`Hint::of_search`].
    pub fn of_invalid(query: &str, label: &str) -> Option<Self> {
        if query.len() > QUERY_BYTES_MAX || parse_allow_empty(query).is_ok() {
            return None;
        }
        let fixes = fixes(query);
        let mut attempts = fixes.chunks(1).take(ATTEMPTS_MAX).chain([&fixes[..]]);
        let Some(fixes) = attempts.find(|fixes| parse_allow_empty(&applied(query, fixes)).is_ok()) else {
            return Self::of_text(query.trim(), label);
        };
        let advice: Vec<_> = fixes.iter().take(NAMED_MAX).map(|fix| fix.advice.as_str()).collect();
        Some(Self { message: advice.join("; "), query: Some(applied(query, fixes)), search: None })
    }

    /// Offers a search for text that only begins like LogQL: `{user_id}`, or `{app="shop"} [error]`.
    fn of_text(text: &str, label: &str) -> Option<Self> {
        let quoted;
        let (reason, plain) = match split_selector(text) {
            Some((selector, words)) => {
                let is_word = words.trim_start_matches(['[', '!']).starts_with(char::is_alphabetic);
                let reason = is_word.then_some("only stages can follow a selector")?;
                (reason, PlainSearch { selector: Some(selector), words })
            }
            None if text.starts_with('{') && text.contains('}') && !text.contains(['=', '~', '"', '\\']) => {
                quoted = format!("\"{text}\"");
                (r#"braces hold a selector, such as {app="shop"}"#, PlainSearch { selector: None, words: &quoted })
            }
            None => return None,
        };
        let query = plain.to_logql(label);
        let search = plain.selector.is_none().then(|| plain.words.to_owned());
        Some(Self { message: format!("{reason}. To search for the text, write {query}"), query: Some(query), search })
    }

    /// Finds the stages in a plain search such as `timeout | json`.
    fn of_stages(plain: PlainSearch<'_>, label: &str) -> Option<Self> {
        let (at, _) = plain.words.match_indices('|').find(|(at, _)| *at == 0 || plain.words[..*at].ends_with(' '))?;
        let (words, stages) = (plain.words[..at].trim_end(), &plain.words[at..]);
        if stages.starts_with("||") {
            return None;
        }
        let words = if words.is_empty() { "*" } else { words };
        let mut query = format!("{} {stages}", PlainSearch { words, ..plain }.to_logql(label));
        if parse_allow_empty(&query).is_err() {
            // `a | drops` is no misspelt stage, but a piece of a line.
            let may_have_mistakes = at == 0 || stages.contains("grep ");
            query = if may_have_mistakes { Self::of_invalid(&query, label)?.query? } else { return None };
        }
        let message = format!("`{stages}` was searched as text. Stages need LogQL: {query}");
        Some(Self { message, query: Some(query), search: None })
    }

    /// Finds the words that are taken for a comment, as in `{app="shop"} #590`. A space or an operator marks a real comment.
    fn comment_warning(query: &str) -> Option<String> {
        if query.len() > QUERY_BYTES_MAX || !query.contains(['#', '/']) {
            return None;
        }
        let (selector, words) = split_selector(query.trim())?;
        let text = ["#", "//", "/*"].iter().find_map(|mark| words.strip_prefix(mark))?;
        let is_word = text.starts_with(|c: char| !c.is_whitespace() && !"|!#".contains(c));
        if !is_word || query.trim().contains('\n') || words.contains("*/") {
            return None;
        }
        let query = PlainSearch { selector: Some(selector), words }.to_logql("");
        Some(format!("`{words}` is a comment in LogQL, and was ignored. To search for it, write {query}"))
    }
}

#[cfg(test)]
mod tests;
