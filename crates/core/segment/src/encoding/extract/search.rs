//! Searches the text of a page without restoring its identifiers and numbers.

use std::cell::OnceCell;

use memchr::memmem::Finder;
use skald_model::LineCondition;

use super::ids::{DIGITS_MIN, is_digit};

/// Maximum number of alternatives to search for. More would take longer than decoding the rest of the page.
const SEARCHES_MAX: usize = 16;
/// A search ends early once it has this many hits more than their maximum allows for the text so far.
const HITS_AHEAD_MAX: usize = 128;
/// The Kelvin sign and the long s, the only non-ASCII characters that fold to ASCII letters.
const ODD_CASES: [&str; 2] = ["\u{212a}", "\u{17f}"];

/// Returns ascending offsets in `text`, with at least one in each line that meets `condition`. Returns `None` if it
/// cannot tell, or if they seem to be more than `hits_max`.
///
/// `text` holds all lines, with markers in place of identifiers and numbers if `is_extracted`.
pub(crate) fn find(text: &[u8], condition: &LineCondition, is_extracted: bool, hits_max: usize) -> Option<Vec<usize>> {
    let mut hits = Search { text, is_extracted, folded: OnceCell::new() }.hits(condition, hits_max)?;
    hits.sort_unstable();
    Some(hits)
}

/// Lowercases `text` for a search of ASCII that ignores case. Returns `None` if that would change its length.
pub(crate) fn fold_case(text: &[u8]) -> Option<Vec<u8>> {
    let is_plain = text.is_ascii() || !has_odd_cases(text);
    is_plain.then(|| text.iter().map(u8::to_ascii_lowercase).collect())
}

/// Returns whether `text` has a character beyond ASCII that folds to an ASCII letter.
pub(crate) fn has_odd_cases(text: &[u8]) -> bool {
    // Their first bytes are rare, so one pass for both is cheapest.
    let [a, b] = ODD_CASES.map(|odd| odd.as_bytes()[0]);
    memchr::memchr2_iter(a, b, text).any(|at| ODD_CASES.iter().any(|odd| text[at..].starts_with(odd.as_bytes())))
}

struct Search<'t> {
    text: &'t [u8],
    is_extracted: bool,
    folded: OnceCell<Option<Vec<u8>>>,
}

impl Search<'_> {
    fn hits(&self, condition: &LineCondition, hits_max: usize) -> Option<Vec<usize>> {
        match condition {
            LineCondition::Literal { bytes, case_insensitive: false } => self.literal(self.text, bytes, hits_max),
            LineCondition::Literal { bytes, .. } if bytes.is_ascii() => {
                let folded = self.folded.get_or_init(|| fold_case(self.text)).as_ref()?;
                self.literal(folded, &bytes.to_ascii_lowercase(), hits_max)
            }
            LineCondition::All(parts) => rarest(parts, hits_max, |part, hits_max| self.hits(part, hits_max)),
            LineCondition::Any(parts) if parts.len() <= SEARCHES_MAX => {
                let mut hits = Vec::new();
                for part in parts {
                    hits.extend(self.hits(part, hits_max - hits.len())?);
                }
                Some(hits)
            }
            _ => None,
        }
    }

    fn literal(&self, text: &[u8], literal: &[u8], hits_max: usize) -> Option<Vec<usize>> {
        let parts = if self.is_extracted { stable_parts(literal) } else { vec![literal] };
        rarest(&parts, hits_max, |part, hits_max| occurrences(text, part, hits_max))
    }
}

/// Returns the hits of the part that has fewest.
fn rarest<T>(parts: &[T], hits_max: usize, find: impl Fn(&T, usize) -> Option<Vec<usize>>) -> Option<Vec<usize>> {
    let mut fewest: Option<Vec<usize>> = None;
    for part in parts.iter().take(SEARCHES_MAX) {
        let hits_max = match &fewest {
            Some(hits) if hits.is_empty() => break,
            // Slightly fewer hits are not worth a search through the whole text.
            Some(hits) => hits.len() / 2,
            None => hits_max,
        };
        fewest = find(part, hits_max).or(fewest);
    }
    fewest
}

