//! Converts the lines of a text that are not UTF-8. All other lines stay as they are, so that one bad byte, or one program
//! with another encoding, does not garble the rest of a file.

use std::{
    cell::Cell,
    io::{self, BufRead, Cursor, Read},
    mem,
};

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::UTF_8;

use crate::{
    encoding::CodePage,
    lines::{LINE_BYTES_MAX, READ_BYTES},
    records::Lookahead,
};

/// The detector gets the lines to convert within this many bytes after the first, until it has [`EVIDENCE_BYTES_MAX`].
const SAMPLE_BYTES: usize = 1 << 20;
const EVIDENCE_BYTES_MAX: usize = 64 << 10;

/// Two bytes of a code page may happen to be a character of UTF-8, in East Asian ones often. In a line, there are hardly
/// ever more of these for each invalid sequence.
const VALID_BY_CHANCE_MAX: usize = 3;

/// The encoding of a file's lines that are not UTF-8.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Charset {
    /// The bytes prove it, or the user has named it.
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
}

/// A reader that converts text to UTF-8 line by line.
pub(crate) struct ByLine<'a> {
    input: Box<dyn Read + 'a>,
    given: Option<CodePage>,
    /// Set at the first line to convert.
    charset: &'a Cell<Option<Charset>>,
    /// The converted lines so far, less those of UTF-8 beyond ASCII.
    converted_lead: i64,
    /// The start of a line whose end is not read yet.
    pending: Vec<u8>,
    /// The error of the input, which is due after the text before it.
    error: Option<io::Error>,
    text: Cursor<Vec<u8>>,
}

impl<'a> ByLine<'a> {
    /// Without a `given` encoding, the reader looks ahead, so `input` must not be a pipe.
    pub(crate) fn new(input: Box<dyn Read + 'a>, given: Option<CodePage>, charset: &'a Cell<Option<Charset>>) -> Self {
        Self { input, given, charset, converted_lead: 0, pending: Vec::new(), error: None, text: Cursor::default() }
    }

    /// Reads whole lines. Returns none at the end of the input, or before its error.
    fn next_lines(&mut self) -> Vec<u8> {
        if self.error.is_some() {
            return Vec::new();
        }
        let mut bytes = mem::take(&mut self.pending);
        while self.error.is_none() {
            let start = bytes.len();
            bytes.resize(start + READ_BYTES, 0);
            let read = self.input.read(&mut bytes[start..]);
            bytes.truncate(start + read.as_ref().map_or(0, |length| *length));
            match read {
                Ok(0) => break,
                Err(error) if error.kind() != io::ErrorKind::Interrupted => self.error = Some(error),
                _ => {}
            }
            let mut last = memchr::memrchr(b'\n', &bytes[start..]).map(|at| start + at);
            if last.is_none() && (bytes.len() >= LINE_BYTES_MAX || self.error.is_some()) {
                // One line of JSON may hold all records. A byte below the digits is never part of a longer character.
                last = bytes.iter().rposition(|byte| *byte < b'0').or(bytes.len().checked_sub(1));
            }
            if let Some(last) = last {
                self.pending = bytes.split_off(last + 1);
                break;
            }
        }
        bytes
    }

    fn convert(&mut self, lines: &[u8]) -> Vec<u8> {
        let mut text = Vec::with_capacity(lines.len());
        for line in lines.split_inclusive(|byte| *byte == b'\n') {
            let encoding = if needs_conversion(line) { self.encoding(lines) } else { UTF_8 };
            let is_code_page_likely = self.converted_lead > 0 || !encoding.is_single_byte();
            if encoding == UTF_8 || is_damaged_utf8(line, is_code_page_likely) {
                self.converted_lead -= i64::from(!line.is_ascii());
                text.extend_from_slice(line);
            } else {
                self.converted_lead += 1;
                text.extend_from_slice(encoding.decode_without_bom_handling(line).0.as_bytes());
            }
        }
        text
    }

    /// Returns the encoding. The first call decides it, from the current `lines` and those after them.
    fn encoding(&mut self, lines: &[u8]) -> CodePage {
        let known = self.charset.get().or(self.given.map(Charset::Known));
        let charset = known.unwrap_or_else(|| Charset::Detected(self.detect(lines)));
        self.charset.set(Some(charset));
        charset.encoding()
    }

    fn detect(&mut self, lines: &[u8]) -> CodePage {
        let mut rest = Lookahead::new(mem::replace(&mut self.input, Box::new(io::empty())));
        let mut sample = [lines, &self.pending].concat();
        // The end of a sample may cut a character, which would make a line of UTF-8 invalid.
        if matches!(rest.replay().take(SAMPLE_BYTES as u64).read_to_end(&mut sample), Ok(SAMPLE_BYTES)) {
            sample.truncate(memchr::memrchr(b'\n', &sample).map_or(0, |last| last + 1).max(lines.len()));
        }
        self.input = Box::new(rest.into_reader());
        let mut evidence = Vec::new();
        for line in sample.split_inclusive(|byte| *byte == b'\n') {
            if evidence.len() < EVIDENCE_BYTES_MAX && needs_conversion(line) && !is_damaged_utf8(line, false) {
                evidence.extend_from_slice(line);
            }
        }
        let mut detector = EncodingDetector::new(Iso2022JpDetection::Allow);
        detector.feed(&evidence, true);
        detector.guess(None, Utf8Detection::Allow)
    }
}

impl Read for ByLine<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while self.text.fill_buf()?.is_empty() {
            let lines = self.next_lines();
            if lines.is_empty() {
                return self.error.take().map_or(Ok(0), Err);
            }
            self.text = Cursor::new(self.convert(&lines));
        }
        self.text.read(out)
    }
}

/// Programs cut long values within a character. Returns whether `line` has enough valid characters to be such UTF-8, rather
/// than text in a code page.
fn is_damaged_utf8(line: &[u8], is_code_page_likely: bool) -> bool {
    let (mut valid, mut invalid) = (0, 0);
    for chunk in line.utf8_chunks() {
        valid += chunk.valid().chars().filter(|c| !c.is_ascii()).count();
        invalid += usize::from(!chunk.invalid().is_empty());
    }
    if is_code_page_likely { valid > invalid * VALID_BY_CHANCE_MAX } else { valid >= invalid.max(1) }
}

/// ISO-2022-JP has only the bytes of ASCII, and shows by the escape sequence that begins its kanji.
fn needs_conversion(line: &[u8]) -> bool {
    if line.is_ascii() {
        return memchr::memchr_iter(0x1b, line).any(|at| line.get(at + 1) == Some(&b'$'));
    }
    str::from_utf8(line).is_err()
}
