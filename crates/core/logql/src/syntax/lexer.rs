//! Splits query text into tokens.
//!
//! The rules are those of Go's `text/scanner` with LogQL's additions, because users see its error positions and quirks
//! (`//` starts a comment). As in Loki, a token recognised by reading ahead reports line 0. That applies to
//! two-character operators, durations and ranges.
//!
//! The first invalid input becomes a [`Kind::Error`] token and ends the list. The parser reports it only if it gets
//! that far.

use skald_go_compat::{bytes, duration, literal};

use super::{
    alias::SEARCH,
    token::{Kind, function},
};

/// A word, literal or operator of a query.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Token {
    pub(crate) kind: Kind,
    pub(crate) value: Value,
    pub(crate) line: u32,
    /// Column in characters, from 1.
    pub(crate) col: u32,
}

/// The payload of a token.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Value {
    None,
    /// Identifier, string without quotes, flag, function in lower case, or error message.
    Text(String),
    Number(f64),
    /// Nanoseconds of a duration or range.
    Nanos(i64),
    Bytes(u64),
}

/// The finest unit of a range such as `[5m]`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum RangeUnit {
    /// As in Loki.
    Millisecond,
    /// For tasks, into which a frontend may cut a range at any instant.
    Nanosecond,
}

/// Splits `query` into tokens. The last one is [`Kind::End`] or [`Kind::Error`].
pub(crate) fn tokens(query: &str, range_unit: RangeUnit) -> Vec<Token> {
    // Some editors start files with a byte order mark, which then gets copied into queries.
    let query = query.strip_prefix('\u{feff}').unwrap_or(query);
    if query.is_empty() {
        // An empty query has no position.
        return vec![Token { kind: Kind::End, value: Value::None, line: 0, col: 0 }];
    }
    let mut lexer = Lexer { text: query, at: 0, line: 1, col: 1, range_unit };
    let mut out = Vec::new();
    loop {
        let token = lexer.next();
        let last = matches!(token.kind, Kind::End | Kind::Error);
        out.push(token);
        if last {
            return out;
        }
    }
}

/// Returns the texts of the `search` stages of `query` as they were typed, which its tree does not have.
pub(crate) fn search_texts(query: &str) -> Vec<String> {
    let tokens = tokens(query, RangeUnit::Millisecond);
    let text = |[before, last, string]: &[Token; 3]| {
        let is_named = |token: &Token, name: &str| matches!(&token.value, Value::Text(it) if it == name);
        let is_stage = before.kind == Kind::Pipe && is_named(last, "search");
        let is_alias = is_named(before, SEARCH) && last.kind == Kind::Eq;
        match &string.value {
            Value::Text(text) if string.kind == Kind::String && (is_stage || is_alias) => Some(text.clone()),
            _ => None,
        }
    };
    tokens.array_windows().filter_map(text).collect()
}

/// Maximum length of a duration or size in bytes. Both are tried at every number, and without a limit each attempt
/// could scan the rest of the query.
const QUANTITY_BYTES_MAX: usize = 256;

struct Lexer<'a> {
    text: &'a str,
    at: usize,
    line: u32,
    col: u32,
    range_unit: RangeUnit,
}

