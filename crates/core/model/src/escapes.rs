//! Escapes in the quoted values of JSON and `logfmt` lines.

const BAD_ESCAPE: &str = "Encountered an invalid escape sequence in a string";

/// Appends a string with its escapes resolved. Accepts JSON's escapes and logfmt's `\'`.
///
/// # Errors
/// With the message of the parser that Loki uses, if an escape is invalid.
pub fn unescape(text: &[u8], out: &mut Vec<u8>) -> Result<(), &'static str> {
    let mut rest = text;
    while let Some(at) = memchr::memchr(b'\\', rest) {
        out.extend_from_slice(&rest[..at]);
        let escape = *rest.get(at + 1).ok_or(BAD_ESCAPE)?;
        rest = &rest[at + 2..];
        let byte = match escape {
            b'"' | b'\\' | b'/' | b'\'' => escape,
            b'b' => 8,
            b'f' => 12,
            b'n' => b'\n',
            b'r' => b'\r',
            b't' => b'\t',
            b'u' => {
                let (c, used) = unicode_escape(rest).ok_or(BAD_ESCAPE)?;
                out.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes());
                rest = &rest[used..];
                continue;
            }
            _ => return Err(BAD_ESCAPE),
        };
        out.push(byte);
    }
    out.extend_from_slice(rest);
    Ok(())
}

/// Decodes the digits after `\u`. Returns the character and the number of bytes consumed.
fn unicode_escape(text: &[u8]) -> Option<(char, usize)> {
    let high = code_unit(text)?;
    if let Some(c) = char::from_u32(high) {
        return Some((c, 4));
    }
    let low = text[4..].strip_prefix(b"\\u").and_then(code_unit).filter(|low| (0xdc00..0xe000).contains(low));
    match low {
        Some(low) if high < 0xdc00 => Some((char::from_u32(0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00))?, 10)),
        // Go turns a lone surrogate into U+FFFD, which becomes a space like all invalid text.
        _ => Some((' ', 4)),
    }
}

/// Parses the four hexadecimal digits at the start of `text`.
fn code_unit(text: &[u8]) -> Option<u32> {
    text.get(..4)?.iter().try_fold(0, |code, digit| Some(code * 16 + char::from(*digit).to_digit(16)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes() {
        let cases: [(&str, Result<&str, &str>); 6] = [
            (r#"a\"\\\/\'\n"#, Ok("a\"\\/'\n")),
            (r"\u00e9\ud83d\ude00", Ok("é😀")),
            (r"\ud83d!", Ok(" !")),
            (r"\x", Err(BAD_ESCAPE)),
            (r"\u12", Err(BAD_ESCAPE)),
            (r"\u+123", Err(BAD_ESCAPE)),
        ];
        for (text, expect) in cases {
            let mut out = Vec::new();
            let result = unescape(text.as_bytes(), &mut out).map(|()| String::from_utf8(out).unwrap());
            assert_eq!(result.as_deref().map_err(|e| *e), expect, "{text}");
        }
    }
}
