//! Names and values of a chunk's structured metadata.

use std::cell::OnceCell;

use skald_model::varint::Reader;

use super::codec::Codec;
use crate::FormatError;

/// Limits of the symbols of one chunk. A chunk with a trace id on every line has about 100 000.
const SYMBOL_BYTES_MAX: u64 = 64 << 20;
const SYMBOLS_MAX: u64 = 1 << 21;

#[derive(Debug, Default)]
pub(super) struct Symbols {
    table: Vec<u8>,
    symbols: Vec<Symbol>,
}

#[derive(Debug)]
struct Symbol {
    start: u32,
    end: u32,
    /// The normalised form, computed when the symbol is first used as a name.
    name: OnceCell<Box<str>>,
}

impl Symbols {
    pub(super) fn decode(section: &[u8], codec: Codec) -> Result<Self, FormatError> {
        let malformed = || FormatError::Malformed("symbols");
        let mut header = Reader::new(section);
        let count = header.u64().ok_or_else(malformed)?;
        if count > SYMBOLS_MAX {
            return Err(FormatError::TooLarge("the number of symbols", SYMBOLS_MAX));
        }
        let mut decoded = Self::default();
        if count > 0 {
            codec.decompress(&section[header.position()..], &mut decoded.table, SYMBOL_BYTES_MAX, "the symbols")?;
        }
        let mut reader = Reader::new(&decoded.table);
        for _ in 0..count {
            let len = reader.bytes().ok_or_else(malformed)?.len() as u32;
            let end = reader.position() as u32;
            decoded.symbols.push(Symbol { start: end - len, end, name: OnceCell::new() });
        }
        Ok(decoded)
    }

    pub(super) fn get(&self, number: usize) -> Option<&[u8]> {
        self.symbols.get(number).map(|symbol| &self.table[symbol.start as usize..symbol.end as usize])
    }

    pub(super) fn name(&self, number: usize) -> Option<&str> {
        let raw = self.get(number)?;
        Some(self.symbols[number].name.get_or_init(|| normalise(raw).into()))
    }
}

/// Turns a metadata name into the label name that Loki shows.
fn normalise(raw: &[u8]) -> String {
    let reserved = raw.strip_circumfix(b"__", b"__");
    let mut name = String::new();
    for &byte in reserved.unwrap_or(raw) {
        if byte.is_ascii_alphanumeric() {
            name.push(char::from(byte));
        } else if !name.ends_with('_') {
            name.push('_');
        }
    }
    match name.bytes().next() {
        _ if reserved.is_some() => format!("__{name}__"),
        None => "_".to_owned(),
        Some(b'0'..=b'9') => format!("key_{name}"),
        Some(_) => name,
    }
}

#[cfg(test)]
mod tests {
    use super::normalise;

    #[test]
    fn names_become_label_names() {
        let cases = [
            ("trace_id", "trace_id"),
            ("a.b", "a_b"),
            ("a..b", "a_b"),
            ("a__b", "a_b"),
            ("a b", "a_b"),
            ("größe", "gr_e"),
            ("1st", "key_1st"),
            ("__x__", "__x__"),
            ("...", "_"),
            ("", "_"),
        ];
        for (raw, name) in cases {
            assert_eq!(normalise(raw.as_bytes()), name);
        }
    }
}
