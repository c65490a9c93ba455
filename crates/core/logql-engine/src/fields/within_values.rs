//! The labels that no shape shows: members of an object in one slot, and `logfmt` pairs within JSON or text.

use skald_logql::{
    label_names,
    stage::path::{self, Step},
    syntax::ast::Stage,
};
use skald_model::LineCondition;

use super::{
    parser::Input,
    roles::{FieldPlan, LabelUse, Sample},
};

/// The first bytes of the non-ASCII spaces, which are trimmed from keys.
const SPACE_STARTS: [u8; 4] = [0xc2, 0xe1, 0xe2, 0xe3];

/// Returns whether a used label may come from within the JSON object to which the keys of `path` lead. Only
/// paths enter it if it `is_array`.
pub(super) fn may_look_into(plan: &FieldPlan, path: &[&str], is_array: bool) -> bool {
    let key = path.last().copied().unwrap_or_default();
    let has_escapes = path.iter().any(|key| key.contains('\\'));
    plan.parsers.values().filter(|parser| parser.is_probed()).any(|parser| {
        // The keys of a line within the line lack the start of the path.
        let is_exact = parser.input == Input::Stored && !has_escapes;
        match parser.json_paths() {
            None => false,
            Some([]) if is_array => false,
            Some([]) => plan.used_labels().is_none_or(|mut labels| {
                labels.any(|(name, _)| has_words(name, key) && (!is_exact || may_begin_with(name, path)))
            }),
            Some(paths) if is_exact => paths.iter().any(|extraction| may_enter(&extraction.source, path)),
            Some(paths) => paths.iter().any(|path| path.source.contains(key) || path.source.contains('\\')),
        }
    })
}

/// Returns the letters and digits of `text`, which are all that sanitizing is sure to keep.
pub(super) fn kept_bytes(text: &[u8]) -> impl Iterator<Item = u8> {
    text.iter().copied().filter(u8::is_ascii_alphanumeric)
}

/// Returns whether the label `name` has all words of `key`.
fn has_words(name: &str, key: &str) -> bool {
    key.split(|character: char| !character.is_ascii_alphanumeric()).all(|word| name.contains(word))
}

/// Returns whether the label `name` may be made of the keys of `path` and further ones.
fn may_begin_with(name: &str, path: &[&str]) -> bool {
    let mut of_name = kept_bytes(name.as_bytes());
    path.iter().flat_map(|key| kept_bytes(key.as_bytes())).all(|byte| of_name.next() == Some(byte))
}

/// Returns whether the path of an extraction may lead to the object at `path`, or into it.
fn may_enter(source: &str, path: &[&str]) -> bool {
    let Ok(steps) = path::parse(source) else { return true };
    let mut fields = steps.iter().filter_map(|step| if let Step::Field(field) = step { Some(field) } else { None });
    path.iter().all(|key| fields.next().is_some_and(|field| field == key))
}

/// Returns the keys that can give a used label in `logfmt`, apart from their sanitizing, or `None` if any can.
pub(super) fn logfmt_keys(plan: &FieldPlan) -> Option<Vec<String>> {
    let mut keys = Vec::new();
    for parser in plan.parsers.values().filter(|parser| parser.is_probed()) {
        let Stage::Logfmt { extractions, .. } = &parser.stage else { continue };
        if extractions.is_empty() {
            keys.extend(plan.used_labels()?.map(|(name, _)| name.to_owned()));
        }
        for extraction in extractions {
            keys.push(path::parse_key(&extraction.source).ok()?);
        }
    }
    Some(keys)
}

/// Returns the keys that the query reads in the JSON object at `path`, or `None` if it may read any. For a label, that is the
/// letters and digits after the name of the path, by which storage compares keys.
pub(super) fn members_read(plan: &FieldPlan, path: &[&str]) -> Option<Vec<String>> {
    let key = *path.last()?;
    let mut members = Vec::new();
    for parser in plan.parsers.values().filter(|parser| parser.input != Input::Formatted) {
        let extractions = parser.json_paths()?;
        if parser.input != Input::Stored {
            return None;
        }
        if extractions.is_empty() {
            members.extend(labels_within(plan, path)?);
        }
        for extraction in extractions {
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
    (plan.sample != Sample::Length && !plan.parses_text()).then_some(members)
}

/// Returns the letters and digits that follow the name of `path` in the used labels, or `None` if that tells nothing.
fn labels_within(plan: &FieldPlan, path: &[&str]) -> Option<Vec<String>> {
    if path.iter().any(|key| key.contains('\\')) {
        return None;
    }
    let path_len = path.iter().flat_map(|key| kept_bytes(key.as_bytes())).count();
    let names = plan.used_labels()?.map(|(name, _)| name).filter(|name| may_begin_with(name, path));
    Some(names.map(|name| kept_bytes(name.as_bytes()).skip(path_len).map(char::from).collect()).collect())
}

/// Returns a condition that every line with a used pair meets, or `None` if no `logfmt` reads stored lines.
pub(super) fn stray_pairs(plan: &FieldPlan) -> Option<LineCondition> {
    plan.stored_logfmt().next()?;
    let pair = LineCondition::literal(*b"=");
    let Some(keys) = logfmt_keys(plan) else { return Some(pair) };
    // An underscore may stand for any character, so only the last word of a label is sure to be in its key.
    let words = keys.iter().filter_map(|key| key.rsplit('_').next());
    let keys = words.map(|word| LineCondition::literal(format!("{word}=").into_bytes()));
    Some(pair.and(LineCondition::any(keys.chain(SPACE_STARTS.map(|byte| LineCondition::literal([byte]))))))
}

/// Returns whether such a pair can become a used label. `sets` tells whether the parser at a position sets a label.
pub(super) fn may_use_pairs(plan: &FieldPlan, sets: impl Fn(usize, &str) -> bool) -> bool {
    plan.used_labels().is_none_or(|mut labels| labels.any(|(name, label)| may_be_pair(plan, name, label, &sets)))
}

/// Returns the number of used labels that such a pair can become, or `usize::MAX` if that is any.
pub(super) fn pair_labels(plan: &FieldPlan) -> usize {
    let Some(labels) = plan.used_labels() else { return usize::MAX };
    labels.filter(|(name, label)| may_be_pair(plan, name, label, |_, _| false)).count()
}

/// Returns whether `name` is one of those labels, and no pair can become it once the parser at position `parser` has set it.
pub(super) fn hides_pair(plan: &FieldPlan, name: &str, parser: usize) -> bool {
    let label = plan.used_labels().and_then(|mut labels| labels.find(|(other, _)| *other == name));
    label.is_some_and(|(_, label)| {
        may_be_pair(plan, name, label, |_, _| false)
            && !may_be_pair(plan, name, label, |position, _| position == parser)
    })
}

fn may_be_pair(plan: &FieldPlan, name: &str, label: &LabelUse, sets: impl Fn(usize, &str) -> bool) -> bool {
    let mut is_set = false;
    for position in &label.sources {
        let parser = plan.parsers.get(position);
        // A parser of all keys leaves a parsed label as it is. Any source that is no parser may remove it.
        if parser.is_some_and(|parser| parser.is_stored_logfmt() && !(is_set && parser.takes_all_keys())) {
            return true;
        }
        is_set = parser.is_some() && (is_set || sets(*position, name) && !label_names::may_be_generated(name));
    }
    false
}
