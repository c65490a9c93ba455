//! Regular expressions of Go's dialect (RE2), compiled with the `regex` crate.
//!
//! The dialects differ subtly. In Go, `\d`, `\w`, `\s` and `\b` are ASCII only, `[a&&b]` and `\<` have another meaning,
//! and a stray `{` is literal. [`translate`] rewrites a Go pattern to an equivalent one, and reports mistakes in Go's
//! words. The example `compare_with_go` checks it against Go itself.

mod class;
mod escape;
mod group;

use std::collections::HashSet;

use regex::{Regex, RegexBuilder};
use regex_syntax::hir::Hir;
use skald_job::Reservation;

use class::{NAME_END, push_literal};

/// Size limit of a compiled program, so that hostile patterns fail instead of exhausting memory.
pub(crate) const COMPILED_BYTES_MAX: usize = 10 << 20;
/// Go's limit for the counts in `{n,m}`.
const REPEAT_MAX: u32 = 1000;
/// Maximum length of a pattern. Only a template can compute a longer one.
const PATTERN_BYTES_MAX: usize = 256 << 10;
/// Maximum number of Unicode classes and wide ranges in a pattern. Parsing cannot be interrupted, and expands each.
const WIDE_CLASSES_MAX: usize = 1000;
/// The same if the pattern ignores case, because folding a class visits each of its characters.
const FOLDED_CLASSES_MAX: usize = 50;
/// Bytes of the syntax trees for each byte of a pattern, and for each wide class.
const TREE_BYTES: usize = 128;
const WIDE_CLASS_BYTES: usize = 16 << 10;

/// A pattern in the dialect of the `regex` crate.
#[derive(Debug, PartialEq, Eq)]
pub struct Translation {
    /// The pattern. The crate needs distinct names of groups that begin with no digit, so a repeated name is left out,
    /// and `1st` becomes `_1st`.
    pub text: String,
    /// The number and the original name of each named group.
    pub names: Vec<(usize, String)>,
}

impl Translation {
    /// Compiles the translation of `pattern` for texts.
    pub(crate) fn compile(&self, pattern: &str) -> Result<Regex, String> {
        RegexBuilder::new(&self.text).size_limit(COMPILED_BYTES_MAX).build().map_err(|error| match error {
            regex::Error::CompiledTooBig(_) => too_large(pattern),
            error => syntax_error(pattern, &error.to_string()),
        })
    }
}

/// Parses a pattern into its high-level syntax tree. Returns `None` if it is invalid.
pub fn tree(pattern: &str) -> Option<Hir> {
    parse(pattern, &translate(pattern).ok()?.text).ok()
}

/// Parses the `translated` form of `pattern`.
pub(crate) fn parse(pattern: &str, translated: &str) -> Result<Hir, String> {
    let classes = wide_classes(pattern);
    let classes_max = if may_ignore_case(pattern) { FOLDED_CLASSES_MAX } else { WIDE_CLASSES_MAX };
    if pattern.len() > PATTERN_BYTES_MAX || classes > classes_max {
        return Err(too_large(pattern));
    }
    let bytes = translated.len() * TREE_BYTES + classes * WIDE_CLASS_BYTES;
    skald_job::spend(bytes);
    let _trees = Reservation::of(bytes);
    let tree = regex_syntax::ParserBuilder::new().utf8(false).build().parse(translated);
    tree.map_err(|error| syntax_error(pattern, &error.to_string()))
}

/// Estimates the number of Unicode classes and of ranges that end at a high code point.
fn wide_classes(pattern: &str) -> usize {
    let escaped: usize = [r"\p", r"\P", r"-\x{"].iter().map(|start| pattern.matches(start).count()).sum();
    escaped + pattern.split('-').skip(1).filter(|end| end.starts_with(|c: char| c >= '\u{e000}')).count()
}

fn may_ignore_case(pattern: &str) -> bool {
    pattern.split("(?").skip(1).any(|flags| flags.chars().take_while(char::is_ascii_alphabetic).any(|c| c == 'i'))
}

pub(crate) fn too_large(pattern: &str) -> String {
    format!("error parsing regexp: expression too large: `{pattern}`")
}

fn syntax_error(pattern: &str, message: &str) -> String {
    // The last line of a multi-line message is the reason. The other lines illustrate the pattern.
    let reason = message.lines().last().unwrap_or_default();
    format!("error parsing regexp: {}: `{pattern}`", reason.trim_start_matches("error: "))
}

/// Translates a pattern to the dialect of the `regex` crate.
///
/// # Errors
/// The pattern has a construct that Go rejects.
pub fn translate(pattern: &str) -> Result<Translation, String> {
    let chars: Vec<char> = pattern.chars().collect();
    let last_name_end = chars.windows(2).rposition(|pair| pair == NAME_END).unwrap_or(0);
    let out = String::with_capacity(pattern.len() + 16);
    let mut scanner = Scanner { pattern, chars, last_name_end, out, ..Scanner::default() };
    scanner.run()?;
    Ok(Translation { text: scanner.out, names: scanner.names })
}

