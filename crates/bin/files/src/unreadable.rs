//! Counts the characters that are not in the encoding of their file.

use std::borrow::Cow;

use encoding_rs::{ISO_2022_JP, UTF_8};

use crate::{
    charset::{count_beyond_ascii, kanji_escape_at},
    encoding::CodePage,
};

/// The characters of a file that could not be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unreadable {
    /// The first line or record with one, such as `line 7`.
    pub first: String,
    /// The name of the file's encoding.
    pub encoding: &'static str,
    /// Their number.
    pub characters: u64,
}

/// Returns the text of a `line` that was converted from `encoding`, and the number of its unreadable characters.
pub(crate) fn text_of<'a>(line: &'a [u8], encoding: CodePage) -> (Cow<'a, str>, usize) {
    let text = String::from_utf8_lossy(line);
    let characters = match &text {
        Cow::Owned(_) => line.utf8_chunks().filter(|chunk| !chunk.invalid().is_empty()).count(),
        // The bytes of ISO-2022-JP are valid in most encodings, and those of UTF-8 in most with single bytes.
        _ if kanji_escape_at(line).is_some() => count_beyond_ascii(&ISO_2022_JP.decode_without_bom_handling(line).0),
        text if encoding == UTF_8 || text.is_ascii() => 0,
        text => match text.matches(char::REPLACEMENT_CHARACTER).count() {
            0 if encoding.is_single_byte() => misread_utf8(text, encoding).unwrap_or(0),
            replaced => replaced,
        },
    };
    (text, characters)
}

/// Returns the number of characters beyond ASCII if the original bytes of `text` were valid UTF-8.
fn misread_utf8(text: &str, encoding: CodePage) -> Option<usize> {
    // The first such word rules out most lines, which is cheaper than encoding them.
    let words = text.split(' ').filter(|word| !word.is_ascii());
    words.map(|word| str::from_utf8(&encoding.encode(word).0).ok().map(count_beyond_ascii)).sum()
}
