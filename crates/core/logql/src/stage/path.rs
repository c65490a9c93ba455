//! Parsers for the expressions in `json a="p.q[0]"` and `logfmt a="k"`, with Loki's error messages.

/// Maximum number of steps in a path. Bounds the recursion of the lookup.
const STEPS_MAX: usize = 128;

/// One step into a JSON value.
#[derive(Clone, Debug, PartialEq)]
pub enum Step {
    Field(String),
    Index(usize),
    /// `[*]`: every element of an array.
    Each,
}

/// A token of a path.
#[derive(Clone, Debug, PartialEq)]
enum Token {
    Field(String),
    Text(String),
    Index(usize),
    Open,
    Close,
    Dot,
    End,
    /// An invalid token, with its error message.
    Bad(String),
}

impl Token {
    /// Returns the token's name in error messages.
    fn name(&self) -> &'static str {
        match self {
            Self::Field(_) => "FIELD",
            Self::Text(_) => "STRING",
            Self::Index(_) => "INDEX",
            Self::Open => "LSB",
            Self::Close => "RSB",
            Self::Dot => "DOT",
            // Where a specific token was expected, an invalid one is reported as the end of the path.
            Self::End | Self::Bad(_) => "$end",
        }
    }

    fn unexpected<T>(&self, expected: &str) -> Result<T, String> {
        let expecting = if expected.is_empty() { String::new() } else { format!(", expecting {expected}") };
        Err(format!("syntax error: unexpected {}{expecting}", self.name()))
    }
}

/// Parses a JSON path such as `a.b["c d"][0]`.
///
/// # Errors
/// The first syntax error.
pub fn parse(text: &str) -> Result<Vec<Step>, String> {
    let mut rest = text;
    let mut steps = Vec::new();
    match token(&mut rest) {
        Token::Field(name) => steps.push(Step::Field(name)),
        Token::Open => steps.push(bracketed(&mut rest)?),
        other => return other.unexpected("LSB or FIELD"),
    }
    loop {
        if steps.len() > STEPS_MAX {
            return Err(format!("more than {STEPS_MAX} steps"));
        }
        steps.push(match token(&mut rest) {
            Token::End => return Ok(steps),
            Token::Bad(message) => return Err(message),
            Token::Open => bracketed(&mut rest)?,
            Token::Dot => match token(&mut rest) {
                Token::Field(name) => Step::Field(name),
                other => return other.unexpected("FIELD"),
            },
            other => return other.unexpected(""),
        });
    }
}

/// Parses the step after a `[`, including the `]`.
fn bracketed(rest: &mut &str) -> Result<Step, String> {
    // Anywhere else a star is an invalid token.
    let is_star = rest.trim_start_matches([' ', '\t', '\n']).starts_with('*');
    let step = match token(rest) {
        Token::Bad(_) if is_star => Step::Each,
        Token::Text(name) => Step::Field(name),
        Token::Index(index) => Step::Index(index),
        other => return other.unexpected("STRING or INDEX"),
    };
    match token(rest) {
        Token::Close => Ok(step),
        other => other.unexpected("RSB"),
    }
}

fn token(rest: &mut &str) -> Token {
    *rest = rest.trim_start_matches([' ', '\t', '\n']);
    let Some(c) = rest.chars().next() else { return Token::End };
    match c {
        '[' | ']' | '.' => {
            take(rest, 1);
            match c {
                '[' => Token::Open,
                ']' => Token::Close,
                _ => Token::Dot,
            }
        }
        '"' => {
            // A closing bracket also ends a string.
            let body = &rest[1..];
            let len = body.find(['"', ']']).unwrap_or(body.len());
            let text = body[..len].to_owned();
            take(rest, (len + 2).min(rest.len()));
            Token::Text(text)
        }
        '0'..='9' => {
            let len = rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(rest.len());
            let digits = take(rest, len);
            match rest.chars().next() {
                Some('.') => Token::Bad("cannot use float as array index".to_owned()),
                Some(']' | ' ' | '\t' | '\n') => {
                    digits.parse().map_or_else(|_| Token::Bad("value out of range".to_owned()), Token::Index)
                }
                Some(other) => Token::Bad(format!("non-integer value: {other}")),
                None => Token::Bad("non-integer value".to_owned()),
            }
        }
        c if c == '_' || c.is_ascii_alphabetic() => Token::Field(take(rest, word_len(rest))),
        c => {
            take(rest, c.len_utf8());
            Token::Bad(format!("unexpected char {c}"))
        }
    }
}

/// Removes the first `len` bytes from `rest` and returns them.
fn take(rest: &mut &str, len: usize) -> String {
    let (taken, remainder) = rest.split_at(len);
    *rest = remainder;
    taken.to_owned()
}

fn word_len(text: &str) -> usize {
    text.find(|c: char| c != '_' && !c.is_ascii_alphanumeric()).unwrap_or(text.len())
}

/// Parses the key of a `logfmt` expression: a word or a quoted string.
///
/// # Errors
/// The first syntax error.
pub fn parse_key(text: &str) -> Result<String, String> {
    let mut rest = text;
    let key = match token(&mut rest) {
        Token::Field(key) | Token::Text(key) => key,
        _ => return Err("syntax error: unexpected $end, expecting STRING or KEY".to_owned()),
    };
    match token(&mut rest) {
        Token::End => Ok(key),
        Token::Field(_) => Err("syntax error: unexpected KEY".to_owned()),
        Token::Text(more) => Ok(format!("{key}{more}")),
        Token::Bad(message) => Err(message),
        other => Err(format!("unexpected char {}", if other == Token::Dot { '.' } else { '[' })),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths() {
        let field = |name: &str| Step::Field(name.to_owned());
        let cases: Vec<(&str, Result<Vec<Step>, &str>)> = vec![
            ("a", Ok(vec![field("a")])),
            ("a.b[0]", Ok(vec![field("a"), field("b"), Step::Index(0)])),
            (r#"["k e"]"#, Ok(vec![field("k e")])),
            (r#"a["b"].c"#, Ok(vec![field("a"), field("b"), field("c")])),
            ("a[*].b", Ok(vec![field("a"), Step::Each, field("b")])),
            ("a*", Err("unexpected char *")),
            ("", Err("syntax error: unexpected $end, expecting LSB or FIELD")),
            ("a..b", Err("syntax error: unexpected DOT, expecting FIELD")),
            ("[x]", Err("syntax error: unexpected FIELD, expecting STRING or INDEX")),
            ("a[", Err("syntax error: unexpected $end, expecting STRING or INDEX")),
            ("a b", Err("syntax error: unexpected FIELD")),
            ("a-b", Err("unexpected char -")),
            ("a[0", Err("syntax error: unexpected $end, expecting STRING or INDEX")),
        ];
        for (path, expect) in cases {
            assert_eq!(parse(path), expect.map_err(str::to_owned), "{path}");
        }
    }

    #[test]
    fn keys() {
        let cases = [
            ("a", Ok("a")),
            (r#""a.b""#, Ok("a.b")),
            ("", Err("syntax error: unexpected $end, expecting STRING or KEY")),
            ("a b", Err("syntax error: unexpected KEY")),
            ("a.b", Err("unexpected char .")),
        ];
        for (text, expect) in cases {
            assert_eq!(parse_key(text), expect.map(str::to_owned).map_err(str::to_owned), "{text}");
        }
    }
}
