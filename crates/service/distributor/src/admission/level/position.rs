//! Whether the first level word of a text stands in the header, or in the message.
//!
//! A header is a row of fields, such as a time, a thread and a logger. It ends where prose begins. A logger may have a word
//! of its own in the place of the level, such as `LOG` or `SUCCESS`, and then every later word belongs to the message.

use super::{keyword::Word, named};

/// Limit on a header, including that of syslog and long names of threads.
pub(super) const BYTES_MAX: usize = 256;

/// Words that loggers write where others write `INFO` or `DEBUG`. None has the same meaning everywhere.
const OWN_WORDS: [&[u8]; 7] = [b"LOG", b"SUCCESS", b"AUDIT", b"CONFIG", b"NORMAL", b"SILLY", b"SPAM"];

/// Shorter words between bars are more often methods and components, such as `POST` and `HTTP`.
const OWN_WORD_BYTES_MIN: usize = 5;

/// What the header of a text has in the place of the level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    Level(&'static str),
    /// An unknown word, and then a message. In `LOG:  statement: set level='error'`, even a pair is part of that message.
    UnknownWord,
    /// An unknown word, and then fields, as in `AUDIT user=ann level=warn`.
    UnknownWordBeforeFields,
    /// The header has no such place, or the text has no header.
    Missing,
}

/// How surely a field of a header is the logger's own word for a level.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum OwnWord {
    No,
    /// It may also name a logger, as in `[AUDIT] [main] ERROR text`.
    Likely,
    Certain,
}

/// Reads the header of `text`, whose first level word is `word`.
pub(super) fn of_level(text: &[u8], word: Option<Word>) -> Place {
    let end = word.map_or(text.len(), |word| word.start);
    let (mut own, mut after_own) = (OwnWord::No, &b""[..]);
    // A second word in lower case makes prose. The start of the text counts as a first word.
    let (mut follows_word, mut prose_words) = (true, 0);
    let (mut start, mut previous) = (0, &b""[..]);
    for field in text[..end.min(BYTES_MAX)].split(|byte| matches!(byte, b' ' | b'\t')) {
        let after = &text[start + field.len()..];
        start += field.len() + 1;
        match field {
            [] => continue,
            // Times and numbers are the most common fields.
            [b'0'..=b'9', .., b'0'..=b'9' | b'Z'] => follows_word = false,
            _ => {
                let is_word = field.iter().all(|byte| byte.is_ascii_alphabetic() || !byte.is_ascii());
                prose_words += usize::from(is_word && follows_word && !field[0].is_ascii_uppercase());
                follows_word = is_word;
                if prose_words > 1 || begins_text(field) {
                    return own.place(after_own);
                }
                if prose_words == 0 && own != OwnWord::Certain {
                    let (name, is_set_off) = bare_name(previous, field, after);
                    // The search for words knows `NOTICE` and its like only near the start.
                    if is_set_off
                        && is_capitals(name)
                        && let Some(level) = named(name)
                    {
                        return Place::Level(level);
                    }
                    let candidate = own_word(previous, field, after);
                    if candidate > own {
                        (own, after_own) = (candidate, after);
                    }
                }
            }
        }
        previous = field;
    }
    let Some(word) = word.filter(|word| word.start < BYTES_MAX) else {
        return own.place(after_own);
    };
    let before = &text[..word.start];
    // A host and a program also make two words, as in `web shop - - - ERROR text`.
    let is_in_prose = prose_words == 1 && !matches!(previous, [.., b'-' | b'|' | b']'] | b"[");
    let is_level = !is_in_prose
        && !matches!(before, [.., b'"' | b'\'' | b'='])
        && !before.contains(&b'\n')
        && (own != OwnWord::Certain || text.len() - from_next_name(after_own).len() == word.start)
        && (is_marked(text, word) || own == OwnWord::No && follows_time(text, word));
    if is_level { Place::Level(word.level) } else { own.place(after_own) }
}

