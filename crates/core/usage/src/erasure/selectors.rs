//! Label values in the selectors of bytes read.

use skald_logql::{MatchOp, Matcher};
use skald_model::{DEMOTED_VALUE, Labels};

use super::LabelValues;
use crate::expiry::matchers;

/// Returns each value that `matcher` spells out, as a stream with that one label.
pub(super) fn named_labels(matcher: &Matcher) -> Vec<Labels> {
    let values = alternatives(matcher).unwrap_or_default();
    values.iter().map(|(_, value)| Labels::from_pairs([(matcher.name(), value.as_str())])).collect()
}

/// Returns `selector` with the `erased` values demoted.
pub(super) fn without(selector: String, erased: &LabelValues) -> String {
    let mut is_changed = false;
    let mut texts = Vec::new();
    for matcher in matchers(&selector) {
        let Some(value) = replacement(&matcher, erased) else {
            texts.push(matcher.to_string());
            continue;
        };
        is_changed = true;
        let replaced = Matcher::new(matcher.name(), matcher.op(), &value);
        texts.extend(replaced.map(|matcher| matcher.to_string()));
    }
    if is_changed { format!("{{{}}}", texts.join(", ")) } else { selector }
}

/// Returns the new value of `matcher`, if it names an `erased` one.
fn replacement(matcher: &Matcher, erased: &LabelValues) -> Option<String> {
    let Some(alternatives) = alternatives(matcher) else {
        let text = matcher.value().replace('\\', "");
        let is_negated = matcher.op() == MatchOp::NotRe;
        let is_named = |value: &str| text.contains(value) && matcher.matches_value(value) != is_negated;
        return erased.of(matcher.name()).any(is_named).then(|| DEMOTED_VALUE.to_owned());
    };
    let kept = alternatives.iter().filter(|(_, value)| !erased.contains(matcher.name(), value));
    let mut kept: Vec<&str> = kept.map(|(text, _)| *text).collect();
    if kept.len() == alternatives.len() {
        return None;
    }
    kept.push(DEMOTED_VALUE);
    Some(kept.join("|"))
}

/// Returns the text and the value of each alternative, unless `matcher` has a regular expression other than a list.
fn alternatives(matcher: &Matcher) -> Option<Vec<(&str, String)>> {
    let text = matcher.value();
    if matches!(matcher.op(), MatchOp::Eq | MatchOp::Ne) {
        return Some(vec![(text, text.to_owned())]);
    }
    let list = text.strip_circumfix('(', ')').unwrap_or(text);
    list.split('|').map(|text| Some((text, literal(text)?))).collect()
}

/// Returns the value that a regular expression spells out. A bare dot counts as a dot, as people mean it in addresses.
fn literal(expression: &str) -> Option<String> {
    let mut value = String::new();
    let mut characters = expression.chars();
    while let Some(character) = characters.next() {
        match character {
            '\\' => value.push(characters.next().filter(char::is_ascii_punctuation)?),
            '*' | '+' | '?' | '(' | ')' | '[' | ']' | '{' | '}' | '^' | '$' => return None,
            _ => value.push(character),
        }
    }
    Some(value)
}
