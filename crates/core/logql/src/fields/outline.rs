//! The part of a shape that is the same in every page, and the same without the members that a query cannot see.
//!
//! Irregular JSON has hundreds of long shapes, and a probe of each would cost more than reading their columns. Without
//! the members from which no used label can come, few different ones remain.

use std::ops::Range;

use skald_model::{
    LineKind, LineShape, ShapeUse, escapes,
    json::{string_end, whitespace_end},
};

use super::{parser::Input, plan::FieldPlan, within_values::kept_bytes};
use crate::stage::path::{self, Step};

/// Stands for a slot. It occurs in no valid UTF-8.
const SLOT: u8 = 0xff;
/// The start of lines that stand for all but JSON. `json` rejects it, and `logfmt` ignores it.
pub(super) const NOT_JSON: &[u8] = b"_";
/// Objects that are nested deeper are kept whole.
const DEPTH_MAX: usize = 16;

/// The answers of [`LineShape`] for a slot that do not depend on the page.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct SlotKind {
    pub(super) is_quoted: bool,
    pub(super) is_object: bool,
    pub(super) is_array: bool,
    pub(super) is_part_of_string: bool,
}

/// The text of a shape, and the kinds of its slots.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Outline {
    pub(super) kind: LineKind,
    text: Vec<u8>,
    pub(super) slots: Vec<SlotKind>,
}

impl Outline {
    pub(super) fn of(shape: &dyn LineShape) -> Self {
        Self::with(shape, text_of(shape), 0..shape.slots())
    }

    fn with(shape: &dyn LineShape, text: Vec<u8>, slots: impl Iterator<Item = usize>) -> Self {
        let slots = slots.map(|slot| SlotKind {
            is_quoted: shape.is_quoted(slot),
            is_object: shape.is_object(slot),
            is_array: shape.is_array(slot),
            is_part_of_string: shape.is_part_of_string(slot),
        });
        Self { kind: shape.kind(), text, slots: slots.collect() }
    }

    /// Returns the texts around the slots.
    pub(super) fn texts(&self) -> impl Iterator<Item = &[u8]> {
        self.text.splitn(self.slots.len() + 1, |&byte| byte == SLOT)
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.text.len() + size_of_val(&*self.slots)
    }
}

/// Returns false if `json` rejects a line at its first byte, regardless of the rest.
pub(super) fn resembles_json(line: &[u8]) -> bool {
    line.first().is_none_or(|first| matches!(first, 0..=b' ' | b'{' | b'[' | b'"'))
}

fn text_of(shape: &dyn LineShape) -> Vec<u8> {
    shape.line(&mut |_, line| line.push(SLOT))
}

/// The members of stored JSON that a query may see.
#[derive(Debug, Default)]
pub(super) struct VisibleMembers {
    /// The letters and digits of the used labels, if a parser takes all keys.
    labels: Vec<Vec<u8>>,
    /// The keys at which paths begin.
    first_keys: Vec<String>,
}

impl VisibleMembers {
    /// Returns `None` if the query may see any member, or the text of a line.
    pub(super) fn of(plan: &FieldPlan) -> Option<Self> {
        if plan.parses_text() {
            return None;
        }
        let mut visible = Self::default();
        for parser in plan.parsers.values().filter(|parser| parser.input != Input::Formatted) {
            match (parser.json_paths()?, &parser.input) {
                ([], Input::Stored) => {
                    visible.labels =
                        plan.used_labels()?.map(|(name, _)| kept_bytes(name.as_bytes()).collect()).collect();
                }
                (paths, Input::Stored) => {
                    for extraction in paths {
                        let Step::Field(key) = path::parse(&extraction.source).ok()?.into_iter().next()? else {
                            return None;
                        };
                        visible.first_keys.push(key);
                    }
                }
                // Its line is a used label.
                _ => {}
            }
        }
        Some(visible)
    }

    /// Returns the outline of a shape with only these members, and the numbers that its slots have in `shape`.
    pub(super) fn outline(&self, shape: &dyn LineShape) -> Option<(Outline, Vec<usize>)> {
        let text = text_of(shape);
        if shape.kind() != LineKind::Json {
            let rejected = Outline { kind: LineKind::Text, text: NOT_JSON.to_vec(), slots: Vec::new() };
            return (!resembles_json(&text)).then_some((rejected, Vec::new()));
        }
        // A parser may fail at an invalid escape in any key.
        if !escapes::are_valid(&text) {
            return None;
        }
        skald_job::spend(text.len());
        let mut pruner = Pruner { visible: self, text: &text, path: Vec::new(), parts: Vec::new() };
        pruner.object(0, 0)?;

        let (mut pruned, mut numbers) = (Vec::new(), Vec::new());
        let mut slots = memchr::memchr_iter(SLOT, &text).enumerate().peekable();
        for (has_comma, part) in pruner.parts {
            pruned.extend(has_comma.then_some(b','));
            while let Some((slot, at)) = slots.next_if(|&(_, at)| at < part.end) {
                numbers.extend((at >= part.start).then_some(slot));
            }
            pruned.extend_from_slice(text.get(part)?);
        }
        Some((Outline::with(shape, pruned, numbers.iter().copied()), numbers))
    }
}