impl Lexer<'_> {
    fn rest(&self) -> &str {
        &self.text[self.at..]
    }

    fn peek(&self) -> Option<char> {
        self.rest().chars().next()
    }

    fn bump(&mut self) {
        if let Some(c) = self.peek() {
            self.at += c.len_utf8();
            if c == '\n' {
                self.line += 1;
                self.col = 1;
            } else {
                self.col += 1;
            }
        }
    }

    fn skip(&mut self, bytes: usize) {
        let end = self.at + bytes;
        while self.at < end {
            self.bump();
        }
    }

    fn skip_blank_and_comments(&mut self) {
        loop {
            let rest = self.rest();
            if rest.starts_with([' ', '\t', '\n', '\r']) {
                self.bump();
            } else if rest.starts_with('#') || rest.starts_with("//") {
                self.skip(rest.find('\n').unwrap_or(rest.len()));
            } else if let Some(comment) = rest.strip_prefix("/*") {
                self.skip(comment.find("*/").map_or(rest.len(), |end| end + 4));
            } else {
                return;
            }
        }
    }

    fn next(&mut self) -> Token {
        self.skip_blank_and_comments();
        let (line, col) = (self.line, self.col);
        let (kind, value, read_ahead) = self.scan();
        Token { kind, value, line: if read_ahead { 0 } else { line }, col }
    }

    /// Scans a token. Returns its kind, its payload, and whether its line number is lost by reading ahead.
    fn scan(&mut self) -> (Kind, Value, bool) {
        let Some(c) = self.peek() else { return (Kind::End, Value::None, false) };
        match c {
            '"' => self.quoted(),
            '`' => self.raw(),
            '\'' => self.character(),
            '[' => self.range(),
            '0'..='9' => self.number(),
            '.' if self.rest().as_bytes().get(1).is_some_and(u8::is_ascii_digit) => self.number(),
            '-' if let Some((nanos, len)) = duration_at(&self.rest()[1..]) => {
                self.skip(1 + len);
                (Kind::Duration, Value::Nanos(-nanos), true)
            }
            c if c == '_' || c.is_alphabetic() => self.word(),
            _ => self.operator(c),
        }
    }

    fn error(&mut self, message: impl Into<String>, read_ahead: bool) -> (Kind, Value, bool) {
        (Kind::Error, Value::Text(message.into()), read_ahead)
    }

    fn quoted(&mut self) -> (Kind, Value, bool) {
        let body = &self.text[self.at + 1..];
        let mut escaped = false;
        let end = body.char_indices().find_map(|(i, c)| {
            if c == '\n' {
                return Some(Err(()));
            }
            let closes = c == '"' && !escaped;
            escaped = c == '\\' && !escaped;
            closes.then_some(Ok(i))
        });
        let Some(Ok(end)) = end else { return self.error("literal not terminated", false) };
        let Some(value) = literal::unquote(&body[..end]) else {
            let message =
                if literal::escapes_are_valid(&body[..end]) { "invalid syntax" } else { "invalid char escape" };
            return self.error(message, false);
        };
        self.skip(end + 2);
        (Kind::String, Value::Text(value), false)
    }

    /// Scans a Go character constant, which LogQL does not accept as a string.
    fn character(&mut self) -> (Kind, Value, bool) {
        let body = &self.text[self.at + 1..];
        let end = body.find(['\'', '\n']).filter(|end| body[*end..].starts_with('\''));
        let Some(end) = end else { return self.error("literal not terminated", false) };
        if body[..end].chars().count() != 1 {
            return self.error("invalid char literal", false);
        }
        self.skip(end + 2);
        (Kind::Stray, Value::None, false)
    }

    fn raw(&mut self) -> (Kind, Value, bool) {
        let body = &self.text[self.at + 1..];
        let Some(end) = body.find('`') else { return self.error("literal not terminated", false) };
        // Go drops carriage returns from raw strings.
        let value = body[..end].replace('\r', "");
        self.skip(end + 2);
        (Kind::String, Value::Text(value), false)
    }

    fn range(&mut self) -> (Kind, Value, bool) {
        let Some(end) = self.rest().find(']') else { return self.error("missing closing ']' in duration", true) };
        let text = &self.rest()[1..end];
        let parsed = duration::parse_prometheus(text).or_else(|message| match self.range_unit {
            RangeUnit::Millisecond => Err(message),
            RangeUnit::Nanosecond => duration::parse_go(text).filter(|&nanos| nanos > 0).ok_or(message),
        });
        match parsed {
            Ok(nanos) => {
                self.skip(end + 1);
                (Kind::Range, Value::Nanos(nanos), true)
            }
            Err(message) => self.error(message, true),
        }
    }

    fn number(&mut self) -> (Kind, Value, bool) {
        let rest = self.rest();
        let plain = number_len(rest);
        if let Some((nanos, len)) = duration_at(rest) {
            self.skip(len);
            return (Kind::Duration, Value::Nanos(nanos), true);
        }
        let bytes_end = plain + run_len(quantity(&rest[plain..]), "0123456789.bBkKmMgGtTpPiI");
        if bytes_end > plain
            && let Some(size) = bytes::parse(&rest[..bytes_end])
        {
            self.skip(bytes_end);
            return (Kind::Bytes, Value::Bytes(size), true);
        }
        if rest[plain..].starts_with(['e', 'E']) {
            return self.error("exponent has no digits", false);
        }
        match rest[..plain].parse::<f64>() {
            // The canonical text could not represent it.
            Ok(number) if number.is_infinite() => self.error("number out of range", false),
            Ok(number) => {
                self.skip(plain);
                (Kind::Number, Value::Number(number), false)
            }
            Err(_) => self.error("invalid number", false),
        }
    }

    fn word(&mut self) -> (Kind, Value, bool) {
        let rest = self.rest();
        let end = rest.find(|c: char| c != '_' && !c.is_alphanumeric()).unwrap_or(rest.len());
        let word = rest[..end].to_owned();
        self.skip(end);
        let lower = word.to_lowercase();
        if let Some(kind) = Kind::keyword(&lower).filter(|kind| !kind.needs_arguments() || self.arguments_follow()) {
            return (kind, Value::Text(word), false);
        }
        if function(&lower).is_some() && self.arguments_follow() {
            return (Kind::Function, Value::Text(lower), false);
        }
        (Kind::Identifier, Value::Text(word), false)
    }

    /// Returns whether `(`, `by (` or `without (` comes next, which makes the preceding word a function.
    fn arguments_follow(&self) -> bool {
        let rest = self.rest().trim_start();
        let grouped = ["by", "without"].iter().any(|word| {
            let cut = rest.get(..word.len()).filter(|start| start.eq_ignore_ascii_case(word));
            cut.is_some() && rest[word.len()..].trim_start().starts_with('(')
        });
        grouped || rest.starts_with('(')
    }

    fn operator(&mut self, c: char) -> (Kind, Value, bool) {
        const DOUBLE: &[(&str, Kind)] = &[
            ("=~", Kind::Re),
            ("==", Kind::CmpEq),
            ("!=", Kind::NotEq),
            ("!~", Kind::NotRe),
            ("!>", Kind::NotPattern),
            ("|=", Kind::PipeExact),
            ("|~", Kind::PipeMatch),
            ("|>", Kind::PipePattern),
            (">=", Kind::Gte),
            ("<=", Kind::Lte),
        ];
        if let Some((_, kind)) = DOUBLE.iter().find(|(text, _)| self.rest().starts_with(text)) {
            self.skip(2);
            return (*kind, Value::None, true);
        }
        if let Some(flag) = self.rest().strip_prefix("--") {
            let end = flag.find(|c: char| c != '-' && !c.is_ascii_alphanumeric()).unwrap_or(flag.len());
            let name = format!("--{}", &flag[..end]);
            if name == "--strict" || name == "--keep-empty" {
                self.skip(end + 2);
                return (Kind::Flag, Value::Text(name), true);
            }
        }
        let kind = match c {
            '{' => Kind::OpenBrace,
            '}' => Kind::CloseBrace,
            ']' => Kind::CloseBracket,
            '(' => Kind::OpenParen,
            ')' => Kind::CloseParen,
            ',' => Kind::Comma,
            '.' => Kind::Dot,
            '=' => Kind::Eq,
            '|' => Kind::Pipe,
            '<' => Kind::Lt,
            '>' => Kind::Gt,
            '+' => Kind::Add,
            '-' => Kind::Sub,
            '*' => Kind::Mul,
            '/' => Kind::Div,
            '%' => Kind::Mod,
            '^' => Kind::Pow,
            _ => Kind::Stray,
        };
        self.bump();
        (kind, Value::None, false)
    }
}

