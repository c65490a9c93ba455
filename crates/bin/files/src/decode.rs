//! Streaming conversion of UTF-16 and code pages to UTF-8.

use std::io::{self, Cursor, Read};

use encoding_rs::{Decoder, Encoding};

/// Bytes decoded at a time.
const BLOCK_BYTES: usize = 64 * 1024;

/// A reader that converts text to UTF-8. Invalid and incomplete characters become U+FFFD.
pub(crate) struct Decoded<R> {
    input: R,
    /// `None` after the end of the input.
    decoder: Option<Decoder>,
    text: Cursor<Vec<u8>>,
}

impl<R: Read> Decoded<R> {
    /// Returns a reader of `input` as UTF-8. If it is in that encoding, its invalid bytes stay.
    pub(crate) fn boxed<'a>(input: R, encoding: &'static Encoding) -> Box<dyn Read + 'a>
    where
        R: 'a,
    {
        if encoding == encoding_rs::UTF_8 { Box::new(input) } else { Box::new(Self::new(input, encoding)) }
    }

    fn new(input: R, encoding: &'static Encoding) -> Self {
        Self { input, decoder: Some(encoding.new_decoder_without_bom_handling()), text: Cursor::default() }
    }

    /// Decodes the next block. Returns false after the end of the input.
    fn next_block(&mut self) -> io::Result<bool> {
        let Some(decoder) = &mut self.decoder else { return Ok(false) };
        let mut block = vec![0; BLOCK_BYTES];
        let len = self.input.read(&mut block)?;
        let mut text = String::with_capacity(decoder.max_utf8_buffer_length(len).expect("a block is small"));
        // With this capacity, all of the block is consumed.
        let _ = decoder.decode_to_string(&block[..len], &mut text, len == 0);
        self.text = Cursor::new(text.into_bytes());
        if len == 0 {
            self.decoder = None;
        }
        Ok(true)
    }
}

impl<R: Read> Read for Decoded<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        loop {
            let read = self.text.read(out)?;
            if read > 0 || out.is_empty() || !self.next_block()? {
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
            (encoding_rs::UTF_16LE, units().flat_map(u16::to_le_bytes).collect::<Vec<_>>()),
            (encoding_rs::UTF_16BE, units().flat_map(u16::to_be_bytes).collect()),
        ] {
            for step in 1..6 {
                let mut got = String::new();
                Decoded::new(Slow(&bytes, step), order).read_to_string(&mut got).unwrap();
                assert_eq!(got, text, "{order:?} {step}");
            }
        }
        // Incomplete characters, in the middle and at the end.
        for (bytes, expect) in
            [(&b"a\0\x3d\xd8b\0"[..], "a\u{fffd}b"), (b"a\0b", "a\u{fffd}"), (b"\x3d\xd8", "\u{fffd}")]
        {
            let mut got = String::new();
            Decoded::new(bytes, encoding_rs::UTF_16LE).read_to_string(&mut got).unwrap();
            assert_eq!(got, expect, "{bytes:?}");
        }
    }
}
