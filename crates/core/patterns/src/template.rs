//! Templates: the common tokens of lines that differ only in values.

use std::{
    cmp::Reverse,
    collections::HashMap,
    hash::{Hash, Hasher},
};

use crate::{
    LINES_PER_CHECK, Line, dates,
    tokens::{Kind, Token, tokens},
    weight_of,
};

/// Number of lines from which a value shared by all of them counts as text. With fewer, it may be chance.
const CONSTANT_LINES_MIN: u64 = 10;

/// Maximum number of templates; the most frequent are kept. This bounds time and memory for unrelated lines. Their
/// patterns also match lines of the other templates.
const TEMPLATES_MAX: usize = 5000;

/// The common tokens of a set of lines. Each token matches at least one byte in every line.
#[derive(Clone, Debug)]
pub(crate) struct Template<'a> {
    pub(crate) tokens: Vec<Token<'a>>,
    pub(crate) group: &'a str,
    /// Indexes of its lines.
    pub(crate) lines: Vec<u32>,
    /// Their total weight.
    pub(crate) weight: u64,
}

/// Groups lines with equal words and signs into templates, most frequent first.
pub(crate) fn shapes<'a, E>(
    lines: &[Line<'a>],
    check_cancelled: &mut impl FnMut() -> Result<(), E>,
) -> Result<Vec<Template<'a>>, E> {
    let mut group_by_shape: HashMap<u64, usize, rapidhash::fast::RandomState> = HashMap::default();
    let mut alike: Vec<Vec<u32>> = Vec::new();
    for (index, line) in (0..).zip(lines) {
        if (index as usize).is_multiple_of(LINES_PER_CHECK) {
            check_cancelled()?;
        }
        let next = alike.len();
        let at = *group_by_shape.entry(shape(line)).or_insert(next);
        if at == next {
            alike.push(Vec::new());
        }
        alike[at].push(index);
    }
    alike.sort_by_cached_key(|alike| Reverse(weight_of(lines, alike)));
    alike.truncate(TEMPLATES_MAX);
    // Tokens take ten times as much memory as their line, so only those of the templates are kept.
    alike.into_iter().map(|alike| Template::new(lines, &alike, check_cancelled)).collect()
}

/// Hash that is equal for all lines of one template.
fn shape(line: &Line<'_>) -> u64 {
    let mut hasher = rapidhash::fast::RapidHasher::default();
    line.group.hash(&mut hasher);
    for token in tokens(line.text) {
        token.kind.hash(&mut hasher);
        if matches!(token.kind, Kind::Word | Kind::Sign) && !token.varies {
            token.text.hash(&mut hasher);
        }
    }
    hasher.finish()
}