/// Returns the length in bytes of the prefix of `text` that consists of characters in `set`.
fn run_len(text: &str, set: &str) -> usize {
    text.find(|c: char| !set.contains(c)).unwrap_or(text.len())
}

/// Truncates `text` to the maximum length of a duration or size.
fn quantity(text: &str) -> &str {
    &text[..text.floor_char_boundary(QUANTITY_BYTES_MAX)]
}

/// Parses a duration at the start of `text`. Returns its nanoseconds and its length in bytes.
fn duration_at(text: &str) -> Option<(i64, usize)> {
    let plain = number_len(text);
    let len = plain + run_len(quantity(&text[plain..]), "0123456789.nuµμmshdwy");
    if plain == 0 || len == plain { None } else { Some((duration::parse_literal(&text[..len])?, len)) }
}

/// Returns the length in bytes of the decimal number at the start of `text`.
fn number_len(text: &str) -> usize {
    let bytes = text.as_bytes();
    let digits = |from: usize| from + bytes[from..].iter().take_while(|b| b.is_ascii_digit()).count();
    let mut end = digits(0);
    if bytes.get(end) == Some(&b'.') {
        end = digits(end + 1);
    }
    if matches!(bytes.get(end), Some(b'e' | b'E')) {
        let sign = usize::from(matches!(bytes.get(end + 1), Some(b'+' | b'-')));
        let exponent = digits((end + 1 + sign).min(bytes.len()));
        if exponent > end + 1 + sign {
            end = exponent;
        }
    }
    end
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kinds(query: &str) -> Vec<&'static str> {
        tokens(query, RangeUnit::Millisecond).iter().map(|t| t.kind.name()).collect()
    }

    #[test]
    fn words_and_operators() {
        let cases: &[(&str, &[&str])] = &[
            (r#"{sum="x"}"#, &["{", "IDENTIFIER", "=", "STRING", "}", "$end"]),
            ("SUM by (a)", &["FUNCTION", "by", "(", "IDENTIFIER", ")", "$end"]),
            ("sum without(a)", &["FUNCTION", "without", "(", "IDENTIFIER", ")", "$end"]),
            ("Rate (", &["FUNCTION", "(", "$end"]),
            ("JSON json", &["json", "json", "$end"]),
            ("# all\n// of\n/* this */ 5", &["NUMBER", "$end"]),
            (
                "5m 5 5KB 5.5 .5 1e3 1.5h 5B",
                &["DURATION", "NUMBER", "BYTES", "NUMBER", "NUMBER", "NUMBER", "DURATION", "BYTES", "$end"],
            ),
            ("[1h30m]", &["RANGE", "$end"]),
            ("--strict --other", &["FUNCTION_FLAG", "-", "-", "IDENTIFIER", "$end"]),
            ("|= |~ |> != !~ !> == >= <=", &["|=", "|~", "|>", "!=", "!~", "!>", "==", ">=", "<=", "$end"]),
            ("`a\\w`", &["STRING", "$end"]),
            ("'a'", &["IDENTIFIER", "$end"]),
            ("'ab'", &["error"]),
            ("@", &["IDENTIFIER", "$end"]),
            ("\"a", &["error"]),
            ("[5m", &["error"]),
            ("[1.5h]", &["error"]),
        ];
        for (query, expect) in cases {
            assert_eq!(kinds(query), *expect, "{query}");
        }
    }

    #[test]
    fn columns_count_characters() {
        let tokens = tokens("é {\n  b", RangeUnit::Millisecond);
        assert_eq!(tokens.iter().map(|t| (t.line, t.col)).collect::<Vec<_>>(), [(1, 1), (1, 3), (2, 3), (2, 4)]);
    }
}
