//! Text to search for, in any case and with wildcards.

use memchr::memmem::Finder;
use skald_model::{ByteSet, escapes};

use super::script::{self, is_boundary};
use crate::syntax::ast::SearchText;

/// Text to search, which is folded to lower case when that is first needed.
pub(super) struct Haystack<'a> {
    bytes: &'a [u8],
    folded: &'a mut Vec<u8>,
    is_folded: bool,
}

impl<'a> Haystack<'a> {
    pub(super) fn new(bytes: &'a [u8], buffer: &'a mut Vec<u8>) -> Self {
        Self { bytes, folded: buffer, is_folded: false }
    }

    pub(super) fn get(&mut self, any_case: bool) -> &[u8] {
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

/// Replaces `out` with `text` in lower case.
fn fold(text: &[u8], out: &mut Vec<u8>) {
    out.clear();
    if text.is_ascii() {
        return out.extend(text.iter().map(u8::to_ascii_lowercase));
    }
    for chunk in text.utf8_chunks() {
        for character in chunk.valid().chars() {
            out.extend_from_slice(script::fold(character).encode_utf8(&mut [0; 4]).as_bytes());
        }
        out.extend_from_slice(chunk.invalid());
    }
}

/// Returns `text` in lower case.
pub(super) fn folded(text: &str) -> String {
    text.chars().map(script::fold).collect()
}

/// Pieces of text in a fixed order, with wildcards between them.
#[derive(Clone, Debug)]
pub(super) struct Needle {
    /// Never empty. A wildcard at an end leaves an empty piece there.
    pieces: Vec<Finder<'static>>,
    pub(super) any_case: bool,
}

impl Needle {
    pub(super) fn new(text: &SearchText) -> Self {
        let finder = |piece: &str| Finder::new(piece).into_owned();
        match text {
            SearchText::Word(word) => Self { pieces: folded(word).split('*').map(finder).collect(), any_case: true },
            SearchText::Phrase(phrase) => Self { pieces: vec![finder(phrase)], any_case: false },
        }
    }

    /// Returns the pieces, in lower case if they count in any.
    pub(super) fn pieces(&self) -> impl Iterator<Item = &str> {
        self.pieces.iter().filter_map(|piece| str::from_utf8(piece.needle()).ok())
    }

    /// Returns the bytes that follow the backslash in the escapes of its characters.
    pub(super) fn escapes(&self) -> ByteSet {
        let letters: Vec<u8> = self.pieces().flat_map(str::bytes).filter_map(escapes::short_form).collect();
        ByteSet::of(&letters).or(ByteSet::of(b"u"))
    }

    /// Returns whether `text` has the pieces in their order.
    pub(super) fn has_pieces(&self, text: &mut Haystack<'_>) -> bool {
        after(&self.pieces, text.get(self.any_case), 0).is_some()
    }

    /// Returns whether `text` is the only piece.
    pub(super) fn is_all_of(&self, text: &mut Haystack<'_>) -> bool {
        matches!(&self.pieces[..], [only] if only.needle() == text.get(self.any_case))
    }

    /// Like [`Self::has_pieces`], but a wildcard stands for no white space.
    pub(super) fn is_in_a_word(&self, text: &mut Haystack<'_>) -> bool {
        let text = text.get(self.any_case);
        let has_pieces = |text: &[u8]| after(&self.pieces, text, 0).is_some();
        has_pieces(text) && (self.pieces.len() == 1 || text.split(u8::is_ascii_whitespace).any(has_pieces))
    }

    /// Like [`Self::has_pieces`], but the match must neither begin nor end within a word or a number.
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
