//! The names, values and schemas that the streams of a table share.

use std::sync::Arc;

use bytes::Bytes;
use skald_model::{
    DEMOTED_VALUE,
    varint::{self, Reader},
};

/// A list of texts, read in place.
#[derive(Debug, Default)]
pub(crate) struct Texts {
    bytes: Bytes,
    /// Start and end of each text in `bytes`.
    spans: Vec<(u32, u32)>,
}

impl Texts {
    /// Appends the count of `texts`, and each with its length.
    pub(crate) fn put(out: &mut Vec<u8>, texts: &[&str]) {
        varint::put_u64(out, texts.len() as u64);
        texts.iter().for_each(|text| varint::put_bytes(out, text.as_bytes()));
    }

    /// Reads the output of [`Texts::put`] from a `reader` over all of `bytes`.
    pub(crate) fn take(bytes: &Bytes, reader: &mut Reader<'_>) -> Option<Self> {
        let count = reader.count()?;
        let mut spans = Vec::with_capacity(count);
        for _ in 0..count {
            let len = reader.str()?.len();
            let end = u32::try_from(reader.position()).ok()?;
            spans.push((end - len as u32, end));
        }
        Some(Self { bytes: bytes.clone(), spans })
    }

    /// Copies `texts`, which must be less than 4 GiB.
    pub(super) fn copy(texts: &[&str]) -> Self {
        let mut end = 0;
        let spans = texts.iter().map(|text| {
            end += text.len() as u32;
            (end - text.len() as u32, end)
        });
        Self { spans: spans.collect(), bytes: texts.concat().into() }
    }

    pub(crate) fn len(&self) -> usize {
        self.spans.len()
    }

    /// Returns the bytes of a text. They are empty if there is none with this number.
    pub(crate) fn bytes(&self, number: u32) -> &[u8] {
        self.spans.get(number as usize).map_or(&[], |&(start, end)| &self.bytes[start as usize..end as usize])
    }

    /// Like [`Texts::bytes`], as text.
    pub(crate) fn get(&self, number: u32) -> &str {
        std::str::from_utf8(self.bytes(number)).unwrap_or_default()
    }

    /// Returns false if no text equals `text`. One search of all their bytes is much faster than comparing each.
    pub(crate) fn may_have(&self, text: &str) -> bool {
        let Some((&(start, _), &(_, end))) = self.spans.first().zip(self.spans.last()) else { return false };
        memchr::memmem::find(&self.bytes[start as usize..end as usize], text.as_bytes()).is_some()
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        self.bytes.len() + size_of_val(&*self.spans)
    }
}

/// One label of a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct SchemaLabel {
    pub(crate) name: u32,
    /// Whether its code numbers the texts of the stream's block, instead of the values of the dictionary.
    pub(crate) is_local: bool,
}

impl SchemaLabel {
    /// Returns a number that differs between slots, and is less than twice the count of names.
    pub(crate) fn key(self) -> usize {
        self.name as usize * 2 + usize::from(self.is_local)
    }
}

/// The names, values and schemas of a table.
#[derive(Debug, Default)]
pub(crate) struct Dictionary {
    pub(crate) names: Vec<Arc<str>>,
    pub(crate) values: Texts,
    pub(crate) schemas: Vec<Vec<SchemaLabel>>,
    /// The number of the value that marks a demoted label. It is never local.
    pub(crate) placeholder: Option<u32>,
    /// Names of the labels that some stream has demoted.
    pub(crate) demoted: Vec<Arc<str>>,
}

impl Dictionary {
    /// Creates a dictionary without demoted labels.
    pub(crate) fn new(names: &Texts, values: Texts, schemas: Vec<Vec<SchemaLabel>>) -> Self {
        let names = (0..names.len() as u32).map(|number| Arc::from(names.get(number))).collect();
        let placeholder = (0..values.len() as u32).find(|&number| values.bytes(number) == DEMOTED_VALUE.as_bytes());
        Self { names, values, schemas, placeholder, demoted: Vec::new() }
    }

    /// Reads names, values and schemas from a `reader` over all of `bytes`. `slot` decodes an element of a schema.
    pub(crate) fn take(bytes: &Bytes, reader: &mut Reader<'_>, slot: fn(u32) -> SchemaLabel) -> Option<Self> {
        let names = Texts::take(bytes, reader)?;
        let values = Texts::take(bytes, reader)?;
        let mut schemas = Vec::new();
        for _ in 0..reader.count()? {
            let slots = (0..reader.count()?).map(|_| reader.u32().map(slot));
            let slots: Vec<SchemaLabel> = slots.collect::<Option<_>>()?;
            let are_known = slots.iter().all(|slot| (slot.name as usize) < names.len());
            if !are_known || !slots.is_sorted_by(|a, b| names.bytes(a.name) < names.bytes(b.name)) {
                return None;
            }
            schemas.push(slots);
        }
        Some(Self::new(&names, values, schemas))
    }

    pub(crate) fn name(&self, slot: SchemaLabel) -> &str {
        &self.names[slot.name as usize]
    }

    /// Returns the position of the label `name` in a schema.
    pub(crate) fn position(&self, schema: &[SchemaLabel], name: &str) -> Option<usize> {
        schema.iter().position(|&slot| self.name(slot) == name)
    }

    /// True if a label with this `code` is demoted.
    pub(crate) fn is_placeholder(&self, slot: SchemaLabel, code: u32) -> bool {
        !slot.is_local && self.placeholder == Some(code)
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        let names: usize = self.names.iter().map(|name| name.len() + 32).sum();
        let schemas: usize =
            self.schemas.iter().map(|slots| size_of::<Vec<SchemaLabel>>() + size_of_val(&**slots)).sum();
        names + schemas + self.values.heap_bytes()
    }
}
