//! Extracts identifiers and numbers from lines, so that the remaining text repeats and compresses well.
//!
//! Each extracted value leaves a marker in the text: one byte that occurs in no line of the page. The packed digits of
//! identifiers form one column (`ids`). Numbers that follow the same text form a column each (`numbers`). On logs with
//! a trace ID and a few numbers per line, this saves a quarter of the stored bytes. [`join()`] restores the original
//! bytes exactly.

pub(crate) mod ids;
mod join;
mod numbers;
mod search;

use skald_model::varint;

use ids::{FoundIdentifier, Seen};
pub(crate) use join::{LocatedText, join, join_part};
use numbers::NumberExtractor;
pub(crate) use search::{find, fold_case, has_odd_cases, stable_parts};

/// Markers are bytes below this value that occur in no line of the page. Such control bytes are rare in text.
const MARKERS_END: u8 = 32;
/// Replaces the common kind of all identifiers when their kinds differ. One kind per identifier follows.
const KINDS_DIFFER: u8 = 255;
/// Identifiers are extracted only if they make up at least 1/64 of the page's line bytes.
const ID_SHARE_DIVISOR: usize = 64;
/// Number of pieces, spread over the page, that are sampled to decide whether extracting numbers pays off.
const SAMPLES: usize = 8;
const SAMPLE_BYTES: usize = 4 << 10;
/// Pieces up to this length are copied at this fixed length, which takes one instruction.
const SHORT: usize = 16;

/// The kinds of values that were extracted from a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Extracted {
    None,
    Identifiers,
    /// Numbers, plus identifiers if there are any.
    Numbers,
}

/// Splits the lines of a page into text, identifiers and numbers. Reuses its buffers between pages.
#[derive(Debug, Default)]
pub(crate) struct Extractor {
    /// A header that describes the identifier markers, followed by the text.
    pub(crate) text: Vec<u8>,
    /// Packed digits of all identifiers.
    pub(crate) ids: Vec<u8>,
    /// Numbers, column by column.
    pub(crate) numbers: Vec<u8>,
    found: Vec<FoundIdentifier>,
    seen: Vec<Seen>,
    /// The lines with identifiers replaced by markers.
    rest: Vec<u8>,
    /// Sample of the lines, taken after identifiers are extracted.
    sample: Vec<u8>,
    number_extractor: NumberExtractor,
}

impl Extractor {
    /// Splits `lines` if that pays off, and returns the kinds of values extracted. `compressed_len` returns the
    /// compressed size of its argument.
    pub(crate) fn split<E>(
        &mut self,
        lines: &[u8],
        compressed_len: impl FnMut(&[u8]) -> Result<usize, E>,
    ) -> Result<Extracted, E> {
        let markers = free_markers(lines);
        let Some((&id_marker, markers)) = markers.split_first() else { return Ok(Extracted::None) };
        let with_ids = self.extract_ids(lines, id_marker);
        let with_numbers = self.plan_numbers(if with_ids { None } else { Some(lines) }, markers, compressed_len)?;
        if !with_ids && !with_numbers {
            return Ok(Extracted::None);
        }
        self.text.clear();
        put_kinds(&mut self.text, id_marker, &self.found);
        let rest = if with_ids { &self.rest } else { lines };
        if !with_numbers {
            self.text.extend_from_slice(rest);
            return Ok(Extracted::Identifiers);
        }
        self.number_extractor.extract(rest, markers, &mut self.text, &mut self.numbers);
        Ok(Extracted::Numbers)
    }

    /// Chooses the number columns from a sample of `lines` (`None`: of `self.rest`). Returns whether they make the
    /// sample smaller.
    fn plan_numbers<E>(
        &mut self,
        lines: Option<&[u8]>,
        markers: &[u8],
        mut compressed_len: impl FnMut(&[u8]) -> Result<usize, E>,
    ) -> Result<bool, E> {
        let lines = lines.unwrap_or(&self.rest);
        let pieces = lines.chunks((lines.len() / SAMPLES).max(SAMPLE_BYTES));
        self.sample.clear();
        pieces.for_each(|piece| self.sample.extend_from_slice(&piece[..piece.len().min(SAMPLE_BYTES)]));
        if markers.is_empty() || self.number_extractor.learn(&self.sample, markers.len()) == 0 {
            return Ok(false);
        }
        self.text.clear();
        self.number_extractor.extract(&self.sample, markers, &mut self.text, &mut self.numbers);
        Ok(compressed_len(&self.text)? + compressed_len(&self.numbers)? < compressed_len(&self.sample)?)
    }

