//! Decides the encoding of a file without a byte order mark. ASCII settles nothing, so the sample begins at the first
//! other byte, however late that comes.

use std::{
    borrow::Cow,
    cell::Cell,
    collections::BTreeSet,
    io::{self, BufRead, BufReader, Cursor, Read},
};

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{ISO_2022_JP, UTF_8, WINDOWS_1252};

use crate::{
    decode::Decoded,
    encoding::CodePage,
    lines::{LINE_BYTES_MAX, READ_BYTES},
    records::Lookahead,
};

/// Length of the sample, and of the part of its lines beyond ASCII that the detector gets.
const SAMPLE_BYTES: u64 = 1 << 20;
const EVIDENCE_BYTES_MAX: usize = 16 << 10;

/// The detector always names an encoding. With fewer distinct characters than this, it is too often wrong.
const CHARACTERS_MIN: usize = 5;

const ESCAPE: u8 = 0x1b;

/// The signs beyond ASCII that are common in text.
const PUNCTUATION: &str = "\u{a0}€£§©®°±·«»¿¡–—‘’‚“”„•…™№\u{3000}、。「」【】（），：；！？・～";

/// The decision about a file's encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Charset {
    /// The bytes prove it, or the user has named it.
    Known(CodePage),
    /// The detector has chosen it.
    Detected(CodePage),
    /// The text is no UTF-8, but is read as such. This is the detector's guess.
    Unknown(CodePage),
}

impl Charset {
    /// Returns the encoding in which the text is read.
    pub fn encoding(self) -> CodePage {
        match self {
            Self::Known(encoding) | Self::Detected(encoding) => encoding,
            Self::Unknown(_) => UTF_8,
        }
    }
}

/// The user's encoding.
#[derive(Clone, Copy)]
pub(crate) struct Given {
    pub(crate) encoding: CodePage,
    /// False if it was given for a folder, whose files may differ.
    pub(crate) is_for_file: bool,
}

/// A reader that converts text to UTF-8, and leaves its decision in `charset`.
pub(crate) struct Detecting<'a> {
    pub(crate) input: Box<dyn Read + 'a>,
    pub(crate) given: Option<Given>,
    pub(crate) charset: &'a Cell<Option<Charset>>,
}

impl Read for Detecting<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if self.charset.get().is_some() {
            return self.input.read(out);
        }
        let room = out.len().saturating_sub(2).max(out.len().min(1));
        let mut length = self.input.read(&mut out[..room])?;
        // An escape sequence must not be cut.
        while length < out.len() && matches!(out[..length], [.., ESCAPE] | [.., ESCAPE, b'$']) {
            match self.input.read(&mut out[length..=length])? {
                0 => break,
                more => length += more,
            }
        }
        if out[..length].is_ascii() && !has_kanji(&out[..length]) {
            return Ok(length);
        }
        let rest = std::mem::replace(&mut self.input, Box::new(io::empty()));
        let mut text = Lookahead::new(Box::new(Cursor::new(out[..length].to_vec()).chain(rest)));
        let mut sample = Vec::new();
        text.replay().take(SAMPLE_BYTES).read_to_end(&mut sample)?;
        let charset = decide(&sample, self.given);
        self.charset.set(Some(charset));
        let (input, encoding) = (text.into_reader(), charset.encoding());
        self.input = if encoding.is_single_byte() || encoding == ISO_2022_JP {
            let input = BufReader::with_capacity(READ_BYTES, input);
            Box::new(ByLine { input, encoding, text: Cursor::default() })
        } else {
            Decoded::boxed(input, encoding)
        };
        self.input.read(out)
    }
}

/// A reader that converts a code page of single bytes or ISO-2022-JP, except in lines of UTF-8. Otherwise one name in such an
/// encoding would garble the rest of a file.
struct ByLine<R> {
    input: R,
    encoding: CodePage,
    text: Cursor<Vec<u8>>,
}

impl<R: BufRead> Read for ByLine<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if self.text.fill_buf()?.is_empty() {
            // Only whole lines are taken from the buffer, so that an error after them does not lose them.
            let mut bytes = Vec::new();
            match memchr::memrchr(b'\n', self.input.fill_buf()?) {
                Some(last) => (&mut self.input).take(last as u64 + 1).read_to_end(&mut bytes)?,
                None => (&mut self.input).take(LINE_BYTES_MAX as u64).read_until(b'\n', &mut bytes)?,
            };
            // A short word in another script may be valid UTF-8 by chance.
            let encoding = self.encoding;
            let is_certain = |line: &str| {
                encoding == WINDOWS_1252 || line.chars().filter(|c| !c.is_ascii()).count() >= CHARACTERS_MIN
            };
            let lines = bytes.split_inclusive(|byte| *byte == b'\n').map(|line| match str::from_utf8(line) {
                _ if encoding == ISO_2022_JP => with_kanji(line).into(),
                Ok(text) if text.is_ascii() || is_certain(text) => Cow::Borrowed(text),
                _ => encoding.decode_without_bom_handling(line).0,
            });
            self.text = Cursor::new(lines.collect::<String>().into_bytes());
        }
        self.text.read(out)
    }
}

/// ISO-2022-JP has only the bytes of ASCII. Colour codes begin with the same byte as its escape sequences, and also have its
/// `ESC ( B`, so only its switch to kanji proves it.
fn has_kanji(text: &[u8]) -> bool {
    kanji_start(text).is_some()
}

