//! Lexer that follows the rules of Go's `text/template`.
//!
//! Whitespace between words is a token, because the parser must distinguish `$x.y` from `$x .y`. The first error ends
//! the token list. The parser reports it only if it gets that far.

/// Kind of a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Text between actions.
    Text,
    LeftDelim,
    RightDelim,
    /// Whitespace inside an action.
    Space,
    Assign,
    Declare,
    Pipe,
    LeftParen,
    RightParen,
    /// Any other printable character.
    Char,
    CharConstant,
    Number,
    Quoted,
    RawQuoted,
    Bool,
    Dot,
    /// `.name`
    Field,
    /// `$name`
    Variable,
    Identifier,
    /// One of [`KEYWORDS`].
    Keyword,
    End,
    Error,
}

/// A token of the template's source.
#[derive(Clone, Debug)]
pub(crate) struct Token {
    pub(crate) kind: Kind,
    /// Source text, or the message of an error token.
    pub(crate) text: String,
    /// Byte offset of its start.
    pub(crate) at: usize,
    /// Line number, starting at 1.
    pub(crate) line: usize,
}

/// Reserved words, which are not function names.
pub(crate) const KEYWORDS: &[&str] =
    &["block", "break", "continue", "define", "else", "end", "if", "nil", "range", "template", "with"];

/// Whitespace characters in Go's templates.
const BLANKS: [char; 4] = [' ', '\t', '\r', '\n'];

/// Splits a template into tokens. The last is [`Kind::End`] or [`Kind::Error`].
pub(crate) fn tokens(text: &str) -> Vec<Token> {
    let mut lexer = Lexer { text, at: 0, line: 1, parens: 0, out: Vec::new() };
    if let Err(message) = lexer.run() {
        lexer.out.push(Token { kind: Kind::Error, text: message, at: lexer.at, line: lexer.line });
    }
    lexer.out
}

struct Lexer<'a> {
    text: &'a str,
    at: usize,
    line: usize,
    parens: usize,
    out: Vec<Token>,
}

impl<'a> Lexer<'a> {
    fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    /// Emits the next `len` bytes as a token.
    fn emit(&mut self, kind: Kind, len: usize) {
        let text = &self.rest()[..len];
        self.out.push(Token { kind, text: text.to_owned(), at: self.at, line: self.line });
        self.skip(len);
    }

    fn skip(&mut self, len: usize) {
        self.line += self.rest()[..len].matches('\n').count();
        self.at += len;
    }

    fn run(&mut self) -> Result<(), String> {
        loop {
            let rest = self.rest();
            let Some(found) = rest.find("{{") else {
                if !rest.is_empty() {
                    self.emit(Kind::Text, rest.len());
                }
                self.emit(Kind::End, 0);
                return Ok(());
            };
            let trims = trims_left(&rest[found + 2..]);
            let literal = if trims { rest[..found].trim_end_matches(BLANKS).len() } else { found };
            if literal > 0 {
                self.emit(Kind::Text, literal);
            }
            self.skip(found - literal);
            let inside = 2 + if trims { 2 } else { 0 };
            if self.rest()[inside..].starts_with("/*") {
                self.comment(inside)?;
                continue;
            }
            self.emit(Kind::LeftDelim, 2);
            self.skip(inside - 2);
            self.parens = 0;
            while !self.action_ends()? {
                self.inside()?;
            }
        }
    }

    fn comment(&mut self, inside: usize) -> Result<(), String> {
        let end = self.rest()[inside..].find("*/").ok_or("unclosed comment")?;
        let after = &self.rest()[inside + end + 2..];
        let delim = right_delim(after).ok_or("comment ends before closing delimiter")?;
        self.skip(inside + end + 2);
        self.close(delim);
        Ok(())
    }

    /// Skips a right delimiter of `delim` bytes and the whitespace that it trims.
    fn close(&mut self, delim: usize) {
        self.skip(delim);
        if delim > 2 {
            let blanks = self.rest().len() - self.rest().trim_start_matches(BLANKS).len();
            self.skip(blanks);
        }
    }

