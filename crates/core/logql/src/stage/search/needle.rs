//! Text to search for, in any case and with wildcards.

use std::fmt::Write;

use memchr::memmem::Finder;
use skald_model::{LineCondition, escapes};

use crate::syntax::ast::SearchText;

/// The characters that common writers of JSON escape, besides quotes, backslashes and control characters: none; those
/// of Python; those of PHP; those of Go.
const JSON_WRITERS: [fn(char) -> bool; 4] =
    [|_| false, |c| !c.is_ascii(), |c| !c.is_ascii() || c == '/', |c| matches!(c, '<' | '>' | '&')];

/// Text to search, which is folded to lower case when that is first needed.
pub(super) struct Haystack<'a> {
    pub(super) bytes: &'a [u8],
    folded: &'a mut Vec<u8>,
    is_folded: bool,
}

impl<'a> Haystack<'a> {
    pub(super) fn new(bytes: &'a [u8], buffer: &'a mut Vec<u8>) -> Self {
        Self { bytes, folded: buffer, is_folded: false }
    }

    fn get(&mut self, any_case: bool) -> &[u8] {
        skald_job::spend(1 + self.bytes.len());
        if !any_case {
            return self.bytes;
        }
        if !std::mem::replace(&mut self.is_folded, true) {
            fold(self.bytes, self.folded);
        }
        self.folded
    }
}

/// Replaces `out` with `text` in lower case. No other character becomes ASCII, so that escapes cannot hide ASCII text.
fn fold(text: &[u8], out: &mut Vec<u8>) {
    out.clear();
    if text.is_ascii() {
        return out.extend(text.iter().map(u8::to_ascii_lowercase));
    }
    for chunk in text.utf8_chunks() {
        for character in chunk.valid().chars() {
            if character.is_ascii() {
                out.push(character.to_ascii_lowercase() as u8);
                continue;
            }
            let mut lower = character.to_lowercase();
            let is_simple = lower.len() == 1;
            let lower = lower.next().filter(|lower| is_simple && !lower.is_ascii());
            out.extend_from_slice(lower.unwrap_or(character).encode_utf8(&mut [0; 4]).as_bytes());
        }
        out.extend_from_slice(chunk.invalid());
    }
}

/// A piece of a [`Needle`] that is not empty.
pub(crate) struct Piece {
    pub(crate) text: Vec<u8>,
    pub(crate) any_case: bool,
    /// True if a wildcard joins it to others, so that the whole word around it matters.
    pub(crate) has_wildcard: bool,
}

/// Pieces of text in a fixed order, with wildcards between them.
#[derive(Clone, Debug)]
pub(super) struct Needle {
    /// Never empty. A wildcard at an end leaves an empty piece there.
    pieces: Vec<Finder<'static>>,
    any_case: bool,
}

impl Needle {
    pub(super) fn new(text: &SearchText) -> Self {
        match text {
            SearchText::Word(word) => Self::of(word.split('*'), true),
            SearchText::Phrase(phrase) => Self::of([phrase.as_str()], false),
        }
    }

