//! Literals that a line must contain to match a line filter or a regular expression.

mod regex;

use skald_go_compat::text::REPLACEMENT;
use skald_model::{LineCondition, Word};

use crate::{
    ip::IpMatcher,
    syntax::{
        ast::{LineFilter, LineFilterOp, LineFilterText},
        pattern,
    },
};

pub use self::regex::{equivalent_condition, only_texts, regex_condition};

/// Returns a condition met by every line in which `filter` finds a match, even if the filter then drops the line.
pub fn found_by(filter: &LineFilter) -> LineCondition {
    LineCondition::any(filter.alternatives.iter().map(|text| {
        match (filter.op, text) {
            (_, LineFilterText::Ip(pattern)) => IpMatcher::compile(pattern)
                .map_or(LineCondition::Always, |ip| LineCondition::literal(ip.literal().into_bytes())),
            (LineFilterOp::Contains | LineFilterOp::NotContains, LineFilterText::Text(text)) => {
                LineCondition::all(text.split(REPLACEMENT).map(|part| LineCondition::literal(part.as_bytes())))
            }
            (LineFilterOp::Regex | LineFilterOp::NotRegex, LineFilterText::Text(pattern)) => regex_condition(pattern),
            (LineFilterOp::Pattern | LineFilterOp::NotPattern, LineFilterText::Text(pattern)) => {
                LineCondition::all(pattern::literals(pattern).into_iter().map(LineCondition::literal))
            }
        }
    }))
}

/// Returns a condition that holds exactly when `filter` finds a match, if there is one.
pub fn decided_by(filter: &LineFilter) -> Option<LineCondition> {
    // A condition cannot have more literals than this.
    if filter.alternatives.len() > LineCondition::LITERALS_MAX {
        return None;
    }
    let conditions = filter.alternatives.iter().map(|text| match (filter.op, text) {
        (LineFilterOp::Contains | LineFilterOp::NotContains, LineFilterText::Text(text)) => {
            (!text.contains(REPLACEMENT)).then(|| LineCondition::literal(text.as_bytes()))
        }
        (LineFilterOp::Regex | LineFilterOp::NotRegex, LineFilterText::Text(pattern)) => equivalent_condition(pattern),
        _ => None,
    });
    let conditions = conditions.collect::<Option<Vec<_>>>()?;
    let literals: usize = conditions.iter().map(LineCondition::literals).sum();
    (literals <= LineCondition::LITERALS_MAX).then(|| LineCondition::any(conditions))
}

/// Returns words such that `filter` finds a match in exactly the lines with one, if it is a regular expression of that kind.
pub fn words_of(filter: &LineFilter) -> Option<Vec<Word>> {
    let mut words = Vec::new();
    for text in &filter.alternatives {
        let (LineFilterOp::Regex | LineFilterOp::NotRegex, LineFilterText::Text(pattern)) = (filter.op, text) else {
            return None;
        };
        words.extend(self::regex::equivalent_words(pattern)?);
        if words.len() > LineCondition::LITERALS_MAX {
            return None;
        }
    }
    Some(words)
}