#[derive(Default)]
struct Scanner<'a> {
    pattern: &'a str,
    chars: Vec<char>,
    /// Position of the last `:]`, or 0 if there is none. The search for named classes stops there.
    last_name_end: usize,
    at: usize,
    out: String,
    /// The end of `out`, to which a repetition operator applies.
    operand: Operand,
    /// Flags that are written before the next operand. In Go, the `*` of `a(?i)*` repeats the `a`.
    pending_flags: String,
    /// The flag `U`. It is applied here, because it also affects a repetition that overtakes pending flags.
    is_ungreedy: bool,
    /// The flag `U` outside of each open group.
    open_groups: Vec<bool>,
    /// Number of capturing groups so far.
    groups: usize,
    names: Vec<(usize, String)>,
    written_names: HashSet<String>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Operand {
    #[default]
    Missing,
    Plain,
    Repeated,
}

impl Scanner<'_> {
    /// Returns an error that quotes the whole pattern.
    fn error<T>(&self, reason: &str) -> Result<T, String> {
        Err(format!("error parsing regexp: {reason}: `{}`", self.pattern))
    }

    /// Returns an error that quotes the characters `from..to`.
    fn error_at<T>(&self, reason: &str, from: usize, to: usize) -> Result<T, String> {
        Err(format!("error parsing regexp: {reason}: `{}`", self.text(from, to)))
    }

    fn text(&self, from: usize, to: usize) -> String {
        self.chars[from..to.min(self.chars.len())].iter().collect()
    }

    fn peek(&self, ahead: usize) -> Option<char> {
        self.chars.get(self.at + ahead).copied()
    }

    fn run(&mut self) -> Result<(), String> {
        // Start of the previous piece if it is a repetition operator, which cannot be repeated again.
        let mut repeated: Option<usize> = None;
        while let Some(c) = self.peek(0) {
            let start = self.at;
            let operator_len = match c {
                '*' | '+' | '?' => Some(1),
                '{' => self.counted()?,
                _ => None,
            };
            match operator_len {
                Some(len) => self.repetition(len, repeated)?,
                None => self.piece(c)?,
            }
            repeated = operator_len.map(|_| start);
        }
        if self.open_groups.is_empty() { Ok(()) } else { self.error("missing closing )") }
    }

    /// Translates anything but a repetition operator. `c` is at the cursor.
    fn piece(&mut self, c: char) -> Result<(), String> {
        match c {
            '\\' if self.peek(1) == Some('Q') => self.quoted(),
            '(' => self.open_group()?,
            ')' => self.close_group()?,
            '|' => {
                self.begin(Operand::Missing);
                self.copy(1);
            }
            _ => {
                self.begin(Operand::Plain);
                match c {
                    '\\' => self.escape()?,
                    '[' => self.class()?,
                    '{' | '}' => {
                        push_literal(&mut self.out, c);
                        self.at += 1;
                    }
                    // An unmatched `]` is literal in both dialects, as are spaces and `#`.
                    _ => self.copy(1),
                }
            }
        }
        Ok(())
    }

    /// Prepares for a piece that leaves `operand` at the end of the output.
    fn begin(&mut self, operand: Operand) {
        self.out.push_str(&self.pending_flags);
        self.pending_flags.clear();
        self.operand = operand;
    }

    /// Translates the repetition operator of `len` characters at the cursor, and the `?` that makes it lazy.
    fn repetition(&mut self, len: usize, repeated: Option<usize>) -> Result<(), String> {
        let is_marked = self.peek(len) == Some('?');
        let end = self.at + len + usize::from(is_marked);
        if let Some(start) = repeated {
            return self.error_at("invalid nested repetition operator", start, end);
        }
        match self.operand {
            Operand::Missing => return self.error_at("missing argument to repetition operator", self.at, end),
            // The `?` of `a*(?i)?` must not make the `*` lazy.
            Operand::Repeated if self.peek(0) == Some('?') => self.out.push_str("{0,1}"),
            Operand::Plain | Operand::Repeated => self.copy(len),
        }
        if is_marked != self.is_ungreedy {
            self.out.push('?');
        }
        self.at = end;
        self.operand = Operand::Repeated;
        Ok(())
    }

    fn copy(&mut self, len: usize) {
        let end = (self.at + len).min(self.chars.len());
        self.out.extend(&self.chars[self.at..end]);
        self.at = end;
    }

    /// Returns the length of the `{n}`, `{n,}` or `{n,m}` at the cursor, or `None` if the brace is literal.
    fn counted(&self) -> Result<Option<usize>, String> {
        let inside = |c: &char| c.is_ascii_digit() || *c == ',';
        let body: String = self.chars[self.at + 1..].iter().copied().take_while(inside).collect();
        let len = body.len() + 1;
        if self.peek(len) != Some('}') {
            return Ok(None);
        }
        let (low, high) = body.split_once(',').map_or((body.as_str(), None), |(low, high)| (low, Some(high)));
        // A number has no leading zeros.
        let digits = |text: &str| text == "0" || text.starts_with(|c| matches!(c, '1'..='9')) && !text.contains(',');
        if !digits(low) || high.is_some_and(|high| !high.is_empty() && !digits(high)) {
            return Ok(None);
        }
        let count = |text: &str| text.parse::<u32>().ok().filter(|n| *n <= REPEAT_MAX);
        let valid = match (count(low), high) {
            (Some(low), Some(high)) if !high.is_empty() => count(high).is_some_and(|high| low <= high),
            (low, _) => low.is_some(),
        };
        if valid { Ok(Some(len + 1)) } else { self.error_at("invalid repeat count", self.at, self.at + len + 1) }
    }
}

#[cfg(test)]
mod tests;
