//! Generates plain searches from the words and fields of the example.

use skald_logql::syntax::ast::Search;

use super::{
    Choices,
    example::{Example, piece, word},
};
use crate::{
    raw_bytes::as_read,
    reference::{Row, fields, quantity},
};

const TEXTS: &[&str] = &[
    "info", "ERROR", "a", "10", "0.5", "1kb", "É☃", "müller", "\"INFO\"", "\"x y\"", "a\"b", "i*o", "1*5", "*", "*.5*",
    "true",
];
const COMPARISONS: &[&str] = &[">3", "<=0.5", ">=5ms", ">1KB", "=10", "=\"\"", "=\"x y\"", "(info OR -10)"];
const FIELDS: &[&str] = &[
    "n", "level", "size", "msg", "app", "o.n", "a.b", "_1st", "n_n", "status", "log", "none", "*", "결과", "o.지역",
    "gr__e", "__",
];

pub(super) fn search(choices: &mut Choices<'_>, example: &Example) -> Search {
    choices.note("search");
    Search::parse(&term(choices, [&example.wanted.row, &example.other.row], 2)).unwrap()
}

/// Generates a term that `row` mostly passes, nested up to `depth`.
fn term(choices: &mut Choices<'_>, [row, other]: [&Row; 2], depth: usize) -> String {
    let pairs = || row.stream.clone().into_iter().chain(row.metadata.clone());
    match choices.below(if depth > 0 { 16 } else { 12 }) {
        0..5 => text(choices, &row.line),
        5 => {
            let value = choices.any(&Vec::from_iter(pairs())).map(|(_, value)| value.clone());
            text(choices, &value.unwrap_or_default())
        }
        6..10 => {
            let fields: Vec<_> = fields::of_line(&row.line).into_iter().chain(pairs()).collect();
            choices.any(&fields).map(|(name, value)| format!("{name}:{}", test(choices, value))).unwrap_or_default()
        }
        10 => format!("{}:{}", choices.pick(FIELDS), text(choices, &row.line)),
        11 => format!("{}:{}", choices.pick(FIELDS), choices.pick(COMPARISONS)),
        12 | 13 => format!("-({})", term(choices, [other, row], depth - 1)),
        14 => format!("{} {}", term(choices, [row, other], depth - 1), term(choices, [row, other], depth - 1)),
        _ => format!("({} OR {})", term(choices, [row, other], depth - 1), term(choices, [other, row], depth - 1)),
    }
}

/// Generates a word or a phrase that `within` mostly has.
fn text(choices: &mut Choices<'_>, within: &str) -> String {
    match choices.below(8) {
        0..3 => word(choices, within).to_lowercase(),
        3 => word(choices, within).to_ascii_uppercase(),
        4 => word(choices, within).chars().take(1 + choices.below(8)).chain(['*']).collect(),
        5 | 6 => phrase(&piece(choices, within)),
        _ => choices.pick(TEXTS).to_owned(),
    }
}

/// Generates the part after `field:`.
fn test(choices: &mut Choices<'_>, value: &str) -> String {
    let is_quantity = value.len() < 15 && quantity::number(value).or(quantity::duration(value)).is_some();
    match choices.below(6) {
        0..3 if is_quantity => format!("{}{value}", choices.pick(&[">=", "<=", "=", ">"])),
        _ if value.is_empty() => "=\"\"".to_owned(),
        2 | 3 if value.len() < 200 => format!("={}", phrase(&as_read(value))),
        4 => format!("({} OR {})", text(choices, value), choices.pick(TEXTS)),
        _ => text(choices, value),
    }
}

fn phrase(text: &str) -> String {
    // A search does not say whether U+FFFD finds invalid bytes.
    let text = text.split('\u{fffd}').find(|part| !part.is_empty()).unwrap_or("a");
    format!("\"{}\"", text.replace('\\', r"\\").replace('"', "\\\""))
}
