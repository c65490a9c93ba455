//! Regular expressions of Go's dialect (RE2), compiled with the `regex` crate.
//!
//! The two dialects differ where it is not visible at once: `\d`, `\w`, `\s`, `\b` are ASCII in Go,
//! `[a&&b]` and `\<` mean something else, a stray `{` is literal in Go. [`translate`] rewrites a Go
//! pattern so that both mean the same, and refuses what Go refuses.

mod class;

use regex::{Regex, RegexBuilder, bytes};
use regex_syntax::hir::Hir;

use class::{NAME_END, perl_class, push_literal};

/// Bound on one compiled program: hostile patterns fail instead of eating memory.
const COMPILED_BYTES_MAX: usize = 10 << 20;
/// Go's bound on `{n,m}`.
const REPEAT_MAX: u32 = 1000;

/// Compiles a pattern that must match a whole text.
///
/// # Errors
/// The pattern is invalid or too large.
pub fn compile_anchored(pattern: &str, dot_matches_newline: bool) -> Result<Regex, String> {
    let translated = translate(pattern)?;
    RegexBuilder::new(&format!("^(?:{translated})$"))
        .dot_matches_new_line(dot_matches_newline)
        .size_limit(COMPILED_BYTES_MAX)
        .build()
        .map_err(|e| refused(pattern, &e))
}

/// Compiles a pattern that may match anywhere in bytes; those that belong to no character match nothing.
///
/// # Errors
/// The pattern is invalid or too large.
pub fn compile_bytes(pattern: &str) -> Result<bytes::Regex, String> {
    let translated = translate(pattern)?;
    bytes::RegexBuilder::new(&translated).size_limit(COMPILED_BYTES_MAX).build().map_err(|e| refused(pattern, &e))
}

/// Compiles a pattern that may match anywhere in a text.
///
/// # Errors
/// The pattern is invalid or too large.
pub fn compile_text(pattern: &str) -> Result<Regex, String> {
    let translated = translate(pattern)?;
    RegexBuilder::new(&translated).size_limit(COMPILED_BYTES_MAX).build().map_err(|e| refused(pattern, &e))
}

/// A pattern as the tree of what it matches; `None` for one that does not compile.
pub fn tree(pattern: &str) -> Option<Hir> {
    let translated = translate(pattern).ok()?;
    regex_syntax::ParserBuilder::new().utf8(false).build().parse(&translated).ok()
}

fn refused(pattern: &str, error: &regex::Error) -> String {
    match error {
        regex::Error::CompiledTooBig(_) => format!("error parsing regexp: expression too large: `{pattern}`"),
        error => {
            // The last line of a multi-line message holds the reason; the rest draws the pattern.
            let text = error.to_string();
            let reason = text.lines().last().unwrap_or_default();
            format!("error parsing regexp: {}: `{pattern}`", reason.trim_start_matches("error: "))
        }
    }
}

/// The same pattern in the dialect of the `regex` crate.
///
/// # Errors
/// Constructs that Go refuses.
pub fn translate(pattern: &str) -> Result<String, String> {
    let chars: Vec<char> = pattern.chars().collect();
    let last_name_end = chars.windows(2).rposition(|pair| pair == NAME_END).unwrap_or(0);
    let out = String::with_capacity(pattern.len() + 16);
    let mut scanner = Scanner { pattern, chars, last_name_end, at: 0, out };
    scanner.run()?;
    Ok(scanner.out)
}

struct Scanner<'a> {
    pattern: &'a str,
    chars: Vec<char>,
    /// The place of the last `:]`, 0 without any: behind it no class is looked for.
    last_name_end: usize,
    at: usize,
    out: String,
}

