//! Consecutive streams of a table that are loaded together.

use std::sync::{Arc, OnceLock};

use skald_model::varint::Reader;

use super::{
    codes::Codes,
    dictionary::{SchemaLabel, Texts},
};
use crate::{encoding::blocks::Block, error::Fault};

/// The codes of consecutive streams, and the values that only these streams have. Cheap to clone.
#[derive(Clone, Debug)]
pub struct StreamBlock {
    pub(crate) codes: Arc<Codes>,
    /// The local texts, as they are stored. They are known to be well-formed.
    stored_texts: Option<Block>,
    /// A clone unpacks its texts for itself, so that a block in a cache never grows.
    texts: OnceLock<Arc<Texts>>,
}

impl StreamBlock {
    /// Creates a block without local texts.
    pub(crate) fn new(codes: Codes) -> Self {
        Self { codes: Arc::new(codes), stored_texts: None, texts: OnceLock::new() }
    }

    /// Creates a block with local texts. They are decompressed and checked now, because no later use of a label can fail.
    pub(crate) fn decode(codes: Codes, stored_texts: Option<Block>) -> Result<Self, Fault> {
        let block = Self { stored_texts, ..Self::new(codes) };
        Ok(Self { texts: Arc::new(block.decode_texts()?).into(), ..block })
    }

    /// Returns the block without its decompressed texts. It must not have been [unpacked](Self::unpack).
    pub(crate) fn packed(self) -> Self {
        Self { texts: OnceLock::new(), ..self }
    }

    /// True if its local texts are still compressed.
    pub fn is_packed(&self) -> bool {
        self.stored_texts.is_some() && self.texts.get().is_none()
    }

    /// Decompresses the local texts, and drops their stored form.
    pub(crate) fn unpack(&mut self) {
        self.texts();
        self.stored_texts = None;
    }

    /// Returns the local texts, and decompresses them if that has not happened yet.
    pub(crate) fn texts(&self) -> &Texts {
        self.texts.get_or_init(|| Arc::new(self.decode_texts().expect("decoding the block has checked its texts")))
    }

    /// Returns the bytes of the names and values of all labels of its streams.
    pub(crate) fn label_bytes(&self, schemas: &[Vec<SchemaLabel>]) -> usize {
        let records = self.codes.records.iter().filter(|_| self.codes.local_texts > 0);
        let local = records.flat_map(|record| self.codes.labels(record, schemas)).filter(|(slot, _)| slot.is_local);
        self.codes.label_bytes + local.map(|(_, value)| self.texts().bytes(value).len()).sum::<usize>()
    }

    /// Returns the approximate heap size.
    pub fn heap_bytes(&self) -> usize {
        let stored = self.stored_texts.as_ref().map_or(0, |block| block.stored.len());
        self.codes.heap_bytes() + stored + self.texts.get().map_or(0, |texts| texts.heap_bytes())
    }

    fn decode_texts(&self) -> Result<Texts, Fault> {
        let mut texts = Some(Texts::default());
        if let Some(block) = &self.stored_texts {
            let content = block.content()?;
            let mut reader = Reader::new(&content);
            let taken = Texts::take(&content, &mut reader);
            texts = if reader.remaining() == 0 { taken } else { None };
        }
        texts.filter(|texts| texts.len() == self.codes.local_texts).ok_or(Fault::Malformed("texts of streams"))
    }
}
