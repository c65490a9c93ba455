//! Writes the payloads of a page, and their places into its head.

use skald_model::varint;

use crate::{
    codec::{Codec, Compressor},
    columns::encoding::{INLINE, INLINE_MAX, STORED},
    error::WriteError,
};

/// Output buffers for the head and payloads of a page.
pub(crate) struct PageOutput<'a> {
    pub(crate) head: &'a mut Vec<u8>,
    pub(crate) data: &'a mut Vec<u8>,
    pub(crate) compressor: &'a mut Compressor,
    /// Codec for texts.
    pub(crate) codec: Codec,
}

impl PageOutput<'_> {
    /// Adds a payload, compressed with `codec`.
    pub(crate) fn put(&mut self, raw: &[u8], codec: Codec) -> Result<(), WriteError> {
        if raw.len() <= INLINE_MAX {
            self.head.push(INLINE);
            varint::put_bytes(self.head, raw);
            return Ok(());
        }
        put_stored(self.head, self.data, self.compressor.compress(codec, raw)?, raw.len());
        Ok(())
    }

    /// Adds a payload of one-byte codes.
    pub(crate) fn put_codes(&mut self, raw: &[u8]) -> Result<(), WriteError> {
        if raw.len() <= INLINE_MAX || self.codec == Codec::None {
            return self.put(raw, Codec::None);
        }
        put_stored(self.head, self.data, self.compressor.compress_codes(raw)?, raw.len());
        Ok(())
    }

    /// Adds a payload of numbers, compressed with the codec for numbers.
    pub(crate) fn put_numbers(&mut self, raw: &[u8]) -> Result<(), WriteError> {
        self.put(raw, self.codec.for_numbers())
    }
}

fn put_stored(head: &mut Vec<u8>, data: &mut Vec<u8>, (tag, stored): (u8, &[u8]), raw_len: usize) {
    assert!(raw_len > INLINE_MAX, "short payloads are inline");
    head.push(STORED + tag);
    varint::put_u64(head, raw_len as u64);
    varint::put_u64(head, stored.len() as u64);
    head.extend_from_slice(&crc32fast::hash(stored).to_le_bytes());
    data.extend_from_slice(stored);
}