struct Pruner<'a> {
    visible: &'a VisibleMembers,
    text: &'a [u8],
    /// The letters and digits of the keys that lead to the current member.
    path: Vec<u8>,
    /// The parts that remain, each with whether a comma goes before it.
    parts: Vec<(bool, Range<usize>)>,
}

impl Pruner<'_> {
    /// Keeps the braces and the visible members of the object at `start`. Returns its end.
    fn object(&mut self, start: usize, depth: usize) -> Option<usize> {
        let text = self.text;
        self.parts.push((false, start..start + 1));
        let (path_len, mut has_members) = (self.path.len(), false);
        let mut at = whitespace_end(text, start + 1);
        while *text.get(at)? == b'"' {
            let key_end = string_end(text, at + 1)?;
            let key = &text[at + 1..key_end.quote];
            let value = whitespace_end(text, key_end.quote + 2);
            self.path.truncate(path_len);
            self.path.extend(kept_bytes(key));
            let is_selected = depth == 0 && self.visible.first_keys.iter().any(|first| first.as_bytes() == key);
            let is_whole = is_selected || key_end.has_escapes;
            let is_visible = is_whole || self.visible.labels.iter().any(|label| label.starts_with(&self.path));
            let end = if is_visible && !is_whole && depth < DEPTH_MAX && *text.get(value)? == b'{' {
                self.parts.push((has_members, at..value));
                self.object(value, depth + 1)?
            } else {
                let end = value_end(text, value)?;
                self.parts.extend(is_visible.then_some((has_members, at..end)));
                end
            };
            has_members |= is_visible;
            at = whitespace_end(text, end);
            if *text.get(at)? == b',' {
                at = whitespace_end(text, at + 1);
            }
        }
        self.parts.push((false, at..at + 1));
        Some(at + 1)
    }
}

/// Returns the use of a shape, given that of its outline, whose slots have these ascending `numbers` in it.
pub(super) fn renumbered(used: &ShapeUse, numbers: &[usize]) -> ShapeUse {
    let mut used = used.clone();
    let ShapeUse { compared, keyed, sampled, tested, hashed, hashed_string, members, excerpt, has_exceptions: _ } =
        &mut used;
    let excerpts = excerpt.iter_mut().chain(hashed_string.iter_mut().map(|string| &mut string.value));
    let slots = compared.iter_mut().chain(sampled).chain(excerpts.flat_map(|excerpt| &mut excerpt.slots));
    let slots = slots.chain(keyed.iter_mut().map(|keyed| &mut keyed.slot));
    let slots = slots.chain(tested.iter_mut().map(|tested| &mut tested.slot));
    let slots = slots.chain(hashed.iter_mut().map(|hashed| &mut hashed.slot));
    let slots = slots.chain(members.iter_mut().map(|members| &mut members.slot));
    slots.for_each(|slot| *slot = numbers[*slot]);
    used
}

/// Returns the offset of the comma or brace after the JSON value at `start`.
pub(super) fn value_end(text: &[u8], start: usize) -> Option<usize> {
    let mut depth = 0usize;
    let mut at = start;
    loop {
        match *text.get(at)? {
            b'"' => at = string_end(text, at + 1)?.quote,
            b',' | b'}' | b']' if depth == 0 => return Some(at),
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth -= 1,
            _ => {}
        }
        at += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_members_that_may_give_a_used_label_remain() {
        let text = r#"{"t":{"$date":"?"}, "c":"?","attr":{"n":[?,{"s":?}],"ns":"?","x":{}},"\u0063":?,"p":{"q":?}}"#;
        let cases: [(&[&str], &[&str], &str); 4] = [
            (&[], &[], r#"{"\u0063":?}"#),
            (&["c"], &[], r#"{"c":"?","\u0063":?}"#),
            (&["attrns", "tdate"], &[], r#"{"t":{"$date":"?"},"attr":{"n":[?,{"s":?}],"ns":"?"},"\u0063":?}"#),
            (&["attry"], &["p", "q"], r#"{"attr":{},"\u0063":?,"p":{"q":?}}"#),
        ];
        for (labels, first_keys, expect) in cases {
            let labels = labels.iter().map(|label| label.as_bytes().to_vec()).collect();
            let visible = VisibleMembers { labels, first_keys: first_keys.iter().map(|&key| key.to_owned()).collect() };
            let mut pruner = Pruner { visible: &visible, text: text.as_bytes(), path: Vec::new(), parts: Vec::new() };
            assert_eq!(pruner.object(0, 0), Some(text.len()));
            let parts =
                pruner.parts.into_iter().flat_map(|(has_comma, part)| [&","[..usize::from(has_comma)], &text[part]]);
            assert_eq!(parts.collect::<String>(), expect);
        }
    }
}