fn occurrences(text: &[u8], literal: &[u8], hits_max: usize) -> Option<Vec<usize>> {
    let finder = Finder::new(literal);
    let bytes_per_hit = text.len() / hits_max.max(1);
    let mut hits = Vec::new();
    let mut from = 0;
    while let Some(distance) = finder.find(text.get(from..)?) {
        let at = from + distance;
        if hits.len() == hits_max || hits.len().saturating_sub(HITS_AHEAD_MAX) * bytes_per_hit > at {
            return None;
        }
        hits.push(at);
        // An occurrence across the end of a line may overlap one in the next line.
        from = at + 1;
    }
    Some(hits)
}

/// Returns the parts of `literal` that remain in the text of any line that contains it.
///
/// Only words of lowercase hexadecimal digits are extracted: numbers, which contain a decimal digit; identifiers, which
/// are long; and UUIDs, which have dashes too. A word at either end of the literal may continue in the line, so it
/// counts as extractable.
pub(crate) fn stable_parts(literal: &[u8]) -> Vec<&[u8]> {
    let mut parts = Vec::new();
    let mut start = 0;
    let mut at = 0;
    while at < literal.len() {
        let word = literal[at..].iter().take_while(|&&byte| is_digit(byte) || byte == b'-').count();
        let end = at + word;
        let is_interior = at > 0 && end < literal.len();
        let is_removable = !is_interior || word >= DIGITS_MIN || literal[at..end].iter().any(u8::is_ascii_digit);
        if word > 0 && is_removable {
            parts.push(&literal[start..at]);
            start = end;
        }
        at = end.max(at + 1);
    }
    parts.push(&literal[start..]);
    parts.retain(|part| !part.is_empty());
    // Longer parts are faster to search for.
    parts.sort_by_key(|part| std::cmp::Reverse(part.len()));
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_alternatives_are_searched_for() {
        let condition =
            |count: usize| LineCondition::any((0..count).map(|i| LineCondition::literal(format!("<{i}>").as_bytes())));
        assert_eq!(find(b"text", &condition(SEARCHES_MAX), false, 2), Some(vec![]));
        assert_eq!(find(b"<3> <0>", &condition(SEARCHES_MAX), false, 2), Some(vec![0, 4]));
        assert_eq!(find(b"<3> <0> <1>", &condition(SEARCHES_MAX), false, 2), None, "too many hits");
        assert_eq!(find(b"text", &condition(SEARCHES_MAX + 1), false, 2), None, "too many to search");
    }

    #[test]
    fn the_rarest_required_text_gives_the_hits() {
        let both = LineCondition::literal(*b"xx").and(LineCondition::literal_in_any_case(*b"Ok"));
        assert_eq!(find(b"xxxx oK", &both, false, 9), Some(vec![5]));
        assert_eq!(find("xxxx o\u{212a}".as_bytes(), &both, false, 9), Some(vec![0, 1, 2]));
        assert_eq!(find(b"ok ok", &both, false, 1), Some(vec![]));
    }

    #[test]
    fn stable_parts_exclude_extractable_digits() {
        let cases: [(&str, &[&str]); 9] = [
            ("~~", &["~~"]),
            ("error", &["rror"]),
            ("GET /api", &["GET /api"]),
            ("level=debug msg", &["level=debug msg"]),
            ("user_id=123 took", &["user_id=", " took"]),
            ("x-y", &["x-y"]),
            ("id=abcdefabcdefabcdef;", &["id=", ";"]),
            ("0123abc", &[]),
            ("status 5", &["status "]),
        ];
        for (literal, expect) in cases {
            let parts: Vec<_> =
                stable_parts(literal.as_bytes()).iter().map(|part| str::from_utf8(part).unwrap()).collect();
            assert_eq!(parts, expect, "{literal}");
        }
    }
}