/// Merges two token sequences of the same length.
pub(crate) fn merged_tokens<'a>(a: &[Token<'a>], b: &[Token<'a>]) -> Vec<Token<'a>> {
    let mut tokens = a.to_vec();
    tokens.iter_mut().zip(b).for_each(|(token, theirs)| token.merge(theirs));
    tokens
}

impl<'a> Template<'a> {
    /// Builds the template of the lines at the indexes `alike`, which must not be empty.
    fn new<E>(
        lines: &[Line<'a>],
        alike: &[u32],
        check_cancelled: &mut impl FnMut() -> Result<(), E>,
    ) -> Result<Self, E> {
        let Line { text, group, .. } = lines[alike[0] as usize];
        let (mut common, mut own) = (tokens(text), Vec::with_capacity(alike.len()));
        for alike in alike.chunks(LINES_PER_CHECK) {
            check_cancelled()?;
            for index in alike {
                let theirs = tokens(lines[*index as usize].text);
                // Hash collisions are extremely rare, so such lines are skipped.
                if theirs.len() == common.len() {
                    common.iter_mut().zip(&theirs).for_each(|(token, theirs)| token.merge(theirs));
                    own.push(*index);
                }
            }
        }
        Ok(Self { tokens: common, group, weight: weight_of(lines, &own), lines: own })
    }

    /// Returns the number of lines that were seen with this template.
    pub(crate) fn count(&self, lines: &[Line<'_>]) -> u64 {
        self.lines.iter().map(|&index| u64::from(lines[index as usize].count)).sum()
    }

    /// Returns the pattern that matches the template's own among all `lines`.
    pub(crate) fn pattern(&self, lines: &[Line<'_>]) -> String {
        let knows_values = self.count(lines) >= CONSTANT_LINES_MIN;
        let sign = |at: usize| self.tokens.get(at).map_or(b"".as_slice(), |token| token.text);
        let mut gaps = Vec::new();
        for (at, token) in self.tokens.iter().enumerate() {
            // `<name>` would be read as a capture.
            let is_name = at > 0 && sign(at - 1) == b"<" && sign(at + 1) == b">" && is_identifier(token.text);
            gaps.push(token.varies || is_name || token.kind == Kind::Value && !knows_values);
        }
        dates::mark(&self.tokens, &mut gaps);
        let mut text = String::new();
        let mut after_gap = false;
        for (token, is_gap) in self.tokens.iter().zip(gaps) {
            match std::str::from_utf8(token.text) {
                Ok(fixed) if !is_gap => text.push_str(fixed),
                _ if after_gap => {}
                _ => text.push_str("<_>"),
            }
            after_gap = is_gap;
        }
        text
    }
}

pub(crate) fn is_identifier(text: &[u8]) -> bool {
    text.iter().all(|byte| byte.is_ascii_alphanumeric() || *byte == b'_')
        && text.first().is_some_and(|byte| !byte.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::never_cancelled;

    #[test]
    fn lines_that_differ_in_values_are_one_shape() {
        let table: [(&[&str], &[&str]); 11] = [
            (&["took 5ms", "took 17ms", "failed"], &["took <_>", "failed"]),
            (&["GET /a HTTP/1.1"; 10], &["GET /a HTTP/1.1"]),
            (&["GET /a HTTP/1.1"], &["GET /a HTTP/<_>"]),
            (&["<b>x</b> <1> <_>"], &["<<_>>x</b> <<_>> <<_>>"]),
            (&["a  7 b", "a 77 b"], &["a<_> b"]),
            (&["Dec  9 06:55:46 host sshd: bye"; 10], &["<_> host sshd: bye"]),
            (&["[Mon, 05 Dec 2005] up"; 10], &["[<_>] up"]),
            (&["[10/Oct/2000:13:55:36 -0700] 200"; 10], &["[<_>] 200"]),
            (&["17/06/09 20:11:11 INFO 1/2"; 10], &["<_> INFO 1/2"]),
            (&["May fail 3 times"; 10], &["May fail 3 times"]),
            (&[""], &[""]),
        ];
        for (lines, expect) in table {
            let lines: Vec<Line<'_>> = lines.iter().map(|text| Line::new(text.as_bytes(), "")).collect();
            let patterns: Vec<String> =
                shapes(&lines, &mut never_cancelled).unwrap().iter().map(|template| template.pattern(&lines)).collect();
            assert_eq!(patterns, expect);
        }
    }

    #[test]
    fn rare_shapes_are_left_out() {
        let word = |i: usize| "abcdefghijklmnopqrstuvwxyz"[i % 26..=i % 26].repeat(i / 26 % 60 + 1);
        let mut texts: Vec<String> = (0..2 * TEMPLATES_MAX).map(|i| word(i) + &"+".repeat(i / 1560)).collect();
        texts.extend(["often".to_owned(), "often".to_owned()]);
        let lines: Vec<Line<'_>> = texts.iter().map(|text| Line::new(text.as_bytes(), "")).collect();
        let shapes = shapes(&lines, &mut never_cancelled).unwrap();
        assert_eq!((shapes.len(), &shapes[0].lines[..]), (TEMPLATES_MAX, &[10_000, 10_001][..]));
    }
}
