//! The structured data of RFC 5424: `[id name="value" …][id …]`.

use std::borrow::Cow;

use skald_model::json::string_end;

/// Limit on the length of an id or a name. The RFC allows 32 bytes, but some devices exceed that.
const NAME_BYTES_MAX: usize = 128;

/// A sequence of well-formed elements, which may be empty.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StructuredData<'a>(&'a [u8]);

/// One parameter of an element.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Parameter<'a> {
    /// Id of the element.
    pub id: &'a str,
    /// Name of the parameter. An element may repeat a name.
    pub name: &'a str,
    /// The value without escapes. Invalid UTF-8 is replaced.
    pub value: Cow<'a, str>,
}

impl<'a> StructuredData<'a> {
    /// Splits `input` after the last well-formed element.
    pub(crate) fn split(input: &'a [u8]) -> (Self, &'a [u8]) {
        let mut rest = input;
        while let Some(after) = skip_element(rest) {
            rest = after;
        }
        (Self(&input[..input.len() - rest.len()]), rest)
    }

    /// The parameters of all elements, in order.
    pub fn parameters(self) -> impl Iterator<Item = Parameter<'a>> {
        let mut id = "";
        let mut rest = self.0;
        std::iter::from_fn(move || {
            loop {
                if let Some((name, value, after)) = parameter(rest) {
                    rest = after;
                    return Some(Parameter { id, name, value: unescape(value) });
                }
                (id, rest) = open(close(rest).unwrap_or(rest))?;
            }
        })
    }
}

fn skip_element(input: &[u8]) -> Option<&[u8]> {
    let (_, mut rest) = open(input)?;
    while let Some((_, _, after)) = parameter(rest) {
        rest = after;
    }
    close(rest)
}

fn open(input: &[u8]) -> Option<(&str, &[u8])> {
    name(input.strip_prefix(b"[")?)
}

fn close(input: &[u8]) -> Option<&[u8]> {
    input.trim_ascii_start().strip_prefix(b"]")
}

fn name(input: &[u8]) -> Option<(&str, &[u8])> {
    let len = input.iter().take_while(|byte| byte.is_ascii_graphic() && !b"=]\"".contains(byte)).count();
    let (name, rest) = input.split_at(len);
    (1..=NAME_BYTES_MAX).contains(&len).then_some((str::from_utf8(name).ok()?, rest))
}

/// Parses ` name="value"`. Returns the name, the escaped value and the remaining bytes.
fn parameter(input: &[u8]) -> Option<(&str, &[u8], &[u8])> {
    let (name, rest) = name(input.strip_prefix(b" ")?.trim_ascii_start())?;
    let value = rest.strip_prefix(b"=\"")?;
    let end = string_end(value, 0)?.quote;
    Some((name, &value[..end], &value[end + 1..]))
}

/// Removes the backslash before `"`, `\` and `]`. Any other backslash is an ordinary character.
fn unescape(value: &[u8]) -> Cow<'_, str> {
    let text = String::from_utf8_lossy(value);
    if !text.contains('\\') {
        return text;
    }
    let mut chars = text.chars().peekable();
    let unescaped = std::iter::from_fn(|| match chars.next()? {
        '\\' => chars.next_if(|next| matches!(next, '"' | '\\' | ']')).or(Some('\\')),
        other => Some(other),
    });
    Cow::Owned(unescaped.collect())
}