    /// Consumes the right delimiter if it is at the cursor.
    fn action_ends(&mut self) -> Result<bool, String> {
        let Some(delim) = right_delim(self.rest()) else { return Ok(false) };
        if self.parens > 0 {
            return Err("unclosed left paren".to_owned());
        }
        self.emit(Kind::RightDelim, 0);
        if let Some(token) = self.out.last_mut() {
            "}}".clone_into(&mut token.text);
        }
        self.close(delim);
        Ok(true)
    }

    /// Lexes one token inside an action.
    fn inside(&mut self) -> Result<(), String> {
        let rest = self.rest();
        let Some(c) = rest.chars().next() else { return Err("unclosed action".to_owned()) };
        match c {
            c if BLANKS.contains(&c) => {
                let mut len = rest.len() - rest.trim_start_matches(BLANKS).len();
                // The last space may belong to a trimming delimiter.
                if rest[len - 1..].starts_with([' ', '\t', '\r', '\n']) && rest[len..].starts_with("-}}") {
                    len -= 1;
                }
                if len > 0 {
                    self.emit(Kind::Space, len);
                }
            }
            '=' => self.emit(Kind::Assign, 1),
            ':' if rest.starts_with(":=") => self.emit(Kind::Declare, 2),
            ':' => return Err("expected :=".to_owned()),
            '|' => self.emit(Kind::Pipe, 1),
            '"' => {
                let len = quoted_len(rest, '"').ok_or("unterminated quoted string")?;
                self.emit(Kind::Quoted, len);
            }
            '`' => {
                let len = rest[1..].find('`').ok_or("unterminated raw quoted string")?;
                self.emit(Kind::RawQuoted, len + 2);
            }
            '\'' => {
                let len = quoted_len(rest, '\'').ok_or("unterminated character constant")?;
                self.emit(Kind::CharConstant, len);
            }
            '$' => self.name(Kind::Variable)?,
            '.' if !rest[1..].starts_with(|c: char| c.is_ascii_digit()) && rest.len() > 1 => {
                self.name(Kind::Field)?;
            }
            '.' | '+' | '-' | '0'..='9' => self.number()?,
            '(' => {
                self.parens += 1;
                self.emit(Kind::LeftParen, 1);
            }
            ')' => {
                self.parens = self.parens.checked_sub(1).ok_or("unexpected right paren")?;
                self.emit(Kind::RightParen, 1);
            }
            c if word_char(c) => self.word()?,
            c if c.is_ascii_graphic() => self.emit(Kind::Char, 1),
            c => return Err(format!("unrecognized character in action: {}", code_point(c))),
        }
        Ok(())
    }

    /// Lexes `.name` or `$name`. A lone `.` or `$` is also a token.
    fn name(&mut self, kind: Kind) -> Result<(), String> {
        let rest = self.rest();
        let len = 1 + word_len(&rest[1..]);
        self.terminated(len)?;
        self.emit(if len == 1 && kind == Kind::Field { Kind::Dot } else { kind }, len);
        Ok(())
    }

    fn word(&mut self) -> Result<(), String> {
        let len = word_len(self.rest());
        self.terminated(len)?;
        let kind = match &self.rest()[..len] {
            "true" | "false" => Kind::Bool,
            word if KEYWORDS.contains(&word) => Kind::Keyword,
            _ => Kind::Identifier,
        };
        self.emit(kind, len);
        Ok(())
    }

    /// Checks that a valid terminator follows the name of `len` bytes.
    fn terminated(&self, len: usize) -> Result<(), String> {
        let after = &self.rest()[len..];
        match after.chars().next() {
            None | Some(' ' | '\t' | '\r' | '\n' | '.' | ',' | '|' | ':' | ')' | '(') => Ok(()),
            Some(_) if after.starts_with("}}") => Ok(()),
            Some(c) => Err(format!("bad character {}", code_point(c))),
        }
    }

    fn number(&mut self) -> Result<(), String> {
        let rest = self.rest();
        let (len, valid) = number_len(rest);
        if !valid {
            return Err(format!("bad number syntax: {}", skald_go_compat::literal::quote(&rest[..len])));
        }
        self.emit(Kind::Number, len);
        Ok(())
    }
}