    /// Extracts identifiers into `self.ids`, leaving the text in `self.rest`. Returns false if that does not pay off.
    fn extract_ids(&mut self, lines: &[u8], marker: u8) -> bool {
        ids::find(lines, &mut self.found);
        ids::pack_all(lines, &self.found, &mut self.ids);
        ids::mark_repeated(&self.ids, &mut self.found, &mut self.seen);
        let all = self.found.len();
        self.found.retain(|id| !id.repeated);
        let bytes: usize = self.found.iter().map(|id| id.end() - id.start).sum();
        if bytes == 0 || bytes * ID_SHARE_DIVISOR < lines.len() {
            self.found.clear();
            self.ids.clear();
            return false;
        }
        if self.found.len() < all {
            ids::pack_all(lines, &self.found, &mut self.ids);
        }
        self.rest.clear();
        self.rest.reserve(lines.len() - bytes + self.found.len());
        let mut done = 0;
        for id in &self.found {
            self.rest.extend_from_slice(&lines[done..id.start]);
            self.rest.push(marker);
            done = id.end();
        }
        self.rest.extend_from_slice(&lines[done..]);
        true
    }
}

/// Writes the header of the text: the identifier marker, and the count and kinds of the identifiers.
fn put_kinds(out: &mut Vec<u8>, marker: u8, found: &[FoundIdentifier]) {
    out.push(marker);
    varint::put_u64(out, found.len() as u64);
    match found.first() {
        Some(first) if first.kind == KINDS_DIFFER || found.iter().any(|id| id.kind != first.kind) => {
            out.push(KINDS_DIFFER);
            out.extend(found.iter().map(|id| id.kind));
        }
        first => out.push(first.map_or(0, |first| first.kind)),
    }
}

/// Appends `from[start..end]`.
#[inline(always)]
fn put(out: &mut Vec<u8>, from: &[u8], start: usize, end: usize) {
    match from.get(start..start + SHORT) {
        Some(short) if end - start <= SHORT => {
            let len = out.len() + end - start;
            out.extend_from_slice(short);
            out.truncate(len);
        }
        _ => out.extend_from_slice(&from[start..end]),
    }
}