    fn of<'a>(pieces: impl IntoIterator<Item = &'a str>, any_case: bool) -> Self {
        let mut buffer = Vec::new();
        let finder = |piece: &str| Finder::new(Haystack::new(piece.as_bytes(), &mut buffer).get(any_case)).into_owned();
        Self { pieces: pieces.into_iter().map(finder).collect(), any_case }
    }

    /// Returns a needle for `text` as it is, and for each way in which it is commonly written in a JSON string.
    pub(super) fn spellings(text: &SearchText) -> Vec<Self> {
        let (SearchText::Word(typed) | SearchText::Phrase(typed)) = text;
        let mut cases = vec![typed.clone()];
        // An escape has no case that could be folded, so the usual ones are tried.
        if matches!(text, SearchText::Word(_)) && !typed.is_ascii() {
            let (first, rest) = typed.split_at(typed.ceil_char_boundary(1));
            cases.extend([typed.to_lowercase(), typed.to_uppercase(), first.to_uppercase() + &rest.to_lowercase()]);
        }
        let is_escaped = |spelling: &String| spelling.contains('\\');
        let mut spellings = vec![typed.clone()];
        let in_json = cases.iter().flat_map(|case| JSON_WRITERS.map(|escapes| as_json(case, escapes)));
        for escaped in in_json.filter(is_escaped) {
            if !spellings.contains(&escaped) {
                spellings.push(escaped);
            }
        }
        let same_kind = if matches!(text, SearchText::Word(_)) { SearchText::Word } else { SearchText::Phrase };
        spellings.into_iter().map(|spelling| Self::new(&same_kind(spelling))).collect()
    }

    /// Returns a needle for the parts of `text` that no writer escapes.
    pub(super) fn plain_parts(text: &str) -> Self {
        Self::of(text.split(|character| !escapes::is_plain(character)), true)
    }

    /// Returns a condition that holds for all text in which the needle is found.
    pub(super) fn condition(&self) -> LineCondition {
        let literal = |piece: &Finder<'_>| match self.any_case {
            true => LineCondition::literal_in_any_case(piece.needle()),
            false => LineCondition::literal(piece.needle()),
        };
        LineCondition::all(self.pieces.iter().map(literal))
    }

    pub(super) fn pieces(&self) -> impl Iterator<Item = Piece> {
        let texts = self.pieces.iter().map(Finder::needle).filter(|text| !text.is_empty());
        texts.map(|text| Piece { text: text.to_vec(), any_case: self.any_case, has_wildcard: self.pieces.len() > 1 })
    }

    /// Returns whether `text` has the pieces in their order.
    pub(super) fn is_in(&self, text: &mut Haystack<'_>) -> bool {
        after(&self.pieces, text.get(self.any_case), 0).is_some()
    }

    /// Like [`Self::is_in`], but a wildcard stands for no white space.
    pub(super) fn is_in_a_word(&self, text: &mut Haystack<'_>) -> bool {
        let text = text.get(self.any_case);
        let has_pieces = |text: &[u8]| after(&self.pieces, text, 0).is_some();
        has_pieces(text) && (self.pieces.len() == 1 || text.split(u8::is_ascii_whitespace).any(has_pieces))
    }

    /// Like [`Self::is_in`], but the match must neither begin nor end within a word or a number.
    pub(super) fn is_whole_in(&self, text: &mut Haystack<'_>) -> bool {
        let text = text.get(self.any_case);
        let ends_well = |piece: &Finder<'_>, start: usize| is_boundary(text, start + piece.needle().len());
        match &self.pieces[..] {
            [first, middle @ .., last] => starts(first, text, 0)
                .find(|start| is_boundary(text, *start))
                .and_then(|start| after(middle, text, start + first.needle().len()))
                .is_some_and(|from| starts(last, text, from).any(|start| ends_well(last, start))),
            pieces => pieces
                .iter()
                .all(|only| starts(only, text, 0).any(|start| is_boundary(text, start) && ends_well(only, start))),
        }
    }
}

/// Returns the position after the first occurrence of all `pieces`, one after the other, from `from` on.
fn after(pieces: &[Finder<'_>], text: &[u8], from: usize) -> Option<usize> {
    pieces.iter().try_fold(from, |at, piece| Some(at + piece.find(&text[at..])? + piece.needle().len()))
}

/// Returns the start of each occurrence from `from` on. They may overlap.
fn starts<'a>(piece: &'a Finder<'_>, text: &'a [u8], from: usize) -> impl Iterator<Item = usize> + 'a {
    let next = move |from: usize| {
        skald_job::spend(1 + piece.needle().len());
        Some(from + piece.find(text.get(from..)?)?)
    };
    std::iter::successors(next(from), move |start| next(start + 1))
}

/// Returns false if `at` is within a word, or next to a dot between digits.
fn is_boundary(text: &[u8], at: usize) -> bool {
    let in_word = |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b'_';
    match text.split_at(at) {
        ([.., before], [next, ..]) if in_word(before) && in_word(next) => false,
        ([.., b'0'..=b'9'], [b'.', b'0'..=b'9', ..]) | ([.., b'0'..=b'9', b'.'], [b'0'..=b'9', ..]) => false,
        _ => true,
    }
}

/// Returns `text` as the content of a JSON string, in which the characters that `escapes` picks are escaped too.
fn as_json(text: &str, escapes: fn(char) -> bool) -> String {
    let mut out = String::new();
    for character in text.chars() {
        match character {
            '"' | '\\' => out.extend(['\\', character]),
            '\n' => out.push_str(r"\n"),
            '\t' => out.push_str(r"\t"),
            _ if !escapes(character) => out.push(character),
            '/' => out.push_str(r"\/"),
            _ => character.encode_utf16(&mut [0; 2]).iter().for_each(|unit| _ = write!(out, "\\u{unit:04x}")),
        }
    }
    out
}