fn kanji_start(text: &[u8]) -> Option<usize> {
    memchr::memchr_iter(ESCAPE, text).find(|at| matches!(text[at + 1..], [b'$', b'B' | b'@', ..]))
}

/// Decodes only the runs of kanji in a line, so that its colour codes and its UTF-8 stay.
fn with_kanji(mut line: &[u8]) -> String {
    let mut text = String::new();
    while let Some(start) = kanji_start(line) {
        let (before, run) = line.split_at(start);
        let len =
            run.iter().skip(1).position(|byte| matches!(*byte, ESCAPE | b'\r' | b'\n')).map_or(run.len(), |at| at + 1);
        text += &String::from_utf8_lossy(before);
        text += &ISO_2022_JP.decode_without_bom_handling(&run[..len]).0;
        line = match &run[len..] {
            [ESCAPE, b'(', b'B' | b'J', rest @ ..] | rest => rest,
        };
    }
    text + &String::from_utf8_lossy(line)
}

fn decide(sample: &[u8], given: Option<Given>) -> Charset {
    if has_kanji(sample) && is_mostly_utf8(sample) {
        return given
            .filter(|it| it.is_for_file)
            .map_or(Charset::Detected(ISO_2022_JP), |it| Charset::Known(it.encoding));
    }
    let lines = || sample.split_inclusive(|byte| *byte == b'\n');
    let (valid, invalid): (Vec<&[u8]>, Vec<&[u8]>) =
        lines().filter(|line| !line.is_ascii()).partition(|line| is_mostly_utf8(line));
    if invalid.len() * 4 <= valid.len() {
        return Charset::Known(UTF_8);
    }
    let evidence: Vec<u8> =
        invalid.iter().flat_map(|line| without_long_start(line)).copied().take(EVIDENCE_BYTES_MAX).collect();
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(&evidence, false);
    let guess = detector.guess(None, Utf8Detection::Deny);
    let is_mixed = valid.len() * 4 > invalid.len();
    // The detector takes some short East Asian texts for Thai or Cyrillic, whose words also have odd lengths.
    let is_in_pairs = evidence.split(u8::is_ascii).all(|run| run.len().is_multiple_of(2));
    let is_suspect = is_in_pairs && guess.is_single_byte() && guess != WINDOWS_1252;
    let is_likely = !is_mixed && !is_suspect && decoded(&evidence, guess).is_some_and(|text| is_language(&text, guess));
    if let Some(Given { encoding, is_for_file }) = given {
        // An encoding of single bytes decodes anything.
        let fits = decoded(&evidence, encoding).is_some() && (guess.is_single_byte() || !encoding.is_single_byte());
        if is_for_file || fits || !is_likely {
            return Charset::Known(encoding);
        }
    }
    // Logs quote what clients send, which may be any bytes.
    let is_rare = invalid.len() <= (lines().count() / 100).max(2) && invalid.len() * 2 <= lines().count();
    match is_likely {
        true => Charset::Detected(guess),
        false if is_rare && guess.is_single_byte() => Charset::Known(UTF_8),
        false => Charset::Unknown(guess),
    }
}

/// Loggers cut long lines within a character, and so does the end of a sample.
fn is_mostly_utf8(line: &[u8]) -> bool {
    if str::from_utf8(line).err().is_none_or(|error| error.error_len().is_none()) {
        return true;
    }
    let valid = line.utf8_chunks().flat_map(|chunk| chunk.valid().chars()).filter(|c| !c.is_ascii()).count();
    valid >= 4 * line.utf8_chunks().filter(|chunk| !chunk.invalid().is_empty()).count()
}

/// The detector needs only the letters next to those beyond ASCII.
fn without_long_start(line: &[u8]) -> &[u8] {
    &line[line.iter().take_while(|byte| byte.is_ascii()).count().saturating_sub(8)..]
}

/// Returns the text, unless it has errors before its last character.
fn decoded(bytes: &[u8], encoding: CodePage) -> Option<String> {
    let text = encoding.decode_without_bom_handling(bytes).0;
    let text = text.strip_suffix(char::REPLACEMENT_CHARACTER).unwrap_or(&text);
    (!text.contains(char::REPLACEMENT_CHARACTER)).then(|| text.to_owned())
}

/// Returns whether the characters beyond ASCII form words, and are enough to go by.
fn is_language(text: &str, encoding: CodePage) -> bool {
    let characters: Vec<char> = format!(" {text} ").chars().collect();
    let (mut all, mut odd, mut distinct) = (0, 0, BTreeSet::new());
    for window in characters.windows(3).filter(|window| !window[1].is_ascii()) {
        let (before, c, after) = (window[0], window[1], window[2]);
        let is_thai = ('\u{e01}'..='\u{e5b}').contains(&c);
        let is_letter = (c.is_alphabetic() || is_thai) && !(c.is_uppercase() && before.is_lowercase());
        // Western words consist mostly of ASCII.
        let is_placed = encoding != WINDOWS_1252
            || c != 'ÿ' && (before.is_ascii_alphabetic() || after.is_ascii_alphabetic() || "àèé".contains(c));
        all += 1;
        odd += usize::from(!(is_letter && is_placed || PUNCTUATION.contains(c)));
        distinct.insert(c);
    }
    odd * 10 <= all && (encoding == WINDOWS_1252 || distinct.len() >= CHARACTERS_MIN)
}