impl Scanner<'_> {
    /// An error that shows the whole pattern.
    fn error<T>(&self, reason: &str) -> Result<T, String> {
        Err(format!("error parsing regexp: {reason}: `{}`", self.pattern))
    }

    /// An error that shows the characters from `from` up to `to`.
    fn error_at<T>(&self, reason: &str, from: usize, to: usize) -> Result<T, String> {
        let shown: String = self.chars[from..to.min(self.chars.len())].iter().collect();
        Err(format!("error parsing regexp: {reason}: `{shown}`"))
    }

    fn peek(&self, ahead: usize) -> Option<char> {
        self.chars.get(self.at + ahead).copied()
    }

    fn run(&mut self) -> Result<(), String> {
        // Where the piece before begins if it is a repetition, which may not be repeated once more.
        let mut repeated: Option<usize> = None;
        // Nothing before that could be repeated.
        let mut begins = true;
        let mut depth = 0usize;
        while let Some(c) = self.peek(0) {
            let start = self.at;
            let mut repeats = false;
            let opens = c == '(' || c == '|';
            match c {
                '\\' => self.escape()?,
                '[' => self.class()?,
                '(' => {
                    // Flags alone, `(?i)`, open nothing.
                    depth += usize::from(self.group()?);
                }
                ')' => {
                    let Some(outer) = depth.checked_sub(1) else { return self.error("unexpected )") };
                    depth = outer;
                    self.copy(1);
                }
                '*' | '+' | '?' => {
                    self.may_repeat(begins, repeated, 1)?;
                    self.repetition_end(1);
                    repeats = true;
                }
                '{' => match self.counted()? {
                    Some(len) => {
                        self.may_repeat(begins, repeated, len)?;
                        self.repetition_end(len);
                        repeats = true;
                    }
                    None => {
                        self.out.push_str("\\{");
                        self.at += 1;
                    }
                },
                '}' => {
                    self.out.push_str("\\}");
                    self.at += 1;
                }
                // A `]` that closes nothing is literal in both dialects; blanks and `#` are plain.
                c => {
                    self.out.push(c);
                    self.at += 1;
                }
            }
            repeated = repeats.then_some(start);
            begins = opens;
        }
        if depth > 0 { self.error("missing closing )") } else { Ok(()) }
    }

    /// Whether an operator of `len` characters here has something to repeat.
    fn may_repeat(&self, begins: bool, repeated: Option<usize>, len: usize) -> Result<(), String> {
        let end = self.at + len + usize::from(self.peek(len) == Some('?'));
        match repeated {
            Some(start) => self.error_at("invalid nested repetition operator", start, end),
            None if begins => self.error_at("missing argument to repetition operator", self.at, end),
            None => Ok(()),
        }
    }

    /// Copies a repetition of `len` characters and the `?` that makes it lazy.
    fn repetition_end(&mut self, len: usize) {
        self.copy(len);
        if self.peek(0) == Some('?') {
            self.copy(1);
        }
    }

    fn copy(&mut self, len: usize) {
        let end = (self.at + len).min(self.chars.len());
        self.out.extend(&self.chars[self.at..end]);
        self.at = end;
    }

    /// The length of `{n}`, `{n,}`, `{n,m}` here, `None` when the brace is literal.
    fn counted(&self) -> Result<Option<usize>, String> {
        let inside = |c: &char| c.is_ascii_digit() || *c == ',';
        let body: String = self.chars[self.at + 1..].iter().copied().take_while(inside).collect();
        let len = body.len() + 1;
        if self.peek(len) != Some('}') {
            return Ok(None);
        }
        let (low, high) = body.split_once(',').map_or((body.as_str(), None), |(low, high)| (low, Some(high)));
        let digits = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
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

    /// Copies what opens a group; false for flags that open none.
    fn group(&mut self) -> Result<bool, String> {
        if self.peek(1) != Some('?') {
            self.copy(1);
            return Ok(true);
        }
        let named = match (self.peek(2), self.peek(3)) {
            (Some('P'), Some('<')) if self.peek(4).is_some() => Some(4),
            (Some('<'), Some(_)) => Some(3),
            _ => None,
        };
        if let Some(start) = named {
            let name: String = self.chars[self.at + start..].iter().take_while(|c| **c != '>').collect();
            let end = self.at + start + name.chars().count();
            let valid = !name.is_empty() && name.chars().all(|c| c == '_' || c.is_ascii_alphanumeric());
            if !valid || end == self.chars.len() {
                return self.error_at("invalid named capture", self.at, end + 1);
            }
            if name.starts_with(|c: char| c.is_ascii_digit()) {
                return self.error("named capture that starts with a digit is not supported");
            }
            self.copy(start + name.chars().count() + 1);
            return Ok(true);
        }
        // Flags or a plain group: `(?i)`, `(?is-m:`, `(?:`. Extended mode does not exist in Go.
        let flags: String = self.chars[self.at + 2..].iter().take_while(|c| **c != ':' && **c != ')').collect();
        if let Some(odd) = flags.chars().position(|c| !"imsU-".contains(c)) {
            return self.error_at("invalid or unsupported Perl syntax", self.at, self.at + 3 + odd);
        }
        let len = 2 + flags.len();
        let Some(end) = self.peek(len) else {
            return self.error_at("invalid or unsupported Perl syntax", self.at, self.at + len);
        };
        self.copy(len + 1);
        Ok(end == ':')
    }

    fn escape(&mut self) -> Result<(), String> {
        let Some(c) = self.peek(1) else { return self.error_at("trailing backslash at end of expression", 0, 0) };
        match c {
            'Q' => {
                let rest = &self.chars[self.at + 2..];
                let end = rest.windows(2).position(|pair| pair == ['\\', 'E']);
                let body: String = rest[..end.unwrap_or(rest.len())].iter().collect();
                self.out.push_str(&regex_syntax::escape(&body));
                self.at += 2 + end.map_or(rest.len(), |end| end + 2);
                return Ok(());
            }
            'b' | 'B' => self.out.push_str(if c == 'b' { "(?-u:\\b)" } else { "(?-u:\\B)" }),
            'd' | 'D' | 's' | 'S' | 'w' | 'W' => self.out.push_str(&format!("[{}]", perl_class(c))),
            'A' | 'z' => self.out.extend(['\\', c]),
            _ => return self.character_escape(c),
        }
        self.at += 2;
        Ok(())
    }

    /// An escape that means the same inside and outside of classes; `c` follows the backslash.
    fn character_escape(&mut self, c: char) -> Result<(), String> {
        match c {
            'a' | 'f' | 't' | 'n' | 'r' | 'v' => self.copy(2),
            'x' => return self.hex(),
            'p' | 'P' => return self.property(),
            '0'..='7' => return self.octal(),
            c if c.is_ascii_punctuation() => {
                push_literal(&mut self.out, c);
                self.at += 2;
            }
            _ => return self.error_at("invalid escape sequence", self.at, self.at + 2),
        }
        Ok(())
    }

    /// `\x41`, `\x{1F600}`
    fn hex(&mut self) -> Result<(), String> {
        let rest = &self.chars[self.at + 2..];
        let digits = |from: usize| rest[from.min(rest.len())..].iter().take_while(|c| c.is_ascii_hexdigit()).count();
        let (len, valid) = match rest.first() {
            Some('{') => (digits(1) + 2, digits(1) > 0 && rest.get(digits(1) + 1) == Some(&'}')),
            _ => (2, digits(0) >= 2),
        };
        if !valid {
            return self.error_at("invalid escape sequence", self.at, self.at + 2 + len);
        }
        self.copy(2 + len);
        Ok(())
    }

    /// `\pL`, `\p{Greek}`
    fn property(&mut self) -> Result<(), String> {
        let rest = &self.chars[self.at + 2..];
        let name_len = match rest.first() {
            Some('{') => rest.iter().take_while(|c| **c != '}').count() + 1,
            _ => 1,
        };
        let end = (self.at + 2 + name_len).min(self.chars.len());
        let text: String = self.chars[self.at..end].iter().collect();
        if regex_syntax::parse(&text).is_err() {
            return self.error_at("invalid character class range", self.at, end);
        }
        self.copy(end - self.at);
        Ok(())
    }

    /// `\123`: octal, at least two digits or a leading zero; `\1` alone would be a back reference.
    fn octal(&mut self) -> Result<(), String> {
        let digits: String =
            self.chars[self.at + 1..].iter().take(3).take_while(|c| ('0'..='7').contains(*c)).collect();
        if !digits.starts_with('0') && digits.len() < 2 {
            return self.error_at("invalid escape sequence", self.at, self.at + 1 + digits.len());
        }
        let code = u32::from_str_radix(&digits, 8).unwrap_or_default();
        self.out.push_str(&format!("\\x{{{code:x}}}"));
        self.at += 1 + digits.len();
        Ok(())
    }
}

#[cfg(test)]
mod tests;
