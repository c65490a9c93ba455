//! Search for the first standalone level word in a line.
//!
//! This scans whole lines, most of which have no level, so it works in two steps. A vectorisable pass finds the offsets
//! where a word may start, and only those are compared with the words.
//!
//! A key is no level word, and neither is a part of an address. Only `error` or `err` with a real text counts as a key.
//!
//! A word may follow a terminal colour code: `ESC[31m`, or the same with the escape character encoded by an agent.
#![allow(unsafe_code, reason = "uses vector instructions")]

use super::{
    HEADER_BYTES_MAX, delimited,
    errors::is_real_error,
    keys, named,
    ranking::{Found, Source},
};

/// Number of offsets checked in one step.
const LANES: usize = 32;

/// Words that are a level wherever they stand alone, in lower case.
const WORDS: [&[u8]; 9] = [b"trace", b"debug", b"info", b"warn", b"warning", b"error", b"err", b"critical", b"fatal"];

/// Words that are a level only in capitals, in brackets, in colour or before a colon, as loggers write them. These are
/// the abbreviations of .NET, Serilog, zerolog and logrus, and the names of syslog and Java, which are also ordinary
/// words.
const MARKED_WORDS: [&[u8]; 21] = [
    b"trce",
    b"dbug",
    b"fail",
    b"crit",
    b"trc",
    b"dbg",
    b"inf",
    b"wrn",
    b"ftl",
    b"vrb",
    b"verbose",
    b"notice",
    b"alert",
    b"emerg",
    b"emergency",
    b"informational",
    b"severe",
    b"debu",
    b"erro",
    b"eror",
    b"fata",
];

/// Words that are a level only in this spelling: Java's, PostgreSQL's, and in brackets those of MySQL and Serilog.
fn is_exact_word(before: &[u8], word: &[u8], after: &[u8]) -> bool {
    match word {
        b"FINE" | b"FINER" | b"FINEST" | b"PANIC" => delimited::is_between_fields(before, after),
        b"Note" | b"Information" => before.ends_with(b"[") && after.starts_with(b"]"),
        _ => false,
    }
}

/// Length of the start of a line, where loggers write the level. [`MARKED_WORDS`] are recognised only there.
const START_BYTES: usize = 2 * LANES;

/// [`pair_hash`] of the first two letters of each of [`WORDS`].
const PLAIN: [u8; 7] = prefixes(&[&WORDS]);

/// The same with the other names of errors, which a header may have behind that of syslog or CRI.
const OF_HEADERS: [u8; 10] = prefixes(&[&WORDS, &[b"severe", b"alert", b"emerg"]]);

/// [`pair_hash`] of the first two letters of each of [`WORDS`], [`MARKED_WORDS`] and those of [`is_exact_word`].
const ALL: [u8; 17] = prefixes(&[&WORDS, &MARKED_WORDS, &[b"fine", b"note", b"panic"]]);

/// The `N` distinct prefix hashes of `words`.
const fn prefixes<const N: usize>(words: &[&[&[u8]]]) -> [u8; N] {
    let (mut all, mut len, mut list) = ([0; N], 0, 0);
    while list < words.len() {
        let mut word = 0;
        while word < words[list].len() {
            let prefix = pair_hash(words[list][word][0], words[list][word][1]);
            let mut at = 0;
            while at < len && all[at] != prefix {
                at += 1;
            }
            all[at] = prefix;
            len = if at == len { len + 1 } else { len };
            word += 1;
        }
        list += 1;
    }
    assert!(len == N);
    all
}

/// Hashes two letters into one byte with few collisions, so that one comparison replaces two.
const fn pair_hash(first: u8, second: u8) -> u8 {
    (first | 0x20).wrapping_add((second | 0x20) << 3)
}

/// The length of the longest word.
const WORD_BYTES_MAX: usize = "informational".len();

