//! Encoding and escaping: base64, URLs, HTML, JavaScript.

use std::fmt::Write as _;

use base64::{
    Engine as _, alphabet,
    engine::{
        GeneralPurpose,
        general_purpose::{NO_PAD, STANDARD},
    },
};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::{
    Definition,
    Param::{Reflect, Text},
    check_size, plain, variadic,
};
use skald_go_compat::literal::quote;
use skald_model::percent::decode_form_value;

use crate::{gofmt, value::Value};

pub(super) static TABLE: &[Definition] = &[
    plain("b64enc", &[Text], |args| {
        check_size(args[0].as_text().len() / 3 * 4)?;
        Ok(Value::text(base64(args[0].as_text().as_bytes())))
    }),
    plain("b64dec", &[Text], |args| Ok(Value::text(decode_base64(args[0].as_text()).unwrap_or_else(|error| error)))),
    plain("urlencode", &[Text], |args| Ok(Value::text(url(args[0].as_text())))),
    plain("urldecode", &[Text], |args| decode_url(args[0].as_text()).map(Value::text)),
    variadic("urlquery", &[], Reflect, |args| Ok(Value::text(url(&joined(args))))),
    variadic("html", &[], Reflect, |args| Ok(Value::text(html(&joined(args))))),
    variadic("js", &[], Reflect, |args| Ok(Value::text(javascript(&joined(args))))),
];

/// Concatenates the arguments like `print`.
fn joined(values: &[Value<'_>]) -> String {
    match values {
        [Value::Text(text)] => text.clone().into_owned(),
        values => gofmt::sprint(values),
    }
}

/// Decoder for unpadded digits. Like Go's, it ignores the unused bits of the last digit.
const UNPADDED: GeneralPurpose = GeneralPurpose::new(&alphabet::STANDARD, NO_PAD.with_decode_allow_trailing_bits(true));

/// Bytes that Go's `url.QueryEscape` escapes.
const QUERY_ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

fn base64(bytes: &[u8]) -> String {
    STANDARD.encode(bytes)
}

/// Decodes base64, tolerating missing padding. Fails with Go's error message.
fn decode_base64(text: &str) -> Result<String, String> {
    let digits: Vec<u8> = text.bytes().filter(|b| !matches!(b, b'\r' | b'\n')).collect();
    let body = digits.iter().rposition(|b| *b != b'=').map_or(0, |last| last + 1);
    let padding = digits.len() - body;
    // Validated here, because the error must name the same offset as Go's.
    if let Some(odd) = digits[..body].iter().position(|b| !b.is_ascii_alphanumeric() && !matches!(b, b'+' | b'/')) {
        return Err(illegal_base64(odd));
    }
    // A single digit in the last group holds less than a byte.
    if body % 4 == 1 || padding > 2 || (padding > 0 && !digits.len().is_multiple_of(4)) {
        return Err(illegal_base64(body.min(text.len())));
    }
    let out = UNPADDED.decode(&digits[..body]).map_err(|_| illegal_base64(body))?;
    Ok(String::from_utf8_lossy_owned(out))
}

fn illegal_base64(at: usize) -> String {
    format!("illegal base64 data at input byte {at}")
}

pub(super) fn url(source: &str) -> String {
    let mut out = String::with_capacity(source.len());
    out.extend(utf8_percent_encode(source, QUERY_ESCAPED).map(|part| if part == "%20" { "+" } else { part }));
    out
}

/// Go's `url.QueryUnescape`, with Go's quoting in the error.
fn decode_url(source: &str) -> Result<String, String> {
    let out = decode_form_value(source).map_err(|error| format!("invalid URL escape {}", quote(&error.escape)))?;
    Ok(String::from_utf8_lossy_owned(out))
}

fn html(source: &str) -> String {
    let mut out = String::with_capacity(source.len());
    for c in source.chars() {
        match c {
            '\0' => out.push('\u{fffd}'),
            '"' => out.push_str("&#34;"),
            '\'' => out.push_str("&#39;"),
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            c => out.push(c),
        }
    }
    out
}

fn javascript(source: &str) -> String {
    let mut out = String::with_capacity(source.len());
    for c in source.chars() {
        match c {
            '\\' => out.push_str("\\\\"),
            '\'' => out.push_str("\\'"),
            '"' => out.push_str("\\\""),
            '<' | '>' | '&' | '=' => {
                let _ = write!(out, "\\u{:04X}", c as u32);
            }
            c if c.is_control() || matches!(c, '\u{2028}' | '\u{2029}' | '\u{feff}') => {
                let _ = write!(out, "\\u{:04X}", c as u32);
            }
            c => out.push(c),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn base64_both_ways() {
        for (plain, coded) in [("", ""), ("f", "Zg=="), ("fo", "Zm8="), ("foo", "Zm9v"), ("foobar", "Zm9vYmFy")] {
            assert_eq!(base64(plain.as_bytes()), coded);
            assert_eq!(decode_base64(coded).as_deref(), Ok(plain));
            assert_eq!(decode_base64(coded.trim_end_matches('=')).as_deref(), Ok(plain));
        }
        assert_eq!(decode_base64("Zh==").as_deref(), Ok("f"));
        for (text, at) in [("Zm9v!", 4), ("*", 0), ("Z", 1), ("Zg==x", 2)] {
            assert_eq!(decode_base64(text), Err(format!("illegal base64 data at input byte {at}")), "{text}");
        }
    }

    #[test]
    fn urls() {
        assert_eq!(url("a b/ü~"), "a+b%2F%C3%BC~");
        assert_eq!(decode_url("a%20b+c").as_deref(), Ok("a b c"));
        assert_eq!(decode_url("a%zz"), Err("invalid URL escape \"%zz\"".to_owned()));
        assert_eq!(decode_url("a%2"), Err("invalid URL escape \"%2\"".to_owned()));
    }

    #[test]
    fn escapes() {
        assert_eq!(html("<a href=\"x\">'&'"), "&lt;a href=&#34;x&#34;&gt;&#39;&amp;&#39;");
        assert_eq!(javascript("'a'=\"<\\\n"), "\\'a\\'\\u003D\\\"\\u003C\\\\\\u000A");
    }
}
