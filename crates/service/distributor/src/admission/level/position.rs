//! Whether the first level word of a text stands in the header, or in the message.
//!
//! A header is a row of fields, such as a time, a thread and a logger. It ends where prose begins. A logger may have a word
//! of its own in the place of the level, such as `LOG` or `SUCCESS`, and then the later words belong to the message.
//!
//! Where a field can be read in two ways, the reading that keeps an error wins.

use skald_model::level::rank;

use super::{after_shape, keyword::Word, named};

/// Limit on a header, including that of syslog and long names of threads.
pub(super) const BYTES_MAX: usize = 256;

/// Words that loggers write where others write `INFO` or `DEBUG`, and that name nothing else in a header.
const LEVEL_WORDS: [&[u8]; 4] = [b"SUCCESS", b"NORMAL", b"SILLY", b"SPAM"];

/// Such words that also name components, as in `AUDIT [main] ERROR text`.
const SHARED_WORDS: [&[u8]; 4] = [b"LOG", b"AUDIT", b"CONFIG", b"PROGRESS"];

/// Such words before a colon and two spaces, as in `STATEMENT:  select 1`.
const PADDED_WORDS: [&[u8]; 6] = [b"LOG", b"STATEMENT", b"DETAIL", b"HINT", b"CONTEXT", b"QUERY"];

/// What the header of a text has in the place of the level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    Level(&'static str),
    /// An unknown word, and then a message. In `LOG:  statement: set level='error'`, even a pair is part of that message.
    UnknownWord,
    /// An unknown word that overrules only guesses, as in `AUDIT user=ann level=warn`.
    UnknownWordWithFields,
    /// The header has no such place, or the text has no header.
    Missing,
}

/// How surely a field of a header is the logger's own word for a level.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum OwnWord {
    #[default]
    No,
    Likely,
    Certain,
}

/// What the fields before a level word have shown.
#[derive(Default)]
struct Header<'a> {
    own: OwnWord,
    /// The text that follows the logger's own word.
    after_own: &'a [u8],
    /// The words in lower case that follow another word, or begin the text.
    prose_words: usize,
    follows_other_field: bool,
    has_time: bool,
    /// The name of a thread may be prose: `[task launch worker for task 3]`.
    is_in_brackets: bool,
    previous: &'a [u8],
}

/// Reads the header of `text`, whose first level word is `word`.
pub(super) fn of_level(text: &[u8], word: Option<Word>) -> Place {
    let end = word.map_or(text.len(), |word| word.start);
    let (mut header, mut start) = (Header::default(), 0);
    for field in text[..end.min(BYTES_MAX)].split(|byte| matches!(byte, b' ' | b'\t')) {
        let after = &text[start + field.len()..];
        start += field.len() + 1;
        if !field.is_empty()
            && let Some(place) = header.add(field, after)
        {
            return place;
        }
    }
    match word {
        Some(word) if word.start < BYTES_MAX && header.has_as_level(text, word) => Place::Level(word.level),
        _ => header.without_level(),
    }
}

impl<'a> Header<'a> {
    /// Adds the next field. Returns the result if the header ends there.
    fn add(&mut self, field: &'a [u8], after: &'a [u8]) -> Option<Place> {
        let previous = std::mem::replace(&mut self.previous, field);
        let is_word = field.iter().all(|byte| byte.is_ascii_alphabetic() || !byte.is_ascii()) && !self.is_in_brackets;
        self.prose_words += usize::from(is_word && !self.follows_other_field && !field[0].is_ascii_uppercase());
        self.follows_other_field = !is_word;
        // Times and numbers are the most common fields.
        if let [b'0'..=b'9', .., b'0'..=b'9' | b'Z'] = field {
            // Words before the time name the source: `shop worker 12:00:00 ERROR text`.
            if !self.has_time && field.contains(&b':') {
                (self.has_time, self.prose_words) = (true, 0);
            }
            return None;
        }
        if let Some(bracket) = field.iter().rfind(|byte| matches!(byte, b'[' | b']')) {
            // A colour code has no closing bracket.
            self.is_in_brackets = *bracket == b'[' && !field.contains(&b'\x1b');
        }
        if self.prose_words > 2 || begins_text(field) {
            return Some(self.without_level());
        }
        if self.prose_words > 0 || self.own == OwnWord::Certain {
            return None;
        }
        let (name, is_set_off) = bare_name(previous, field, after);
        // The search for words knows `NOTICE` and its like only near the start.
        if is_set_off
            && is_capitals(name)
            && let Some(level) = named(name)
        {
            return Some(Place::Level(level));
        }
        let own = own_word(previous, field, after);
        if own > self.own {
            (self.own, self.after_own) = (own, after);
        }
        None
    }

