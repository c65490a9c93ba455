//! Names the slots of a shape as detected fields, and tells which lines have keys that their shape does not show.

use std::{mem::take, sync::Arc};

use skald_model::{Excerpt, Labels, LineKind};

use super::{page_head::PageHead, sink::ValueSink};
use crate::columns::{ending::Ending, shapes::Shape};

/// The fields that the slots of a shape hold.
pub(super) struct SlotFields {
    /// For each slot, the field whose whole value it is.
    pub(super) slots: Arc<[Option<u32>]>,
    /// The fields of JSON strings that are cut into slots and text.
    pub(super) strings: Vec<(u32, Excerpt)>,
}

impl PageHead<'_> {
    /// Returns the fields of the shape with this `code`, or `None` if the sink needs such lines whole. There may be more:
    /// see [`PageHead::hides_keys`].
    pub(super) fn slot_fields(&self, code: usize, labels: &Labels, sink: &mut dyn ValueSink) -> Option<SlotFields> {
        let shape = self.shape(code).filter(|shape| self.is_described() || shape.shows_fields())?;
        let is_scalar = |ending| matches!(ending, Ending::Quoted | Ending::Filled | Ending::Bare);
        if self.is_described() && shape.kind == LineKind::Json && !shape.slots.iter().all(|it| is_scalar(it.ending)) {
            return json_fields(&shape, labels, sink);
        }
        // Without its rest, JSON would be taken for `logfmt`.
        if has_rest(&shape) && may_be_json(&shape) {
            return None;
        }
        let slots = sink.slots(labels, shape.kind, &texts(&shape).collect::<Vec<_>>())?;
        Some(SlotFields { slots, strings: Vec::new() })
    }

    /// Returns whether the lines of `code` may differ in their keys, so that only parsing them finds all fields. In
    /// format 1 that is so only for rare lines, which every sample keeps.
    pub(super) fn hides_keys(&self, code: usize) -> bool {
        if !self.is_described() {
            return false;
        }
        let Some(shape) = self.shape(code) else { return self.has_whole_lines() };
        match shape.kind {
            LineKind::Json => shape.slots.iter().any(|slot| matches!(slot.ending, Ending::Object | Ending::Tree)),
            LineKind::Logfmt => false,
            LineKind::Text => {
                let has_assignments = || texts(&shape).any(|text| text.contains(&b'='));
                has_rest(&shape) && (may_be_json(&shape) || has_assignments())
                    || texts(&shape).skip(1).any(ends_key)
                    || (0..shape.slots.len()).any(|slot| self.may_assign(code, &shape, slot))
            }
        }
    }

    /// Returns whether lines of `code` are plain text of format 2, which has no field without a `=`.
    pub(super) fn is_plain_text(&self, code: usize) -> bool {
        self.is_described()
            && self.shape(code).is_some_and(|shape| shape.kind == LineKind::Text && !may_be_json(&shape))
    }

    /// Returns whether a slot of plain text may have a `key=value` of its own, as the query of a URL has.
    fn may_assign(&self, code: usize, shape: &Shape<'_>, slot: usize) -> bool {
        if shape.slots[slot].ending == Ending::Digits || shape.before(slot).ends_with(b"=\"") {
            return false;
        }
        let column = self.slot_columns[code][slot];
        if let Some(mut values) = self.listed(column) {
            return values.any(|value| value.contains(&b'='));
        }
        let (prefix, suffix) = self.columns[column].affixes();
        self.columns[column].may_print(b"=")
            || [prefix, suffix].iter().any(|it| it.of(self.fields.head).contains(&b'='))
    }
}

/// Returns the text before each slot, and that after the last.
fn texts<'a>(shape: &Shape<'a>) -> impl Iterator<Item = &'a [u8]> {
    (0..shape.slots.len()).map(move |slot| shape.before(slot)).chain([shape.after()])
}

fn has_rest(shape: &Shape<'_>) -> bool {
    shape.slots.last().is_some_and(|slot| slot.ending == Ending::Rest)
}

fn may_be_json(shape: &Shape<'_>) -> bool {
    texts(shape).flatten().find(|byte| !byte.is_ascii_whitespace()).is_none_or(|&first| first == b'{')
}

/// Returns whether the slot before `text` may be part of a key.
fn ends_key(text: &[u8]) -> bool {
    text.iter().find(|&&byte| matches!(byte, b' ' | b'=')) == Some(&b'=')
}

/// Names the values of a JSON shape that has containers in slots, or strings of several parts.
fn json_fields(shape: &Shape<'_>, labels: &Labels, sink: &mut dyn ValueSink) -> Option<SlotFields> {
    let JsonValues { texts, values } = JsonValues::of(shape)?;
    let fields = sink.slots(labels, shape.kind, &texts.iter().map(Vec::as_slice).collect::<Vec<_>>())?;
    let mut slots = vec![None; shape.slots.len()];
    let mut strings = Vec::new();
    for (value, field) in values.into_iter().zip(fields.iter()) {
        let Some(field) = *field else { continue };
        match value.slots[..] {
            [slot] if is_container(shape, slot) => return None,
            [slot] if value.before[0].is_empty() && value.after.is_empty() => slots[slot] = Some(field),
            _ => strings.push((field, value)),
        }
    }
    Some(SlotFields { slots: slots.into(), strings })
}

fn is_container(shape: &Shape<'_>, slot: usize) -> bool {
    matches!(shape.slots[slot].ending, Ending::Array | Ending::Object | Ending::Tree)
}

/// A JSON shape, cut at the values that a parser sees.
#[derive(Default)]
struct JsonValues {
    /// The text before each value, and that after the last. Containers get brackets, which keep them from being fields.
    texts: Vec<Vec<u8>>,
    /// The slots and texts of each value, without its quotes.
    values: Vec<Excerpt>,
}

impl JsonValues {
    /// Returns `None` if a string does not end.
    fn of(shape: &Shape<'_>) -> Option<Self> {
        let mut all = Self::default();
        let mut outside = Vec::new();
        let mut is_in_string = false;
        for (slot, mut text) in texts(shape).enumerate() {
            if let Some(string) = all.values.last_mut().filter(|_| is_in_string) {
                let Some(end) = string_end(text) else {
                    string.slots.push(slot);
                    string.before.push(text.to_vec());
                    continue;
                };
                string.after = text[..end].to_vec();
                outside.push(b'"');
                text = &text[end + 1..];
            }
            let content = open_string(text);
            is_in_string = content.is_some();
            let (before, inside) = text.split_at(content.unwrap_or(text.len()));
            outside.extend_from_slice(before);
            if slot == shape.slots.len() {
                all.texts.push(outside);
                return (!is_in_string).then_some(all);
            }
            let has_brackets = !is_in_string && is_container(shape, slot);
            outside.extend(has_brackets.then_some(b'['));
            all.texts.push(take(&mut outside));
            outside.extend(has_brackets.then_some(b']'));
            all.values.push(Excerpt { slots: vec![slot], before: vec![inside.to_vec()], after: Vec::new() });
        }
        None
    }
}

/// Returns the position of the first quote that is not escaped.
fn string_end(text: &[u8]) -> Option<usize> {
    let mut is_escaped = false;
    text.iter().position(|&byte| {
        let is_end = byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        is_end
    })
}

/// Returns the start of the content of the string that `text` leaves open. `text` begins outside of strings.
fn open_string(text: &[u8]) -> Option<usize> {
    let mut at = 0;
    loop {
        let content = at + memchr::memchr(b'"', &text[at..])? + 1;
        match string_end(&text[content..]) {
            Some(len) => at = content + len + 1,
            None => return Some(content),
        }
    }
}
