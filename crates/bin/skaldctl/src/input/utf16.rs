//! Streaming conversion of UTF-16 to UTF-8.

use std::io::{self, Cursor, Read};

/// Bytes decoded at a time.
const BLOCK_BYTES: usize = 64 * 1024;

/// Byte order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    Little,
    Big,
}

/// A reader that converts UTF-16 to UTF-8. Incomplete characters become U+FFFD.
#[derive(Debug)]
pub(super) struct Utf16<R> {
    input: R,
    order: Order,
    /// Bytes of an incomplete character from the previous read.
    bytes: Vec<u8>,
    text: Cursor<Vec<u8>>,
}

impl<R: Read> Utf16<R> {
    pub(super) fn new(input: R, order: Order) -> Self {
        Self { input, order, bytes: Vec::new(), text: Cursor::default() }
    }

    /// Decodes the next block. Returns false at the end of the input.
    fn next_block(&mut self) -> io::Result<bool> {
        let begun = self.bytes.len();
        self.bytes.resize(begun + BLOCK_BYTES, 0);
        let read = self.input.read(&mut self.bytes[begun..]);
        self.bytes.truncate(begun + read.as_ref().map_or(0, |read| *read));
        let is_end = read? == 0;
        let unit = |bytes: &[u8]| match (bytes, self.order) {
            (&[a, b], Order::Little) => u16::from_le_bytes([a, b]),
            (&[a, b], Order::Big) => u16::from_be_bytes([a, b]),
            // An odd byte is treated as an unpaired low surrogate, which becomes U+FFFD.
            _ => 0xdc00,
        };
        let mut whole = self.bytes.len();
        if !is_end {
            whole -= whole % 2;
            let begins_pair = whole >= 2 && (0xd800..0xdc00).contains(&unit(&self.bytes[whole - 2..whole]));
            whole -= if begins_pair { 2 } else { 0 };
        }
        let characters = char::decode_utf16(self.bytes[..whole].chunks(2).map(unit));
        let text: String = characters.map(|c| c.unwrap_or(char::REPLACEMENT_CHARACTER)).collect();
        self.bytes.drain(..whole);
        self.text = Cursor::new(text.into_bytes());
        Ok(!is_end)
    }
}

impl<R: Read> Read for Utf16<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        loop {
            let read = self.text.read(out)?;
            if read > 0 || out.is_empty() || !self.next_block()? && self.text.get_ref().is_empty() {
                return Ok(read);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Yields at most the given number of bytes per read.
    struct Slow<'a>(&'a [u8], usize);

    impl Read for Slow<'_> {
        fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
            let room = out.len().min(self.1);
            self.0.read(&mut out[..room])
        }
    }

    #[test]
    fn characters_arrive_whole_however_they_are_cut() {
        let text = "größe 😀\r\n名前\n";
        let units = || text.encode_utf16();
        for (order, bytes) in [
            (Order::Little, units().flat_map(u16::to_le_bytes).collect::<Vec<_>>()),
            (Order::Big, units().flat_map(u16::to_be_bytes).collect()),
        ] {
            for step in 1..6 {
                let mut got = String::new();
                Utf16::new(Slow(&bytes, step), order).read_to_string(&mut got).unwrap();
                assert_eq!(got, text, "{order:?} {step}");
            }
        }
        // Incomplete characters, in the middle and at the end.
        for (bytes, expect) in
            [(&b"a\0\x3d\xd8b\0"[..], "a\u{fffd}b"), (b"a\0b", "a\u{fffd}"), (b"\x3d\xd8", "\u{fffd}")]
        {
            let mut got = String::new();
            Utf16::new(bytes, Order::Little).read_to_string(&mut got).unwrap();
            assert_eq!(got, expect, "{bytes:?}");
        }
    }
}
