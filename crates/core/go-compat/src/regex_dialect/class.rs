//! Translation of bracketed character classes. Escapes every character that is literal in Go.

use super::Scanner;

/// Valid names in `[[:…:]]`.
const NAMED: [&str; 14] = [
    "alnum", "alpha", "ascii", "blank", "cntrl", "digit", "graph", "lower", "print", "punct", "space", "upper", "word",
    "xdigit",
];

/// Terminator of a named class such as `[:alpha:]`.
pub(super) const NAME_END: [char; 2] = [':', ']'];

impl Scanner<'_> {
    /// Translates a class from its opening bracket to its closing bracket.
    pub(super) fn class(&mut self) -> Result<(), String> {
        let start = self.at;
        self.copy(1);
        if self.peek(0) == Some('^') {
            self.copy(1);
        }
        let mut first = true;
        loop {
            let Some(c) = self.peek(0) else {
                return self.error_at("missing closing ]", start, self.chars.len());
            };
            match c {
                ']' if !first => {
                    self.copy(1);
                    return Ok(());
                }
                // No named class can start after the last `:]`.
                '[' if self.peek(1) == Some(':') && self.at + 2 <= self.last_name_end => {
                    let name = &self.chars[self.at + 2..];
                    let end = name.windows(2).position(|pair| pair == NAME_END).unwrap_or(name.len());
                    let name: String = name[..end].iter().collect();
                    if !NAMED.contains(&name.trim_start_matches('^')) {
                        return self.error_at("invalid character class range", self.at, self.at + end + 4);
                    }
                    self.copy(end + 4);
                }
                '\\' => self.class_escape()?,
                '-' if !self.range_follows(first) => {
                    self.out.push_str("\\-");
                    self.at += 1;
                }
                '-' => {
                    if let (Some(low), Some(high)) = (self.chars.get(self.at - 1), self.peek(1))
                        && low > &high
                        && high != '\\'
                        && self.chars.get(self.at.saturating_sub(2)) != Some(&'\\')
                    {
                        return self.error_at("invalid character class range", self.at - 1, self.at + 2);
                    }
                    self.copy(1);
                    // The upper end of the range, which may itself be a dash.
                    if self.peek(0) != Some('\\') {
                        self.literal();
                    }
                }
                _ => self.literal(),
            }
            first = false;
        }
    }

    fn literal(&mut self) {
        push_literal(&mut self.out, self.chars[self.at]);
        self.at += 1;
    }

    /// Returns whether the dash at the cursor joins the two ends of a range.
    fn range_follows(&self, first: bool) -> bool {
        let before_is_class = self.at >= 2
            && self.chars[self.at - 2] == '\\'
            && "dDsSwW".contains(self.chars[self.at - 1])
            && !(self.at >= 3 && self.chars[self.at - 3] == '\\');
        let after = self.peek(1);
        let after_is_class = after == Some('\\') && self.peek(2).is_some_and(|c| "dDsSwWpP".contains(c));
        !first && !before_is_class && !after_is_class && after.is_some_and(|c| c != ']')
    }

    fn class_escape(&mut self) -> Result<(), String> {
        let Some(c) = self.peek(1) else { return self.error_at("trailing backslash at end of expression", 0, 0) };
        match c {
            'd' | 's' | 'w' => self.out.push_str(perl_class(c)),
            'D' | 'S' | 'W' => self.out.push_str(&format!("[{}]", perl_class(c))),
            _ => return self.character_escape(c),
        }
        self.at += 2;
        Ok(())
    }
}

/// Returns the characters of a Perl class in Go. Negated classes begin with `^`.
pub(super) fn perl_class(c: char) -> &'static str {
    match c {
        'd' => "0-9",
        'D' => "^0-9",
        's' => "\\t\\n\\f\\r ",
        'S' => "^\\t\\n\\f\\r ",
        'w' => "0-9A-Za-z_",
        _ => "^0-9A-Za-z_",
    }
}

/// Appends `c`, escaped so that it is literal both inside and outside of classes.
pub(super) fn push_literal(out: &mut String, c: char) {
    if c.is_ascii_punctuation() && c != '_' && c != '<' && c != '>' && c != '"' && c != '\'' && c != '`' && c != '/' {
        out.push('\\');
    }
    out.push(c);
}
