//! Any bytes written as text: one that belongs to no character is a private character, so that cases can be
//! generated, read and shrunk as text.

/// The private character of byte 0.
const FIRST: u32 = 0xf_0000;

/// The byte that a private character stands for.
fn byte(c: char) -> Option<u8> {
    u8::try_from(u32::from(c).checked_sub(FIRST)?).ok()
}

fn replaced(text: &str, by: impl Fn(u8) -> String) -> String {
    text.chars().map(|c| byte(c).map_or_else(|| c.to_string(), &by)).collect()
}

/// The bytes of such a text.
pub(crate) fn to_bytes(text: &str) -> Vec<u8> {
    text.chars().flat_map(|c| byte(c).map_or_else(|| c.to_string().into_bytes(), |byte| vec![byte])).collect()
}

/// Bytes as such a text.
pub(crate) fn from_bytes(bytes: &[u8]) -> String {
    let mut out = String::new();
    for chunk in bytes.utf8_chunks() {
        out.push_str(chunk.valid());
        out.extend(chunk.invalid().iter().map(|byte| char::from_u32(FIRST + u32::from(*byte)).unwrap()));
    }
    out
}

/// The text as Go reads its bytes.
pub(crate) fn as_read(text: &str) -> String {
    replaced(text, |_| "\u{fffd}".to_owned())
}

/// The text as the parsers of keys and values give it.
pub(crate) fn as_parsed(text: &str) -> String {
    replaced(text, |_| " ".to_owned())
}

/// The text for people.
pub(crate) fn escaped(text: &str) -> String {
    replaced(text, |byte| format!("\\x{byte:02x}"))
}