    /// Returns true if `word`, which follows the fields, is the level of the header.
    fn has_as_level(&self, text: &[u8], word: Word) -> bool {
        let (before, rest) = text.split_at(word.start);
        let (letters, after) = rest.split_at(rest.iter().take_while(|byte| byte.is_ascii_alphabetic()).count());
        // A host and a program also make two words, as in `web shop - - - ERROR text`.
        let prose_words_max = usize::from(matches!(self.previous, [.., b'-' | b'|' | b']'] | b"["));
        if self.prose_words > prose_words_max
            || matches!(before, [.., b'"' | b'\'' | b'='])
            || before.contains(&b'\n')
            || self.own == OwnWord::Certain && from_next_name(self.after_own).len() != rest.len()
        {
            return false;
        }
        let follows_name = matches!(before, [.., last, b' '] if last.is_ascii_alphanumeric())
            && self.previous.iter().all(|byte| byte.is_ascii_alphanumeric() || *byte == b'-')
            && self.previous.iter().any(u8::is_ascii_lowercase);
        if is_capitals(letters) {
            // `main ERROR text` has a header, and `redis INFO failed` may have none.
            return !follows_name || rank(word.level) > rank("info");
        }
        match after {
            // `[trace:4bf92f]`
            [b':', next, ..] if next.is_ascii_alphanumeric() => false,
            // `User info: text`
            [b':', ..] if follows_name => false,
            [b':' | b']' | b'\t' | b'|', ..] => true,
            _ if !matches!(before, [] | [.., b' ' | b'(']) => true,
            _ if matches!(after.trim_ascii_start(), [b'|', ..] | [b'-', b' ', ..]) => true,
            _ => self.own == OwnWord::No && follows_time(before, after),
        }
    }

    fn without_level(&self) -> Place {
        let next = from_next_name(self.after_own).split(|byte| *byte == b' ').next().unwrap_or_default();
        match self.own {
            OwnWord::No => Place::Missing,
            OwnWord::Certain if !next.starts_with(b"{") && !next.contains(&b'=') => Place::UnknownWord,
            OwnWord::Certain | OwnWord::Likely => Place::UnknownWordWithFields,
        }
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

/// Returns the last name in `field` without the punctuation that sets the name off, and whether there is any.
fn bare_name<'a>(previous: &[u8], field: &'a [u8], after: &[u8]) -> (&'a [u8], bool) {
    match field {
        [b'[', name @ .., b']'] | [b'[', name @ .., b']', b':'] => (name, true),
        [names @ .., b':'] => (names.rsplit(|byte| *byte == b':').next().unwrap_or_default(), true),
        _ => (field, is_column(previous, after)),
    }
}

/// Returns true between two bars or two dashes.
fn is_column(previous: &[u8], after: &[u8]) -> bool {
    matches!(previous, b"|" | b"-") && after.trim_ascii_start().starts_with(previous)
}

fn own_word(previous: &[u8], field: &[u8], after: &[u8]) -> OwnWord {
    let (name, is_set_off) = bare_name(previous, field, after);
    if !is_capitals(name) {
        let is_listed = is_set_off && LEVEL_WORDS.iter().any(|word| word.eq_ignore_ascii_case(name));
        return if is_listed { OwnWord::Likely } else { OwnWord::No };
    }
    let is_padded = field.ends_with(b":") && after.starts_with(b"  ");
    if LEVEL_WORDS.contains(&name) || is_padded && PADDED_WORDS.contains(&name) {
        return OwnWord::Certain;
    }
    if SHARED_WORDS.contains(&name) || is_column(previous, after) && begins_with_source(from_next_name(after)) {
        return OwnWord::Likely;
    }
    OwnWord::No
}

/// Returns true for a place in the code, such as `shop:run:7`. Loggers write the level before it.
fn begins_with_source(text: &[u8]) -> bool {
    let field = text.split(|byte| *byte == b' ').next().unwrap_or_default();
    matches!(field, [b'a'..=b'z' | b'_', .., b'0'..=b'9']) && field.contains(&b':') && !field.contains(&b'/')
}

fn is_capitals(name: &[u8]) -> bool {
    name.len() > 2 && name.iter().all(u8::is_ascii_uppercase)
}

/// Returns true for the word in `12:00:00 info text` and `12:00:00 [main] info text`.
fn follows_time(before: &[u8], after: &[u8]) -> bool {
    // In `12:00:00 info cron: text`, the word is a host.
    let is_host = after.trim_ascii_start().split(|byte| *byte == b' ').next().is_some_and(|next| next.ends_with(b":"));
    // The headers of syslog and of Go's `log` have no word for the level, so the word begins the message.
    let has_no_place = before.starts_with(b"<") || after_shape(before, b"####/##/## ").is_some();
    matches!(before.trim_ascii_end(), [.., b'0'..=b'9' | b'Z' | b']'])
        && before.contains(&b':')
        && !is_host
        && !has_no_place
}