/// Returns true if `byte` may precede a word. A colon may not: `misc:error` is not a level.
const fn opens(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\n' | b'[' | b'(' | b'{' | b'"' | b'\'' | b'=' | b'|')
}

/// Returns true if `byte` may follow a word. Neither `trace_id` nor `error.go` is a level.
const fn closes(byte: u8) -> bool {
    opens(byte) || matches!(byte, b']' | b')' | b'}' | b':' | b',' | b'!' | b'\x1b')
}

/// Returns true if `before` ends with a colour code: `[`, numbers, `m`.
fn ends_with_colour(before: &[u8]) -> bool {
    let Some(code) = before.strip_suffix(b"m") else { return false };
    let numbers = code.iter().rev().take_while(|byte| matches!(byte, b'0'..=b'9' | b';')).count();
    code[..code.len() - numbers].ends_with(b"[")
}

/// Limit on the text around a word that shows whether it is a key or lies within an address.
const CONTEXT_BYTES_MAX: usize = 256;

/// A level word in a line.
#[derive(Clone, Copy, Debug)]
pub(super) struct Word {
    pub(super) start: usize,
    pub(super) level: &'static str,
    is_in_sentence: bool,
}

impl Word {
    /// The finding of a word that is not in a header.
    pub(super) fn guess(self) -> Found<'static> {
        if self.is_in_sentence { Source::Sentence } else { Source::Word }.with(self.level)
    }
}

/// Returns the level of the first standalone level word.
pub(super) fn find(line: &[u8]) -> Option<&'static str> {
    locate(line).map(|word| word.level)
}

/// Returns the first standalone level word.
pub(super) fn locate(line: &[u8]) -> Option<Word> {
    #[cfg(target_arch = "x86_64")]
    if is_x86_feature_detected!("avx2") {
        // SAFETY: the processor has the instructions.
        return unsafe { scan_with_avx2(line) };
    }
    scan(line)
}

/// [`scan`] with a whole window in one vector, which takes about half the time.
#[cfg(target_arch = "x86_64")]
#[target_feature(enable = "avx2")]
fn scan_with_avx2(line: &[u8]) -> Option<Word> {
    scan(line)
}

/// The body of [`locate`]. Inlined, so that it is compiled with the caller's target features.
#[inline(always)]
fn scan(line: &[u8]) -> Option<Word> {
    if let Some(found) = word_at::<true>(line, 0) {
        return Some(found);
    }
    let Some(last) = line.last_chunk() else {
        let mut window = [b' '; LANES + 2];
        window[..line.len()].copy_from_slice(line);
        return in_window::<true>(line, 1, word_begins(&window, ALL, b'm'));
    };
    let mut at = 1;
    loop {
        // The last window overlaps the previous one. No word can start at the last byte.
        let next = line[at - 1..].first_chunk();
        let (from, window) = next.map_or((line.len() - 1 - LANES, last), |window| (at, window));
        let found = match at {
            0..START_BYTES => in_window::<true>(line, from, word_begins(window, ALL, b'm')),
            START_BYTES..HEADER_BYTES_MAX => in_window::<false>(line, from, word_begins(window, OF_HEADERS, b'm')),
            _ => in_window::<false>(line, from, word_begins(window, PLAIN, 0)),
        };
        if found.is_some() || next.is_none() {
            return found;
        }
        at += LANES;
    }
}

/// Checks the candidate offsets in `begins`, which are relative to `at`, and returns the first level found.
#[inline(always)]
fn in_window<const NEAR_START: bool>(line: &[u8], at: usize, begins: [u8; LANES]) -> Option<Word> {
    if begins == [0; LANES] { None } else { first_candidate::<NEAR_START>(line, at, &begins) }
}

/// The rare part of [`in_window`]. Not inlined, so that the loop over windows keeps its constants in registers.
#[inline(never)]
fn first_candidate<const NEAR_START: bool>(line: &[u8], at: usize, begins: &[u8; LANES]) -> Option<Word> {
    for (word, lanes) in begins.as_chunks().0.iter().enumerate() {
        let mut positions = u64::from_le_bytes(*lanes);
        while positions != 0 {
            let position = word * 8 + positions.trailing_zeros() as usize / 8;
            if let Some(found) = word_at::<NEAR_START>(line, at + position) {
                return Some(found);
            }
            // Each candidate is a single set bit.
            positions &= positions - 1;
        }
    }
    None
}

/// For each byte of `window` except the first and the last: 1 if a word with one of `prefixes` may start there, else 0.
///
/// `colour` is the lower-case letter that ends a colour code and may therefore precede a word. The code uses plain
/// loops over arrays, because compilers vectorise those regardless of inlining.
#[inline(always)]
fn word_begins<const N: usize>(window: &[u8; LANES + 2], prefixes: [u8; N], colour: u8) -> [u8; LANES] {
    let mut found = [0; LANES];
    for i in 0..LANES {
        let (before, pair_hash) = (window[i] | 0x20, pair_hash(window[i + 1], window[i + 2]));
        let mut begins = 0;
        for prefix in prefixes {
            begins |= u8::from(pair_hash == prefix);
        }
        // The remaining false positives are ruled out when the whole word is compared.
        let after_non_word = u8::from(before.wrapping_sub(b'a') >= 26) & u8::from(before.wrapping_sub(b'0') >= 10);
        let is_letter = u8::from(window[i + 1] >= b'A');
        found[i] = begins & is_letter & (after_non_word | u8::from(before == colour));
    }
    found
}

/// Returns the level word that starts at `at`, if any. `NEAR_START` is true near the start of the line.
#[inline]
fn word_at<const NEAR_START: bool>(line: &[u8], at: usize) -> Option<Word> {
    in_context(line, at, level_at::<NEAR_START>(line, at)?)
}

fn in_context(line: &[u8], start: usize, level: &'static str) -> Option<Word> {
    let before = &line[start.saturating_sub(CONTEXT_BYTES_MAX)..start];
    let rest = &line[start..line.len().min(start + CONTEXT_BYTES_MAX)];
    let (word, after) = rest.split_at(rest.iter().take_while(|byte| byte.is_ascii_alphabetic()).count());
    let is_idle_key = |value| !keys::is_error(word) || !is_real_error(value);
    // A script may name itself before its level: `/opt/backup.sh[ERROR]`.
    let is_tag = before.ends_with(b"[") && word.iter().all(u8::is_ascii_uppercase);
    if !is_tag && ends_within_address(before) || value_of_key(before, word, after).is_some_and(is_idle_key) {
        return None;
    }
    let is_in_sentence = matches!((before, after), ([.., b'a'..=b'z', b' '], _) | ([], [b' ', b'a'..=b'z', ..]))
        && word.iter().any(u8::is_ascii_lowercase);
    Some(Word { start, level, is_in_sentence })
}

/// Returns true for `/search?q=` and `http://host/wiki/Fault_(`.
fn ends_within_address(text: &[u8]) -> bool {
    if !matches!(text.last(), Some(b'=' | b'(' | b'[' | b'{' | b'\'')) {
        return false;
    }
    let word = text.rsplit(|byte| matches!(byte, 0..=b' ' | b'"' | b'|' | b']')).next().unwrap_or_default();
    word.starts_with(b"/") || word.contains(&b'?') || word.windows(3).any(|bytes| bytes == b"://")
}

/// Returns the value of `word`, if it is a key: `word=1`, `word = 1`, `'word': 1`, `"word" => 1` or `word: <nil>`.
fn value_of_key<'a>(before: &[u8], word: &[u8], after: &'a [u8]) -> Option<&'a [u8]> {
    let rest = match (before.last(), after) {
        (_, [b'=', b'=' | b'>', ..]) => return None,
        (_, [b'=', rest @ ..]) => rest,
        (_, [b' ', b'=', b' ', rest @ ..]) if word.iter().all(u8::is_ascii_lowercase) => rest,
        (_, [b':', rest @ ..]) if word[1].is_ascii_lowercase() && rest.trim_ascii_start().starts_with(b"<nil>") => &[],
        (Some(opening @ (b'"' | b'\'')), [closing, rest @ ..]) if opening == closing => match rest.trim_ascii_start() {
            [b'=', b'>', rest @ ..] | [b':' | b'=', rest @ ..] => rest.trim_ascii_start(),
            _ => return None,
        },
        _ => return None,
    };
    match rest {
        [quote @ (b'"' | b'\''), text @ ..] => text.split(|byte| byte == quote).next(),
        _ => rest.split(|byte| matches!(byte, 0..=b' ' | b',' | b';' | b')' | b']' | b'}')).next(),
    }
}