fn word_char(c: char) -> bool {
    c == '_' || c.is_alphanumeric()
}

fn word_len(text: &str) -> usize {
    text.find(|c| !word_char(c)).unwrap_or(text.len())
}

/// Returns whether the text after `{{` starts with a trim marker.
fn trims_left(inside: &str) -> bool {
    inside.strip_prefix('-').is_some_and(|rest| rest.starts_with(BLANKS))
}

/// Returns the length of a leading right delimiter, including its trim marker.
fn right_delim(text: &str) -> Option<usize> {
    if text.starts_with("}}") {
        return Some(2);
    }
    let marked = text.starts_with(BLANKS) && text[1..].starts_with("-}}");
    marked.then_some(4)
}

/// Returns the length of a quoted constant, which must end on the same line.
fn quoted_len(text: &str, quote: char) -> Option<usize> {
    let mut escaped = false;
    for (i, c) in text.char_indices().skip(1) {
        match c {
            '\n' => return None,
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            c if c == quote => return Some(i + 1),
            _ => {}
        }
    }
    None
}

/// Returns the length of the leading number, and whether a valid terminator follows it.
fn number_len(text: &str) -> (usize, bool) {
    let bytes = text.as_bytes();
    let mut at = usize::from(matches!(bytes[0], b'+' | b'-'));
    let mut hex = false;
    let mut digits: fn(u8) -> bool = |b| b.is_ascii_digit() || b == b'_';
    if bytes.get(at) == Some(&b'0') {
        at += 1;
        match bytes.get(at) {
            Some(b'x' | b'X') => {
                hex = true;
                digits = |b| b.is_ascii_hexdigit() || b == b'_';
                at += 1;
            }
            Some(b'o' | b'O' | b'b' | b'B') => at += 1,
            _ => {}
        }
    }
    let run = |from: usize| from + bytes[from.min(bytes.len())..].iter().take_while(|b| digits(**b)).count();
    at = run(at);
    if bytes.get(at) == Some(&b'.') {
        at = run(at + 1);
    }
    let exponent = if hex { *b"pP" } else { *b"eE" };
    if bytes.get(at).is_some_and(|b| exponent.contains(b)) {
        at += 1;
        at += usize::from(matches!(bytes.get(at), Some(b'+' | b'-')));
        at += bytes[at.min(bytes.len())..].iter().take_while(|b| b.is_ascii_digit() || **b == b'_').count();
    }
    match text[at..].chars().next() {
        Some(c) if word_char(c) => (at + c.len_utf8(), false),
        _ => (at, true),
    }
}

/// `U+0023 '#'`
fn code_point(c: char) -> String {
    let number = format!("U+{:04X}", c as u32);
    if c.is_control() { number } else { format!("{number} '{c}'") }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(template: &str) -> Vec<String> {
        tokens(template).into_iter().map(|token| token.text).collect()
    }

    #[test]
    fn words() {
        let cases: &[(&str, &[&str])] = &[
            ("a{{.b}}c", &["a", "{{", ".b", "}}", "c", ""]),
            ("a {{- .b -}} c", &["a", "{{", ".b", "}}", "c", ""]),
            ("{{/* no */}}x", &["x", ""]),
            ("x {{- /* no */ -}} y", &["x", "y", ""]),
            ("{{$x := 0x1F}}", &["{{", "$x", " ", ":=", " ", "0x1F", "}}", ""]),
            (
                "{{(f `a` \"\\\"\" 'c').d}}",
                &["{{", "(", "f", " ", "`a`", " ", "\"\\\"\"", " ", "'c'", ")", ".d", "}}", ""],
            ),
            ("{{-1}}", &["{{", "-1", "}}", ""]),
            ("{{.}}{{$}}", &["{{", ".", "}}", "{{", "$", "}}", ""]),
            ("{{1e3 .5 -}}", &["{{", "1e3", " ", ".5", "}}", ""]),
        ];
        for (template, expect) in cases {
            assert_eq!(texts(template), *expect, "{template}");
        }
    }
}
