//! Translation of bracketed character classes. Escapes every character that is literal in Go.

use super::Scanner;

/// Valid names in `[[:…:]]`.
const NAMED: [&str; 14] = [
    "alnum", "alpha", "ascii", "blank", "cntrl", "digit", "graph", "lower", "print", "punct", "space", "upper", "word",
    "xdigit",
];

/// Terminator of a named class such as `[:alpha:]`.
pub(super) const NAME_END: [char; 2] = [':', ']'];

/// A class without characters.
pub(super) const NOTHING: &str = "[a&&b]";

/// The code points on either side of the surrogates, which Go accepts in a pattern but no text has.
const BEFORE_SURROGATES: u32 = 0xd7ff;
const AFTER_SURROGATES: u32 = 0xe000;

impl Scanner<'_> {
    /// Translates a class from its opening bracket to its closing bracket.
    pub(super) fn class(&mut self) -> Result<(), String> {
        let start = self.at;
        self.copy(1);
        if self.peek(0) == Some('^') {
            self.copy(1);
        }
        let first = self.at;
        while self.at == first || self.peek(0) != Some(']') {
            match (self.peek(0), self.peek(1)) {
                // No named class can start after the last `:]`.
                (Some('['), Some(':')) if self.at + 2 <= self.last_name_end => self.named_class()?,
                (Some('\\'), Some('p' | 'P')) => self.property()?,
                (Some('\\'), Some(c @ ('d' | 'D' | 's' | 'S' | 'w' | 'W'))) => self.perl_class(c),
                _ => self.range(start)?,
            }
        }
        self.copy(1);
        Ok(())
    }

    fn named_class(&mut self) -> Result<(), String> {
        let rest = &self.chars[self.at + 2..];
        let len = rest.windows(2).position(|pair| pair == NAME_END).unwrap_or(rest.len());
        let name: String = rest[..len].iter().collect();
        if !NAMED.contains(&name.strip_prefix('^').unwrap_or(&name)) {
            return self.error_at("invalid character class range", self.at, self.at + len + 4);
        }
        self.copy(len + 4);
        Ok(())
    }

    /// Translates a character or a range, in the class that begins at `class_start`.
    fn range(&mut self, class_start: usize) -> Result<(), String> {
        let start = self.at;
        let low = self.class_character(class_start)?;
        let mut high = low;
        if self.is_range_dash() {
            self.at += 1;
            high = self.class_character(class_start)?;
        }
        if high < low {
            return self.error_at("invalid character class range", start, self.at);
        }
        push_range(&mut self.out, low, high);
        Ok(())
    }

    /// Returns whether the cursor is at a dash between the two ends of a range. Go rejects the dash in `[a-\d]`, but
    /// stored rules and delete requests may have it.
    fn is_range_dash(&self) -> bool {
        let precedes_class = self.peek(1) == Some('\\') && self.peek(2).is_some_and(|c| "dDsSwWpP".contains(c));
        self.peek(0) == Some('-') && self.peek(1).is_some_and(|c| c != ']') && !precedes_class
    }

    fn class_character(&mut self, class_start: usize) -> Result<u32, String> {
        match self.peek(0) {
            None => self.error_at("missing closing ]", class_start, self.chars.len()),
            Some('\\') => self.escaped_character(),
            Some(c) => {
                self.at += 1;
                Ok(c.into())
            }
        }
    }

    /// Translates `\d` and its like, which are ASCII only. `c` follows the backslash.
    pub(super) fn perl_class(&mut self, c: char) {
        self.out.push_str(match c {
            'd' => "[0-9]",
            'D' => "[^0-9]",
            's' => r"[\t\n\f\r ]",
            'S' => r"[^\t\n\f\r ]",
            'w' => "[0-9A-Za-z_]",
            _ => "[^0-9A-Za-z_]",
        });
        self.at += 2;
    }

    /// Translates `\pL`, `\p{Greek}` or `\p{^Greek}`.
    pub(super) fn property(&mut self) -> Result<(), String> {
        let rest = &self.chars[self.at + 2..];
        let (name, len) = match rest {
            ['{', braced @ ..] => match braced.iter().position(|&c| c == '}') {
                Some(len) => (&braced[..len], len + 2),
                None => return self.error_at("invalid character class range", self.at, self.chars.len()),
            },
            [_, ..] => (&rest[..1], 1),
            [] => (rest, 0),
        };
        let (name, is_inverted) = name.strip_prefix(&['^']).map_or((name, false), |name| (name, true));
        let is_negated = (self.peek(1) == Some('P')) != is_inverted;
        let name: String = name.iter().filter(|c| !matches!(c, ' ' | '_' | '-')).collect();
        let end = self.at + 2 + len;
        let class = if name.eq_ignore_ascii_case("Cs") || name.eq_ignore_ascii_case("Surrogate") {
            if is_negated { r"\p{Any}" } else { NOTHING }.to_owned()
        } else {
            format!(r"\{}{{{name}}}", if is_negated { 'P' } else { 'p' })
        };
        if name.contains('}') || regex_syntax::parse(&class).is_err() {
            return self.error_at("invalid character class range", self.at, end);
        }
        self.out.push_str(&class);
        self.at = end;
        Ok(())
    }
}

/// Appends the characters `low..=high` to a class.
fn push_range(out: &mut String, low: u32, high: u32) {
    let low = char::from_u32(low).or(char::from_u32(AFTER_SURROGATES));
    let high = char::from_u32(high).or(char::from_u32(BEFORE_SURROGATES));
    let Some((low, high)) = low.zip(high).filter(|(low, high)| low <= high) else { return out.push_str(NOTHING) };
    push_literal(out, low);
    if low < high {
        out.push('-');
        push_literal(out, high);
    }
}

/// Appends `c`, escaped so that it is literal both inside and outside of classes.
pub(super) fn push_literal(out: &mut String, c: char) {
    if c.is_ascii_punctuation() && c != '_' && c != '<' && c != '>' && c != '"' && c != '\'' && c != '`' && c != '/' {
        out.push('\\');
    }
    out.push(c);
}