/// Returns the level that the word at `at` spells, if it stands alone.
fn level_at<const NEAR_START: bool>(line: &[u8], at: usize) -> Option<&'static str> {
    let (before, coloured) = match line[..at].last() {
        None => (b' ', false),
        Some(&byte) if opens(byte) => (byte, false),
        _ if at < HEADER_BYTES_MAX && ends_with_colour(&line[..at]) => (b' ', true),
        _ => return delimited::level_at(line, at),
    };
    let rest = &line[at..];
    let len = rest.iter().take(WORD_BYTES_MAX + 1).take_while(|b| b.is_ascii_alphabetic()).count();
    let (word, after) = rest.split_at(len);
    let after = after.first().copied().unwrap_or(b' ');
    // An encoded escape character starts with a backslash or `#`.
    let alone = closes(after) || (coloured && matches!(after, b'\\' | b'#'));
    if !alone {
        return delimited::level_at(line, at);
    }
    let is = |candidate: &&[u8]| word.eq_ignore_ascii_case(candidate);
    let is_marked_word = || {
        let marked =
            coloured || after == b':' || (before, after) == (b'[', b']') || word.iter().all(u8::is_ascii_uppercase);
        (marked && MARKED_WORDS.iter().any(is)) || is_exact_word(&line[..at], word, &rest[len..])
    };
    let is_severe =
        || word == b"SEVERE" && at < HEADER_BYTES_MAX && delimited::is_between_fields(&line[..at], &rest[len..]);
    if WORDS.iter().any(is) || (NEAR_START && is_marked_word()) || is_severe() { named(word) } else { None }
}

