//! Literals that a line must contain to match a line filter or a regular expression.

mod regex;

use skald_model::LineCondition;
use skald_template::go::text::FOREIGN;

use crate::syntax::{
    ast::{LineFilter, LineFilterOp, LineFilterText},
    pattern,
};

pub(crate) use self::regex::{equivalent_condition, only_texts, regex_condition};

/// What a line contains for sure in which a line filter finds something, be it to drop the line.
pub(crate) fn found_by(filter: &LineFilter) -> LineCondition {
    LineCondition::any(filter.alternatives.iter().map(|text| match (filter.op, text) {
        (_, LineFilterText::Ip(_)) => LineCondition::Always,
        (LineFilterOp::Contains | LineFilterOp::NotContains, LineFilterText::Text(text)) => {
            LineCondition::all(text.split(FOREIGN).map(|part| LineCondition::literal(part.as_bytes())))
        }
        (LineFilterOp::Regex | LineFilterOp::NotRegex, LineFilterText::Text(pattern)) => regex_condition(pattern),
        (LineFilterOp::Pattern | LineFilterOp::NotPattern, LineFilterText::Text(pattern)) => {
            LineCondition::all(pattern::literals(pattern).into_iter().map(LineCondition::literal))
        }
    }))
}

/// The condition that decides alone whether a line filter finds something, where there is one.
pub(crate) fn decided_by(filter: &LineFilter) -> Option<LineCondition> {
    // A condition does not name more texts than so many.
    if filter.alternatives.len() > LineCondition::LITERALS_MAX {
        return None;
    }
    let conditions = filter.alternatives.iter().map(|text| match (filter.op, text) {
        (LineFilterOp::Contains | LineFilterOp::NotContains, LineFilterText::Text(text)) => {
            (!text.contains(FOREIGN)).then(|| LineCondition::literal(text.as_bytes()))
        }
        (LineFilterOp::Regex | LineFilterOp::NotRegex, LineFilterText::Text(pattern)) => equivalent_condition(pattern),
        _ => None,
    });
    let conditions = conditions.collect::<Option<Vec<_>>>()?;
    let literals: usize = conditions.iter().map(LineCondition::literals).sum();
    (literals <= LineCondition::LITERALS_MAX).then(|| LineCondition::any(conditions))
}