/// Returns the bytes that are usable as markers because no line contains them.
fn free_markers(lines: &[u8]) -> Vec<u8> {
    let mut used = 1u32;
    // Most lines have no control bytes. The minimum is vectorised, so it rules them out quickly.
    for part in lines.chunks(4096) {
        if part.iter().fold(u8::MAX, |least, &byte| least.min(byte)) < MARKERS_END {
            part.iter().filter(|&&byte| byte < MARKERS_END).for_each(|&byte| used |= 1 << byte);
        }
    }
    (1..MARKERS_END).filter(|marker| used >> marker & 1 == 0).collect()
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use proptest::prelude::*;
    use skald_model::LineCondition;

    use super::*;
    use crate::error::Fault;

    /// Splits with a fake codec under which extracting numbers always pays off.
    fn split(extractor: &mut Extractor, lines: &[u8]) -> Extracted {
        let mut calls = 0;
        let parts = extractor.split(lines, |_| {
            calls += 1;
            Ok::<_, ()>(usize::from(calls == 3))
        });
        parts.unwrap()
    }

    fn joined(extractor: &Extractor, parts: Extracted, len: usize) -> Result<Bytes, Fault> {
        join(&extractor.text, &extractor.ids, if parts == Extracted::Numbers { &extractor.numbers } else { &[] }, len)
    }

    #[test]
    fn identifiers_are_found() {
        // (line, expected text with `*` for the marker)
        let id = "0123456789abcdef0123456789abcdee";
        let cases = [
            (format!("trace_id={id} x"), "trace_id=* x"),
            (id.to_owned(), "*"),
            ("a 7f3a9c21-77de-4b1e-a0c9-1f2e3d4c5b6a.".to_owned(), "a *."),
            (format!("x{id}f{id}1"), "x*"),
            ("x0123456789abcdef0 y".to_owned(), "x*0 y"),
            ("(fedcba9876543210)".to_owned(), "(*)"),
            ("0123456789abcde 7f3a9c21-77de-4b1e-a0c9 1234567890123456 ABCDEF0123456789AB".to_owned(), ""),
            (format!("{id} {id} {id}"), ""),
        ];
        for (line, text) in cases {
            let mut extractor = Extractor::default();
            let parts = split(&mut extractor, line.as_bytes());
            assert_eq!(parts, if text.is_empty() { Extracted::None } else { Extracted::Identifiers }, "{line}");
            if !text.is_empty() {
                let suffix = &extractor.text[extractor.text.len() - text.len()..];
                assert_eq!(String::from_utf8_lossy(suffix).replace('\u{1}', "*"), text, "{line}");
                assert_eq!(joined(&extractor, parts, line.len()).unwrap(), line);
            }
        }
    }

    #[test]
    fn a_page_with_every_marker_stays_whole() {
        let mut line: Vec<u8> = (0..MARKERS_END).collect();
        line.extend_from_slice(b"0123456789abcdef0123456789abcdee");
        assert_eq!(split(&mut Extractor::default(), &line), Extracted::None);
    }

    #[test]
    fn numbers_after_the_same_text_share_a_column() {
        let line =
            |i: usize| format!("12:00:{:02} took {}ms, pod web-{:08x}, 7 of 9\t", i % 60, i * 37, i * 0x0101_0101);
        let lines: String = (10..50).map(line).collect();
        let mut extractor = Extractor::default();
        assert_eq!(split(&mut extractor, lines.as_bytes()), Extracted::Numbers);
        let text = String::from_utf8_lossy(&extractor.text).replace(|c: char| c != '\t' && c.is_control(), "*");
        assert!(text.contains("12:00:* took *ms, pod web-*, 7 of 9\t12:00:* took"), "{text}");
        let all = joined(&extractor, Extracted::Numbers, lines.len()).unwrap();
        assert_eq!(all, lines);
        for start in (0..all.len()).step_by(all.len() / 37 + 1) {
            for end in [start, start + 1, (start + 333).min(all.len()), all.len()] {
                let part = join_part(&extractor.text, &extractor.ids, &extractor.numbers, all.len(), start..end);
                assert_eq!(part.unwrap(), all.slice(start..end));
            }
        }
    }

    fn lines() -> impl Strategy<Value = Vec<u8>> {
        let piece = prop_oneof![
            prop::collection::vec(any::<u8>(), 0..6),
            "[0-9a-f]{1,70}".prop_map(String::into_bytes),
            "[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}".prop_map(String::into_bytes),
            Just(b"0123456789abcdef".to_vec()),
            "[0-9a-f]{500,1100}".prop_map(String::into_bytes),
            // Enough numbers in the same context to get a column.
            ("[a-z:= ]{1,9}", "[a-z:., ]{0,5}", prop::collection::vec("[0-9]{1,20}|[0-9a-f]{8}|[0-9]{250,260}", 1..60))
                .prop_map(|(a, b, numbers)| numbers
                    .iter()
                    .map(|n| format!("{a}{n}{b}{}", n.len()))
                    .collect::<String>()
                    .into()),
        ];
        prop::collection::vec(piece, 0..20).prop_map(|pieces| pieces.concat())
    }

    proptest! {
        #[test]
        fn split_and_join_round_trip(lines in lines()) {
            let mut extractor = Extractor::default();
            let parts = split(&mut extractor, &lines);
            if parts != Extracted::None {
                prop_assert_eq!(joined(&extractor, parts, lines.len()).unwrap(), &lines);
                prop_assert!(joined(&extractor, parts, lines.len() + 1).is_err());
                prop_assert!(extractor.ids.pop().is_none() || joined(&extractor, parts, lines.len()).is_err());
            }
        }

        #[test]
        fn any_part_is_found_and_restored(lines in lines(), spans in prop::collection::vec((any::<prop::sample::Index>(), 1usize..70), 20)) {
            let mut extractor = Extractor::default();
            let parts = split(&mut extractor, &lines);
            let numbers = if parts == Extracted::Numbers { &extractor.numbers[..] } else { &[] };
            for (start, len) in spans.into_iter().filter(|_| parts != Extracted::None) {
                let start = start.index(lines.len());
                let span = start..lines.len().min(start + len);
                let needle = &lines[span.clone()];
                let located = LocatedText::new(&extractor.text, &extractor.ids, numbers, span.end).unwrap();
                let mut restored = Vec::new();
                located.restore(span.clone(), &mut restored).unwrap();
                prop_assert_eq!(restored, needle);
                for condition in [LineCondition::literal(needle), LineCondition::literal_in_any_case(needle.to_ascii_uppercase())] {
                    let Some(hits) = find(&extractor.text, &condition, true, usize::MAX) else { continue };
                    let mut offsets = hits.into_iter().filter_map(|hit| located.offset_in_lines(hit));
                    prop_assert!(offsets.any(|offset| span.contains(&offset)), "{needle:?}");
                }
            }
        }

        #[test]
        fn hostile_parts_never_panic(text in prop::collection::vec(0u8..4, 0..60), ids in prop::collection::vec(any::<u8>(), 0..60), numbers in prop::collection::vec(0u8..4, 0..60), len in 0usize..200) {
            let _ = join(&text, &ids, &numbers, len);
            if let Ok(located) = LocatedText::new(&text, &ids, &numbers, len / 4) {
                let _ = located.restore(len / 8..len / 4, &mut Vec::new());
            }
        }
    }
}
