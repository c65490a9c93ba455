//! `fromJson`, a strict JSON parser. Invalid JSON yields no value.

use std::{collections::BTreeMap, rc::Rc};

use super::{Definition, Param::Text, plain};
use skald_go_compat::cast;

use crate::value::Value;

/// Maximum nesting depth.
const DEPTH_MAX: usize = 100;

pub(super) static TABLE: &[Definition] =
    &[plain("fromJson", &[Text], |args| Ok(read(args[0].as_text()).unwrap_or(Value::Null)))];

fn read<'r>(text: &str) -> Option<Value<'r>> {
    let mut reader = Reader { text, at: 0 };
    let value = reader.value(0)?;
    reader.skip_whitespace();
    (reader.at == text.len()).then_some(value)
}

struct Reader<'a> {
    text: &'a str,
    at: usize,
}

impl Reader<'_> {
    fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    fn skip_whitespace(&mut self) {
        while matches!(self.peek(), Some(b' ' | b'\t' | b'\n' | b'\r')) {
            self.at += 1;
        }
    }

    fn accept(&mut self, byte: u8) -> Option<()> {
        self.skip_whitespace();
        (self.peek()? == byte).then(|| self.at += 1)
    }

    fn word<'r>(&mut self, word: &str, value: Value<'r>) -> Option<Value<'r>> {
        self.text[self.at..].starts_with(word).then(|| self.at += word.len())?;
        Some(value)
    }

    fn value<'r>(&mut self, depth: usize) -> Option<Value<'r>> {
        if depth > DEPTH_MAX {
            return None;
        }
        self.skip_whitespace();
        match self.peek()? {
            b'{' => {
                self.at += 1;
                let mut map = BTreeMap::new();
                if self.accept(b'}').is_some() {
                    return Some(Value::Map(Rc::new(map)));
                }
                loop {
                    self.skip_whitespace();
                    let key = self.string()?;
                    self.accept(b':')?;
                    map.insert(key, self.value(depth + 1)?);
                    if self.accept(b'}').is_some() {
                        return Some(Value::Map(Rc::new(map)));
                    }
                    self.accept(b',')?;
                }
            }
            b'[' => {
                self.at += 1;
                let mut list = Vec::new();
                if self.accept(b']').is_some() {
                    return Some(Value::List(Rc::new(list)));
                }
                loop {
                    list.push(self.value(depth + 1)?);
                    if self.accept(b']').is_some() {
                        return Some(Value::List(Rc::new(list)));
                    }
                    self.accept(b',')?;
                }
            }
            b'"' => self.string().map(Value::text),
            b't' => self.word("true", Value::Bool(true)),
            b'f' => self.word("false", Value::Bool(false)),
            b'n' => self.word("null", Value::Null),
            _ => self.number(),
        }
    }

    fn number<'r>(&mut self) -> Option<Value<'r>> {
        let start = self.at;
        self.at += usize::from(self.peek() == Some(b'-'));
        let zero = self.peek() == Some(b'0');
        let whole = self.at;
        self.skip_digits()?;
        if zero && self.at > whole + 1 {
            return None;
        }
        if self.peek() == Some(b'.') {
            self.at += 1;
            self.skip_digits()?;
        }
        if matches!(self.peek(), Some(b'e' | b'E')) {
            self.at += 1;
            self.at += usize::from(matches!(self.peek(), Some(b'+' | b'-')));
            self.skip_digits()?;
        }
        cast::parse_float(&self.text[start..self.at]).filter(|n| n.is_finite()).map(Value::Float)
    }

    /// Skips a run of digits. Returns `None` if there is none.
    fn skip_digits(&mut self) -> Option<()> {
        let from = self.at;
        while self.peek().is_some_and(|b| b.is_ascii_digit()) {
            self.at += 1;
        }
        (self.at > from).then_some(())
    }

    fn string(&mut self) -> Option<String> {
        self.accept(b'"')?;
        let mut out = String::new();
        loop {
            let rest = &self.text[self.at..];
            let plain = rest.find(|c: char| c == '"' || c == '\\' || c < ' ')?;
            out.push_str(&rest[..plain]);
            self.at += plain + 1;
            match rest.as_bytes()[plain] {
                b'"' => return Some(out),
                b'\\' => out.push(self.escape()?),
                _ => return None,
            }
        }
    }

    fn escape(&mut self) -> Option<char> {
        let c = self.peek()?;
        self.at += 1;
        Some(match c {
            b'"' | b'\\' | b'/' => char::from(c),
            b'b' => '\u{8}',
            b'f' => '\u{c}',
            b'n' => '\n',
            b'r' => '\r',
            b't' => '\t',
            b'u' => {
                let high = self.hex()?;
                if !(0xd800..0xdc00).contains(&high) {
                    return Some(char::from_u32(high).unwrap_or('\u{fffd}'));
                }
                let before = self.at;
                if self.text[self.at..].starts_with("\\u") {
                    self.at += 2;
                    let low = self.hex()?;
                    if (0xdc00..0xe000).contains(&low) {
                        return char::from_u32(0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00));
                    }
                    self.at = before;
                }
                '\u{fffd}'
            }
            _ => return None,
        })
    }

    fn hex(&mut self) -> Option<u32> {
        let digits = self.text.get(self.at..self.at + 4)?;
        if !digits.bytes().all(|b| b.is_ascii_hexdigit()) {
            return None;
        }
        self.at += 4;
        u32::from_str_radix(digits, 16).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gofmt;

    #[test]
    fn values() {
        let cases = [
            (r#"{"b":[1,2.5,"x"],"a":null}"#, Some("map[a:<nil> b:[1 2.5 x]]")),
            (r#" "é\n\ud83d\ude00" "#, Some("é\n😀")),
            ("[]", Some("[]")),
            ("1e3", Some("1000")),
            ("true", Some("true")),
            ("", None),
            ("{", None),
            ("[1,]", None),
            ("01", None),
            ("1 2", None),
            (r#"{"a":1,}"#, None),
            ("'a'", None),
            ("nul", None),
        ];
        for (text, expect) in cases {
            let got = read(text).map(|value| gofmt::sprint(&[value]));
            assert_eq!(got.as_deref(), expect, "{text}");
        }
        assert!(read(&"[".repeat(100_000)).is_none());
        assert!(read(&format!("{}{}", "[".repeat(1000), "]".repeat(1000))).is_none());
    }
}
