//! Plain search over one stored row, with regular expressions.

use regex::Captures;
use skald_logql::syntax::ast::{FieldTest, SearchTerm, SearchText, Unit};
use skald_model::escapes::may_hide_plain;

use super::{Row, fields, json, quantity, regex};

pub(super) fn passes(term: &SearchTerm, row: &Row) -> bool {
    match term {
        SearchTerm::Text(text) => has_text(text, row),
        SearchTerm::Field { name, test, written } => {
            let plain = |name: &str| name.trim_end_matches("_extracted").to_owned();
            let is_strict = matches!(test, FieldTest::Is(_));
            let is_level = name == "level" && !is_strict;
            let is_named = |key: &str| plain(key) == plain(name) || (is_level && key == "detected_level");
            let labels = fields::label_names(&plain(name));
            let pairs = row.stream.clone().into_iter().chain(row.metadata.clone());
            let pairs = pairs.filter(|(key, _)| is_named(key) || labels.contains(&plain(key)));
            let in_line =
                fields::of_line(&row.line).into_iter().filter(|(key, _)| is_named(&fields::seen_by(name, key)));
            let has_value = |(_, value): &(String, String)| !value.is_empty();
            let fields: Vec<_> =
                pairs.filter(has_value).chain(in_line.filter(|it| is_strict || has_value(it))).collect();
            match fields.is_empty() && !is_strict {
                true => has_text(&SearchText::Word(written.clone()), row),
                false => fields.iter().any(|(_, value)| holds(test, value)),
            }
        }
        SearchTerm::Not(term) => !passes(term, row),
        SearchTerm::All(terms) => terms.iter().all(|term| passes(term, row)),
        SearchTerm::Any(terms) => terms.iter().any(|term| passes(term, row)),
    }
}

fn has_text(text: &SearchText, row: &Row) -> bool {
    let mut pairs = row.stream.iter().chain(&row.metadata).filter(|(name, _)| *name != "detected_level");
    let (SearchText::Word(typed) | SearchText::Phrase(typed)) = text;
    let wanted = regex(&pattern(text, typed, r"\S*"));
    let has = |place: &str| {
        let once = resolved(place);
        [place, &once, &resolved(&once)].iter().any(|place| wanted.is_match(place))
    };
    let in_pair = |value: &str| if may_hide_plain(value.as_bytes()) { wanted.is_match(value) } else { has(value) };
    has(&row.line) || pairs.any(|(_, value)| in_pair(value))
}

/// Resolves the valid escapes of `text`.
fn resolved(text: &str) -> String {
    let resolve = |found: &Captures<'_>| json::unescape(&found[0]).unwrap_or_else(|| found[0].to_owned());
    regex(r#"\\(?:u[0-9a-fA-F]{4}|["\\/'nrt])"#).replace_all(text, resolve).into_owned()
}

fn pattern(kind: &SearchText, text: &str, wildcard: &str) -> String {
    match kind {
        SearchText::Word(_) => {
            // Unlike a regular expression, a search does not take the long s or the Kelvin sign for ASCII letters.
            let any_case = |c: char| match c {
                '*' => wildcard.to_owned(),
                '\u{17f}' | '\u{212a}' => c.to_string(),
                _ => format!("(?i{}:{})", if c.is_ascii() { "-u" } else { "" }, regex::escape(&c.to_string())),
            };
            text.chars().map(any_case).collect()
        }
        SearchText::Phrase(_) => regex::escape(text),
    }
}

fn holds(test: &FieldTest, value: &str) -> bool {
    match test {
        FieldTest::Equals(text) | FieldTest::Is(text) => value == text,
        FieldTest::Compare(op, unit, limit) => {
            let number = match unit {
                Unit::Number => quantity::number(value),
                Unit::Duration => quantity::duration(value).map(|ns| ns / 1e9),
                Unit::Bytes => quantity::bytes(value),
            };
            number.is_some_and(|number| op.holds(&number, &limit.rounded))
        }
        FieldTest::Has(text @ (SearchText::Word(typed) | SearchText::Phrase(typed))) => {
            let whole = regex(&format!("^{}$", pattern(text, typed, "(?s:.*)")));
            let is_cut = |at: &usize| {
                let marked = format!("{}|{}", value[..*at].replace('|', " "), value[*at..].replace('|', " "));
                !regex(r"[\w--\p{Han}]\|[\w--\p{Han}]|[0-9]\|\.[0-9]|[0-9]\.\|[0-9]").is_match(&marked)
            };
            let cuts: Vec<usize> = (0..=value.len()).filter(|at| value.is_char_boundary(*at)).filter(is_cut).collect();
            cuts.iter().any(|from| cuts.iter().any(|to| from <= to && whole.is_match(&value[*from..*to])))
        }
    }
}
