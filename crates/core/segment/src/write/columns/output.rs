//! Collects the description and the payloads of a page, column by column.

use skald_model::varint;

use super::Tools;
use crate::{
    columns::encoding::{INLINE, INLINE_MAX, STORED},
    encoding::codec::{self, Codec},
    error::WriteError,
    object::chunks::{Content, Payload},
};

/// Columns with fewer stored bytes share a payload, since each payload takes room in the index.
const OWN_PAYLOAD_BYTES_MIN: usize = 160;
/// The content of a payload with many small columns.
pub(super) const MIXED: Content = Content::Column { key: 0, cells: 0 };

/// The output for the lines of one page.
pub(super) struct Output<'a> {
    pub(super) tools: Tools<'a>,
    pub(super) description: Vec<u8>,
    pub(super) payloads: Vec<Payload>,
    /// The head and the stored parts of the current column.
    pub(super) head: Vec<u8>,
    data: Vec<u8>,
    /// The number of the payload that small columns share.
    shared: Option<usize>,
}

impl<'a> Output<'a> {
    pub(super) fn new(tools: Tools<'a>) -> Self {
        Self { tools, description: Vec::new(), payloads: Vec::new(), head: Vec::new(), data: Vec::new(), shared: None }
    }

    /// Adds a part to the current column, compressed with `codec`.
    pub(super) fn put(&mut self, raw: &[u8], codec: Codec) -> Result<(), WriteError> {
        if raw.len() <= INLINE_MAX {
            self.head.push(INLINE);
            varint::put_bytes(&mut self.head, raw);
            return Ok(());
        }
        put_stored(&mut self.head, &mut self.data, self.tools.compressor.compress(codec, raw)?, raw.len());
        Ok(())
    }

    /// Adds a part of one-byte codes, or a plane of integers.
    pub(super) fn put_codes(&mut self, raw: &[u8]) -> Result<(), WriteError> {
        if raw.len() <= INLINE_MAX || self.tools.codec == Codec::None {
            return self.put(raw, Codec::None);
        }
        put_stored(&mut self.head, &mut self.data, self.tools.compressor.compress_codes(raw)?, raw.len());
        Ok(())
    }

    /// Adds two parts to the current column: the heads that `write` adds, and the stored parts of these.
    pub(super) fn put_nested(
        &mut self,
        write: impl FnOnce(&mut Self) -> Result<(), WriteError>,
    ) -> Result<(), WriteError> {
        let outer_head = std::mem::take(&mut self.head);
        let outer_data = std::mem::take(&mut self.data);
        write(self)?;
        let heads = std::mem::replace(&mut self.head, outer_head);
        let data = std::mem::replace(&mut self.data, outer_data);
        self.put(&heads, self.tools.codec)?;
        self.put(&data, Codec::None)
    }

    /// Ends the current column, and returns its head and its stored parts.
    pub(super) fn take_column(&mut self) -> (Vec<u8>, Vec<u8>) {
        (std::mem::take(&mut self.head), std::mem::take(&mut self.data))
    }

    /// Ends the current column, and puts its parts into a payload.
    pub(super) fn end_column(&mut self, content: Content) {
        let is_small = self.data.len() < OWN_PAYLOAD_BYTES_MIN && content != Content::Shapes;
        match self.shared {
            _ if self.data.is_empty() => self.description.push(0),
            Some(shared) if is_small => {
                varint::put_u64(&mut self.description, shared as u64 + 2);
                let payload = &mut self.payloads[shared];
                payload.stored.append(&mut self.data);
                payload.raw_len = payload.stored.len();
            }
            _ => {
                self.description.push(1);
                self.shared = self.shared.or(is_small.then_some(self.payloads.len()));
                let stored = std::mem::take(&mut self.data);
                let content = if is_small { MIXED } else { content };
                self.payloads.push(Payload { content, codec: codec::NONE, raw_len: stored.len(), stored });
            }
        }
        self.description.append(&mut self.head);
    }
}

fn put_stored(head: &mut Vec<u8>, data: &mut Vec<u8>, (tag, stored): (u8, &[u8]), raw_len: usize) {
    head.push(STORED + tag);
    varint::put_u64(head, raw_len as u64);
    varint::put_u64(head, stored.len() as u64);
    data.extend_from_slice(stored);
}