#[cfg(test)]
mod tests {
    /// Runs the search both as the processor allows and in portable form.
    fn find(line: &[u8]) -> Option<&'static str> {
        assert_eq!(super::find(line), super::scan(line).map(|word| word.level));
        super::find(line)
    }

    #[test]
    fn words_stand_alone() {
        let cases: &[(&str, Option<&str>)] = &[
            ("an ERROR here", Some("error")),
            ("errors everywhere, Warning: x", Some("warn")),
            ("[err]", Some("error")),
            (
                "2026-02-01 12:56:28 +0000 - scheduler.daemon.queued.runs.coordinator - \x1b[34mINFO\x1b[0m",
                Some("info"),
            ),
            ("stderr", None),
            ("information", None),
            ("informational debug", Some("debug")),
            ("+Inf", None),
            ("unknown", None),
            ("trace_id=5 {\"trace_id\":\"f\",\"x\":\"info\"}", Some("info")),
            ("main.error at error.go, misc:error, /debug/vars", None),
            ("|debug| 'error'", Some("debug")),
            ("\u{e9}fatal\u{e9}", None),
            ("er", None),
            ("", None),
        ];
        for (line, expect) in cases {
            assert_eq!(find(line.as_bytes()), *expect, "{line}");
        }
    }

    #[test]
    fn every_word_is_found_at_every_offset() {
        let words = [
            ("trace", "trace"),
            ("Debug", "debug"),
            ("INFO", "info"),
            ("Warning", "warn"),
            ("warn", "warn"),
            ("error", "error"),
            ("err", "error"),
            ("critical", "critical"),
            ("fatal", "fatal"),
        ];
        for (word, level) in words {
            for before in 0..70 {
                for after in [0, 1, 40] {
                    let line = format!("{} {word}:{}", "x".repeat(before), "-".repeat(after));
                    assert_eq!(find(line.as_bytes()), Some(level), "{line}");
                    let within = format!("{}{word}{}", "x".repeat(before + 1), "-".repeat(after));
                    assert_eq!(find(within.as_bytes()), None, "{within}");
                }
            }
        }
    }

    #[test]
    fn short_forms_are_found_near_the_beginning() {
        for (word, level) in [("NOTICE", "info"), ("ALERT", "critical"), ("VRB", "trace"), ("\x1b[31mdbug", "debug")] {
            for before in 0..super::START_BYTES {
                for after in [0, 1, 20, 100] {
                    let line = format!("{} {word}:{}", "-".repeat(before), "-".repeat(after));
                    let is_near_start = before + word.len() < super::START_BYTES;
                    assert!(!is_near_start || find(line.as_bytes()) == Some(level), "{line}");
                }
            }
            let line = format!("{} {word}:{}", "-".repeat(super::START_BYTES), "-".repeat(100));
            assert_eq!(find(line.as_bytes()), None, "{line}");
        }
    }
}
