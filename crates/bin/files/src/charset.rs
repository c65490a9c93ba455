//! Decides the one encoding of a text that does not begin with a byte order mark, and converts the text to UTF-8.

use std::{
    cell::Cell,
    io::{self, BufRead, BufReader, Cursor, Read},
};

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::UTF_8;

use crate::{
    encoding::{CodePage, decoded},
    lines::READ_BYTES,
};

/// This many bytes decide, from the first one beyond ASCII.
const SAMPLE_BYTES_MAX: usize = 8 << 20;

/// The detector is slow, so it gets only this much of the sample.
const DETECTED_BYTES_MAX: usize = 64 << 10;

/// The detector also judges a character by this many bytes before it.
const CONTEXT_BYTES: usize = 2;

/// The encoding of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Charset {
    /// The bytes show it, or the user has named it.
    Known(CodePage),
    /// The detector has guessed it.
    Detected(CodePage),
}

impl Charset {
    /// Returns the encoding.
    pub fn encoding(self) -> CodePage {
        let (Self::Known(encoding) | Self::Detected(encoding)) = self;
        encoding
    }

    fn of_sample(sample: &[u8], given: Option<CodePage>) -> Self {
        let known = if is_utf8(sample) { Some(UTF_8) } else { given };
        known.map_or_else(|| Self::Detected(detect(sample)), Self::Known)
    }
}

/// Programs cut long values within a character, so UTF-8 may have invalid sequences. In a code page, they outnumber the
/// characters that are valid by chance.
fn is_utf8(sample: &[u8]) -> bool {
    let (mut valid, mut invalid) = (0, 0);
    for chunk in sample.utf8_chunks() {
        valid += count_beyond_ascii(chunk.valid());
        invalid += usize::from(!chunk.invalid().is_empty());
    }
    valid > 0 && valid >= invalid
}

fn detect(sample: &[u8]) -> CodePage {
    // A single line of UTF-8 would rule out most code pages.
    let is_evidence = |line: &&[u8]| str::from_utf8(line).is_err() || kanji_escape_at(line).is_some();
    let lines = sample.split_inclusive(|byte| *byte == b'\n').filter(is_evidence);
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Allow);
    // The bytes may end within a character, so they are not passed as the last.
    detector.feed(&Vec::from_iter(lines.flatten().copied().take(DETECTED_BYTES_MAX)), false);
    detector.guess(None, Utf8Detection::Deny)
}

pub(crate) fn count_beyond_ascii(text: &str) -> usize {
    text.chars().filter(|character| !character.is_ascii()).count()
}

/// ISO-2022-JP has only the bytes of ASCII, and shows by the escape sequence that begins its kanji.
pub(crate) fn kanji_escape_at(bytes: &[u8]) -> Option<usize> {
    memchr::memchr_iter(0x1b, bytes).find(|at| matches!(bytes[at + 1..], [b'$', b'B' | b'@', ..]))
}

/// A reader that passes on the ASCII at the start of a text, then decides the encoding, and converts the rest. It reads
/// ahead, so it is not for pipes.
pub(crate) struct Converted<'a> {
    text: Box<dyn Read + 'a>,
    /// The input after `text`, until it ends or the encoding is decided.
    undecided: Option<Box<dyn BufRead + 'a>>,
    /// The error of the input, which is due after `text`.
    error: Option<io::Error>,
    given: Option<CodePage>,
    charset: &'a Cell<Option<Charset>>,
}

impl<'a> Converted<'a> {
    /// The reader sets `charset` once it is decided.
    pub(crate) fn new(input: impl Read + 'a, given: Option<CodePage>, charset: &'a Cell<Option<Charset>>) -> Self {
        let undecided: Box<dyn BufRead + 'a> = Box::new(BufReader::new(input));
        Self { text: Box::new(io::empty()), undecided: Some(undecided), error: None, given, charset }
    }

    /// Returns the next block if it is ASCII, and otherwise all that is left.
    fn next_text(&mut self, mut input: Box<dyn BufRead + 'a>) -> Box<dyn Read + 'a> {
        let mut bytes = Vec::with_capacity(READ_BYTES);
        self.error = read_block(&mut input, &mut bytes).err();
        let ascii = encoding_rs::Encoding::ascii_valid_up_to(&bytes);
        let Some(first) = kanji_escape_at(&bytes[..ascii]).or((ascii < bytes.len()).then_some(ascii)) else {
            self.undecided = (self.error.is_none() && !bytes.is_empty()).then_some(input);
            return Box::new(Cursor::new(bytes));
        };
        let mut sample = bytes.split_off(first.saturating_sub(CONTEXT_BYTES));
        if self.error.is_none() {
            let room = SAMPLE_BYTES_MAX.saturating_sub(sample.len());
            self.error = (&mut input).take(room as u64).read_to_end(&mut sample).err();
        }
        let charset = Charset::of_sample(&sample, self.given);
        self.charset.set(Some(charset));
        let rest = if self.error.is_none() { input } else { Box::new(io::empty()) };
        Box::new(Cursor::new(bytes).chain(decoded(Cursor::new(sample).chain(rest), charset.encoding())))
    }
}

/// Reads on to the end of a line, so that a word or an escape sequence stays in one block.
fn read_block(input: &mut impl BufRead, block: &mut Vec<u8>) -> io::Result<()> {
    input.take(READ_BYTES as u64).read_to_end(block)?;
    input.take(READ_BYTES as u64).read_until(b'\n', block).map(drop)
}

impl Read for Converted<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        loop {
            let length = self.text.read(out)?;
            if length > 0 || out.is_empty() {
                return Ok(length);
            }
            let Some(input) = self.undecided.take() else { return self.error.take().map_or(Ok(0), Err) };
            self.text = self.next_text(input);
        }
    }
}