impl OwnWord {
    /// `after` is the text that follows the word.
    fn place(self, after: &[u8]) -> Place {
        if self == Self::No {
            return Place::Missing;
        }
        let next = from_next_name(after).split(|byte| *byte == b' ').next().unwrap_or_default();
        if next.starts_with(b"{") || next.contains(&b'=') { Place::UnknownWordBeforeFields } else { Place::UnknownWord }
    }
}

/// Returns true for a pair whose value goes on after a blank: `msg=got` and `query="select`.
fn begins_text(field: &[u8]) -> bool {
    let Some(equals) = field.iter().position(|byte| *byte == b'=') else { return false };
    matches!(field.split_at(equals), (b"msg" | b"message", _) | (_, [_, b'"', ..]))
}

/// Skips the blanks and the punctuation between two fields.
fn from_next_name(text: &[u8]) -> &[u8] {
    &text[text.iter().take_while(|byte| b" \t|-:[".contains(byte)).count()..]
}

/// Returns `field` without the punctuation that sets it off from other fields, and whether there is any.
fn bare_name<'a>(previous: &[u8], field: &'a [u8], after: &[u8]) -> (&'a [u8], bool) {
    match field {
        [b'[', name @ .., b']'] | [b'[', name @ .., b']', b':'] | [name @ .., b':'] => (name, true),
        _ => (field, is_column(previous, after)),
    }
}

/// Returns true between two bars or two dashes.
fn is_column(previous: &[u8], after: &[u8]) -> bool {
    matches!(previous, b"|" | b"-") && after.trim_ascii_start().starts_with(previous)
}

fn own_word(previous: &[u8], field: &[u8], after: &[u8]) -> OwnWord {
    let (name, is_set_off) = bare_name(previous, field, after);
    let is_listed = OWN_WORDS.iter().any(|word| word.eq_ignore_ascii_case(name));
    let is_bracketed = field.starts_with(b"[");
    // Two spaces pad the level to a column, as in PostgreSQL's `STATEMENT:  text`.
    let is_padded = field.ends_with(b":") && after.starts_with(b"  ");
    if is_capitals(name) && !is_bracketed && (is_listed || is_padded) {
        return OwnWord::Certain;
    }
    let is_long_column = name.len() >= OWN_WORD_BYTES_MIN && is_capitals(name) && is_column(previous, after);
    if is_long_column || is_listed && is_set_off && (is_bracketed || !field.ends_with(b":")) {
        OwnWord::Likely
    } else {
        OwnWord::No
    }
}

fn is_capitals(name: &[u8]) -> bool {
    name.len() > 2 && name.iter().all(u8::is_ascii_uppercase)
}

fn split_at_word(text: &[u8], word: Word) -> (&[u8], &[u8], &[u8]) {
    let (before, rest) = text.split_at(word.start);
    let (letters, after) = rest.split_at(rest.iter().take_while(|byte| byte.is_ascii_alphabetic()).count());
    (before, letters, after)
}

/// Returns true if capitals, punctuation or a colour set `word` off.
fn is_marked(text: &[u8], word: Word) -> bool {
    let (before, letters, after) = split_at_word(text, word);
    is_capitals(letters)
        || !matches!(before, [] | [.., b' ' | b'('])
        || matches!(after, [b':' | b']' | b'\t' | b'|', ..])
        || matches!(after.trim_ascii_start(), [b'|', ..] | [b'-', b' ', ..])
}

/// Returns true for `12:00:00 info text` and `12:00:00 [main] info text`. In `12:00:00 info cron: text`, the word is a host.
fn follows_time(text: &[u8], word: Word) -> bool {
    let (before, _, after) = split_at_word(text, word);
    let next = after.trim_ascii_start().split(|byte| *byte == b' ').next().unwrap_or_default();
    matches!(before.trim_ascii_end(), [.., b'0'..=b'9' | b'Z' | b']'])
        && before.contains(&b':')
        && !before.starts_with(b"<")
        && !next.ends_with(b":")
}
