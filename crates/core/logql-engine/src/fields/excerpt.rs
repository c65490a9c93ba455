//! Cuts a shape down to the keys that a query reads, so that the cost of an example does not grow with its line.

use std::ops::Range;

use skald_logql::stage::logfmt::{Token, tokens};
use skald_model::{
    Excerpt, LineKind,
    json::{NOT_JSON, string_end, value_end, whitespace_end},
};

use super::marks::MarkedLine;

/// Deeper objects are not cut.
const DEPTH_MAX: usize = 64;

/// Returns the part of `line` that has the ascending slots `read`, and the keys with `null` if it `keeps_nulls`. Of a
/// line that is not JSON, it also has the pairs whose value is one of `labels`.
pub(super) fn excerpt(
    kind: LineKind,
    line: &MarkedLine,
    read: &[usize],
    labels: &[&str],
    keeps_nulls: bool,
) -> Option<Excerpt> {
    let mut cutter = Cutter { line, read, keeps_nulls, parts: Vec::new() };
    let mut excerpt = Excerpt::default();
    if kind == LineKind::Json {
        cutter.object(0, 0)?;
    } else {
        excerpt.after.extend_from_slice(NOT_JSON);
        cutter.pairs(labels);
    }
    for (separator, part) in cutter.parts {
        excerpt.after.extend(separator);
        append(line, part, read, &mut excerpt)?;
    }
    (excerpt.slots == read).then_some(excerpt)
}

/// Appends a part of `line`. Its slots that are not `read` become digits, which are valid anywhere.
fn append(line: &MarkedLine, mut part: Range<usize>, read: &[usize], excerpt: &mut Excerpt) -> Option<()> {
    let first = line.slots.partition_point(|slot| slot.start < part.start);
    let end = line.slots.partition_point(|slot| slot.start < part.end);
    for slot in first..end {
        excerpt.after.extend_from_slice(&line.text[part.start..line.slots[slot].start]);
        if read.binary_search(&slot).is_ok() {
            excerpt.slots.push(slot);
            excerpt.before.push(std::mem::take(&mut excerpt.after));
        } else {
            excerpt.after.push(b'0');
        }
        part.start = line.slots[slot].end;
    }
    excerpt.after.extend_from_slice(line.text.get(part)?);
    Some(())
}

struct Cutter<'a> {
    line: &'a MarkedLine,
    read: &'a [usize],
    keeps_nulls: bool,
    /// The parts that remain, each with a separator to put before it.
    parts: Vec<(Option<u8>, Range<usize>)>,
}

impl Cutter<'_> {
    /// Keeps the `logfmt` pairs that have a slot that is read, or one of the values in `labels`.
    fn pairs(&mut self, labels: &[&str]) {
        let MarkedLine { text, slots } = self.line;
        for Token { whole, pair } in tokens(text) {
            let is_label = pair.is_some_and(|(_, value)| {
                !value.is_empty() && labels.iter().any(|label| *label.as_bytes() == text[value.clone()])
            });
            if is_label || self.read.iter().any(|&slot| whole.contains(&slots[slot].start)) {
                self.parts.push((Some(b' '), whole));
            }
        }
    }

    /// Keeps the braces and the needed members of the object at `start`. Returns its end, and whether it has any.
    fn object(&mut self, start: usize, depth: usize) -> Option<(usize, bool)> {
        let MarkedLine { text, slots } = self.line;
        self.parts.push((None, start..start + 1));
        let mut has_members = false;
        let mut at = whitespace_end(text, start + 1);
        while *text.get(at)? == b'"' {
            let value = whitespace_end(text, string_end(text, at + 1)?.quote + 2);
            let before = self.parts.len();
            self.parts.push((has_members.then_some(b','), at..value));
            let is_open = *text.get(value)? == b'{' && slots.binary_search_by_key(&value, |slot| slot.start).is_err();
            let (end, is_needed) =
                if is_open && depth < DEPTH_MAX { self.object(value, depth + 1)? } else { self.value(value)? };
            if !is_needed {
                self.parts.truncate(before);
            }
            has_members |= is_needed;
            at = whitespace_end(text, end);
            if *text.get(at)? == b',' {
                at = whitespace_end(text, at + 1);
            }
        }
        self.parts.push((None, at..at + 1));
        Some((at + 1, has_members))
    }

    /// Keeps the whole value at `start`. Returns its end, and whether it is needed.
    fn value(&mut self, start: usize) -> Option<(usize, bool)> {
        let MarkedLine { text, slots } = self.line;
        let end = value_end(text, start)?;
        self.parts.push((None, start..end));
        let next_read = self.read.get(self.read.partition_point(|&slot| slots[slot].start < start));
        let has_null = self.keeps_nulls && text[start..end].windows(4).any(|word| word == b"null");
        Some((end, has_null || next_read.is_some_and(|&slot| slots[slot].start < end)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_keys_of_read_slots_remain() {
        let json = r#"{"a":?, "b":{"c":"?","d":null,"e":[?,{"f":?}]},"g":{},"h":"?"}"#;
        let cases: [(LineKind, &str, &[usize], bool, &str); 7] = [
            (LineKind::Json, json, &[], false, "{}"),
            (LineKind::Json, json, &[1, 4], false, r#"{"b":{"c":"?"},"h":"?"}"#),
            (LineKind::Json, json, &[3], false, r#"{"b":{"e":[0,{"f":?}]}}"#),
            (LineKind::Json, json, &[0], true, r#"{"a":?,"b":{"d":null}}"#),
            (LineKind::Logfmt, r#"a=? word b=? c="?" d="#, &[0, 2], false, r#"_ a=? c="?""#),
            (LineKind::Text, "[?] in: a=?:? p=TCP q=UDP", &[1, 2], false, "_ a=?:? p=TCP"),
            (LineKind::Text, "took ?", &[], false, "_"),
        ];
        for (kind, shape, read, keeps_nulls, expect) in cases {
            let slots = shape.match_indices('?').map(|(at, _)| at..at + 1).collect();
            let line = MarkedLine { text: shape.into(), slots };
            let cut = line.fill(&excerpt(kind, &line, read, &["TCP"], keeps_nulls).unwrap());
            assert_eq!(String::from_utf8_lossy(&cut), expect);
        }
    }
}
