//! The labels that no shape shows: members of an object in one slot, and `logfmt` pairs within JSON or text.

use skald_model::LineCondition;

use super::{
    parser::{Input, Parser},
    plan::{FieldPlan, Sample},
};
use crate::{
    label_names,
    stage::path::{self, Step},
};

/// The first bytes of the non-ASCII spaces, which are trimmed from keys.
const SPACE_STARTS: [u8; 4] = [0xc2, 0xe1, 0xe2, 0xe3];

/// Returns whether a used label may come from within the JSON object under `key`.
pub(super) fn may_look_into(plan: &FieldPlan, key: &str) -> bool {
    let parsers = plan.parsers.values().filter(|parser| parser.is_probed());
    let mut paths = parsers.filter_map(Parser::json_paths).flatten();
    paths.any(|path| path.source.contains(key) || path.source.contains('\\'))
        || plan.used_labels().is_none_or(|mut labels| labels.any(|(name, _)| name.contains(key)))
}

/// Returns the keys that paths select in the JSON object under `key`, or `None` if the query may read any.
pub(super) fn members_read(plan: &FieldPlan, key: &str) -> Option<Vec<String>> {
    let mut members = Vec::new();
    for parser in plan.parsers.values().filter(|parser| parser.input != Input::Formatted) {
        for extraction in parser.json_paths().filter(|paths| !paths.is_empty() && parser.input == Input::Stored)? {
            for pair in path::parse(&extraction.source).ok()?.windows(2) {
                match pair {
                    [Step::Field(outer), Step::Field(member)] if outer == key => members.push(member.clone()),
                    _ => {}
                }
            }
        }
    }
    members.sort_unstable();
    members.dedup();
    let is_plain = |member: &String| {
        member.starts_with(|first: char| first.is_ascii_alphanumeric() || first == '_') && !member.contains(['"', '\\'])
    };
    (plan.sample != Sample::Length && members.iter().all(is_plain)).then_some(members)
}

/// Returns a condition that every line with a used pair meets, or `None` if no `logfmt` reads stored lines.
pub(super) fn stray_pairs(plan: &FieldPlan) -> Option<LineCondition> {
    let keys_are_labels = plan.stored_logfmt().map(Parser::takes_all_keys).min()?;
    let pair = LineCondition::literal(*b"=");
    let Some(labels) = plan.used_labels().filter(|_| keys_are_labels) else { return Some(pair) };
    // An underscore may stand for any character, so only the last word of a label is sure to be in its key.
    let words = labels.filter_map(|(name, _)| name.rsplit('_').next());
    let keys = words.map(|word| LineCondition::literal(format!("{word}=").into_bytes()));
    Some(pair.and(LineCondition::any(keys.chain(SPACE_STARTS.map(|byte| LineCondition::literal([byte]))))))
}

/// Returns whether such a pair can become a used label. `sets` tells whether the parser at a position sets a label.
pub(super) fn may_use_pairs(plan: &FieldPlan, sets: impl Fn(usize, &str) -> bool) -> bool {
    let Some(labels) = plan.used_labels() else { return true };
    for (name, label) in labels {
        let mut is_set = false;
        for position in &label.sources {
            let parser = plan.parsers.get(position);
            // A parser of all keys leaves a parsed label as it is. Any source that is no parser may remove it.
            if parser.is_some_and(|parser| parser.is_stored_logfmt() && !(is_set && parser.takes_all_keys())) {
                return true;
            }
            is_set = parser.is_some() && (is_set || sets(*position, name) && !label_names::may_be_generated(name));
        }
    }
    false
}
