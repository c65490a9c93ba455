//! Lines with a mark in each slot, which shows where a parser puts the slot's value.

use std::ops::Range;

use memchr::memmem;
use skald_model::{Excerpt, json};

use super::outline::Outline;

/// Prefix of a mark, followed by the slot number. Any digits would do that meet these conditions:
///
/// - Only digits are valid in every slot, quoted or not, and pass through every parser unchanged.
/// - The first digit is not 0, or the mark would not be a JSON number.
/// - The first digit does not recur, so no match can begin in the text before a mark and hide it.
/// - The prefix is longer than a slot number, and unlikely in a key.
///
/// The values of stored lines are never searched for marks. The lines of a shape whose own text resembles one are read
/// whole.
const MARK: &str = "90817263";
const SLOT_DIGITS: usize = 4;
pub(super) const SLOTS_MAX: usize = 10usize.pow(SLOT_DIGITS as u32);

/// A line of a shape with marks for values.
pub(super) struct MarkedLine {
    pub(super) text: Vec<u8>,
    /// The position of each slot.
    pub(super) slots: Vec<Range<usize>>,
}

/// Returns whether the text of a shape has no part that resembles a mark, and no escaped digits that could become one.
pub(super) fn has_only_own_marks(line: &MarkedLine) -> bool {
    let has_escaped_digit =
        memmem::find_iter(&line.text, br"\u003").any(|at| line.text.get(at + 5).is_some_and(u8::is_ascii_digit));
    !has_escaped_digit
        && marks_in(&line.text)
            .all(|(slot, mark)| line.slots.get(slot).is_some_and(|place| place.contains(&mark.start)))
}

impl MarkedLine {
    /// Puts a mark in each slot, except for an invalid escape in the quoted slots of `hidden`.
    pub(super) fn new(shape: &Outline, hidden: &[usize]) -> Self {
        debug_assert!(hidden.is_sorted());
        let mut slots = Vec::with_capacity(shape.slots.len());
        let (mut text, mut texts) = (Vec::new(), shape.texts());
        for (slot, (kind, before)) in shape.slots.iter().zip(&mut texts).enumerate() {
            text.extend_from_slice(before);
            let start = text.len();
            if kind.is_quoted && hidden.binary_search(&slot).is_ok() {
                text.extend_from_slice(b"\\x");
            } else if kind.is_array {
                text.push(b'[');
                put_mark(slot, &mut text);
                text.push(b']');
            } else if kind.is_object {
                text.extend_from_slice(b"{\"");
                put_mark(slot, &mut text);
                text.extend_from_slice(b"\":");
                put_mark(slot, &mut text);
                text.push(b'}');
            } else {
                put_mark(slot, &mut text);
            }
            slots.push(start..text.len());
        }
        text.extend(texts.flatten());
        Self { text, slots }
    }

    /// Returns the marked line of an excerpt.
    pub(super) fn fill(&self, excerpt: &Excerpt) -> Vec<u8> {
        let mut line = Vec::new();
        for (before, &slot) in excerpt.before.iter().zip(&excerpt.slots) {
            line.extend_from_slice(before);
            line.extend_from_slice(&self.text[self.slots[slot].clone()]);
        }
        line.extend_from_slice(&excerpt.after);
        line
    }

    /// Returns each of the shape's objects and arrays: its slot, and the keys that lead to it, as they are written.
    pub(super) fn objects(&self, shape: &Outline) -> Vec<(usize, Vec<&str>)> {
        let mut objects = Vec::new();
        // The current key of each open object.
        let mut path: Vec<&str> = Vec::new();
        let mut at = 0;
        for slot in (0..self.slots.len()).filter(|&slot| shape.slots[slot].is_object) {
            while at < self.slots[slot].start {
                match self.text[at] {
                    b'{' => path.push(""),
                    b'}' => _ = path.pop(),
                    b'"' => {
                        let end = json::string_end(&self.text, at + 1).map_or(self.text.len(), |end| end.quote);
                        let is_key = self.text.get(json::whitespace_end(&self.text, end + 1)) == Some(&b':');
                        if let Some(key) = path.last_mut()
                            && is_key
                        {
                            *key = str::from_utf8(&self.text[at + 1..end]).unwrap_or_default();
                        }
                        at = end;
                    }
                    _ => {}
                }
                at += 1;
            }
            objects.push((slot, path.clone()));
        }
        objects
    }
}

fn put_mark(slot: usize, line: &mut Vec<u8>) {
    line.extend_from_slice(MARK.as_bytes());
    let digits: [usize; SLOT_DIGITS] = [slot / 1000, slot / 100, slot / 10, slot];
    line.extend_from_slice(&digits.map(|digit| b'0' + (digit % 10) as u8));
}

/// Returns the slot and the place of each mark in `text`.
pub(super) fn marks_in(text: &[u8]) -> impl Iterator<Item = (usize, Range<usize>)> {
    memchr::memchr_iter(MARK.as_bytes()[0], text).filter_map(|at| {
        let digits = text[at..].strip_prefix(MARK.as_bytes())?.get(..SLOT_DIGITS)?;
        Some((str::from_utf8(digits).ok()?.parse().ok()?, at..at + MARK.len() + SLOT_DIGITS))
    })
}

/// Returns the slots whose marks `value` contains.
pub(super) fn slots_in(value: &str) -> impl Iterator<Item = usize> {
    marks_in(value.as_bytes()).map(|(slot, _)| slot)
}

/// Returns the content of a JSON string that gives the marked `value`.
pub(super) fn escaped_excerpt(value: &[u8]) -> Excerpt {
    let mut excerpt = Excerpt::default();
    let mut done = 0;
    for (slot, mark) in marks_in(value) {
        push_escaped(value.get(done..mark.start).unwrap_or_default(), &mut excerpt.after);
        excerpt.before.push(std::mem::take(&mut excerpt.after));
        excerpt.slots.push(slot);
        done = mark.end;
    }
    push_escaped(&value[done..], &mut excerpt.after);
    excerpt
}

/// Appends `text` to the content of a JSON string.
pub(super) fn push_escaped(text: &[u8], out: &mut Vec<u8>) {
    for &byte in text {
        out.extend(matches!(byte, b'"' | b'\\').then_some(b'\\'));
        out.push(byte);
    }
}

/// Returns the slot if `value` consists of exactly one mark.
pub(super) fn only_slot(value: &str) -> Option<usize> {
    if value.len() == MARK.len() + SLOT_DIGITS { slots_in(value).next() } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_text_before_a_mark_hides_it() {
        for slot in [0, 7, 9081, SLOTS_MAX - 1] {
            let mark = format!("{MARK}{slot:0SLOT_DIGITS$}");
            assert_eq!(only_slot(&mark), Some(slot));
            for len in 1..=mark.len() {
                let value = format!("{}{mark}", &mark[..len]);
                assert_eq!(slots_in(&value).last(), Some(slot), "{value}");
                assert_eq!(only_slot(&value), None, "{value}");
            }
        }
    }
}
