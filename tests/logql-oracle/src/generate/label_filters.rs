//! Generates label filters from the labels of the example.

use regex::escape;
use skald_logql::{
    MatchOp, Matcher,
    syntax::ast::{CompareOp, Comparison, LabelFilter},
};

use super::{
    Choices,
    example::{Example, piece},
    line_filters::{address_in, addresses, expression},
};
use crate::reference::quantity;

/// Generates a label filter nested up to `depth`.
pub(super) fn label_filter(choices: &mut Choices<'_>, example: &mut Example, depth: usize) -> LabelFilter {
    let mut several = |choices: &mut Choices<'_>, join: fn(LabelFilter, LabelFilter) -> LabelFilter| {
        let first = label_filter(choices, example, depth - 1);
        (0..=choices.below(2)).fold(first, |filter, _| join(filter, label_filter(choices, example, depth - 1)))
    };
    match choices.below(if depth > 0 { 16 } else { 14 }) {
        0..6 => {
            let matcher = matcher(choices, example);
            let text = matches!(matcher.op(), MatchOp::Eq | MatchOp::Ne);
            choices.note(if text { "label filter text" } else { "label filter regex" });
            LabelFilter::Matcher(matcher)
        }
        6..9 => {
            choices.note("label filter number");
            LabelFilter::Number(comparison(choices, example, quantity::number, |number| number))
        }
        9 => {
            choices.note("label filter duration");
            LabelFilter::Duration(comparison(choices, example, quantity::duration, |nanos| nanos.abs() as i64))
        }
        10 => {
            choices.note("label filter bytes");
            LabelFilter::Bytes(comparison(choices, example, quantity::bytes, |bytes| bytes as u64))
        }
        11 | 12 => {
            choices.note("label filter ip()");
            let name = example.name_where(choices, |value| address_in(value).is_some());
            let (name, negative) = (name.unwrap_or_else(|| "msg".to_owned()), choices.once_in(3));
            let value = example.value(choices, &name, negative);
            LabelFilter::Ip { name, negative, pattern: addresses(choices, &value) }
        }
        13 => {
            choices.note("label filter __error__");
            let op = choices.pick(&[MatchOp::Eq, MatchOp::Ne]);
            LabelFilter::Matcher(Matcher::new("__error__", op, choices.pick(&["", "JSONParserErr"])).unwrap())
        }
        14 => {
            choices.note("label filter and");
            several(choices, LabelFilter::and)
        }
        _ => {
            choices.note("label filter or");
            several(choices, LabelFilter::or)
        }
    }
}

/// Returns `__error__=""`.
pub(super) fn without_error() -> LabelFilter {
    LabelFilter::Matcher(Matcher::new("__error__", MatchOp::Eq, "").unwrap())
}

/// Generates a filter that passes some errors, and so makes a metric query count lines with errors.
pub(super) fn asking_for_errors(choices: &mut Choices<'_>) -> LabelFilter {
    choices.note("filter that asks for errors");
    let (op, value) = choices.pick(&[
        (MatchOp::Re, ".*"),
        (MatchOp::Ne, "JSONParserErr"),
        (MatchOp::Ne, ""),
        (MatchOp::Re, "|Sample.*|JSON.*"),
    ]);
    LabelFilter::Matcher(Matcher::new("__error__", op, value).unwrap())
}

fn comparison<T>(
    choices: &mut Choices<'_>,
    example: &mut Example,
    read: fn(&str) -> Option<f64>,
    convert: fn(f64) -> T,
) -> Comparison<T> {
    use CompareOp::*;
    let name = example.quantity(choices, read);
    let op = choices.pick(&[Gt, Eq, Ne, Gte, Lt, Lte]);
    let value = read(&example.value(choices, &name, matches!(op, Gt | Ne | Lt))).filter(|value| value.abs() < 1e15);
    Comparison { name, op, value: convert(value.unwrap_or_else(|| choices.pick(&[1.0, 10.0, 0.5, -3.0, 1e12, 0.0]))) }
}

pub(super) fn matcher(choices: &mut Choices<'_>, example: &mut Example) -> Matcher {
    use MatchOp::*;
    const REGEXES: [&str; 8] = ["info|error", "[0-9]+", ".*", "", ".+", "(?i)info", "[xz].", "x\u{fffd}"];
    let name = example.name(choices);
    let op = choices.pick(&[Eq, Eq, Eq, Re, Re, Re, Ne, NotRe]);
    let value: String = example.value(choices, &name, matches!(op, Ne | NotRe)).chars().take(300).collect();
    let operand = match (op, choices.below(8)) {
        (Ne, 0..3) => String::new(),
        // Only a regular expression takes invalid UTF-8 for U+FFFD, which the reference does not tell apart.
        (Eq | Ne, _) => value.replace('\u{fffd}', " "),
        (_, 0 | 1) => format!("{}.*", escape(&value.chars().take(1 + choices.below(12)).collect::<String>())),
        (_, 2) => format!(".*{}.*", escape(&piece(choices, &value))),
        (_, 3) => format!("{}|{}", escape(&value), escape(&example.value(choices, &name, true))),
        (_, 4) => format!("(?i){}", escape(&value.to_uppercase())),
        (_, 5) => format!(".*(?:{}).*", expression(choices, &value)),
        _ => choices.pick(&REGEXES).to_owned(),
    };
    Matcher::new(&name, op, &operand).unwrap()
}
