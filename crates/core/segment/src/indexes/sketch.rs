//! Sketches of the values that the heads of pages do not list: numbers, identifiers, texts and structured metadata.
//!
//! With them, the index yields every field of a page with its type and number of values. Consecutive pages form a
//! *batch* with one sketch per key, and a batch grows until its sketches are a small share of its size.
//!
//! - `values`: the sketch of one key.
//! - `write`: collects the sketches of a section, and cuts its pages into batches.
//! - `header`: the batches in a section's index.

mod header;
mod values;
mod write;

use skald_model::varint::{self, Reader};

use crate::error::Fault;
pub(crate) use header::SketchHeader;
pub use values::ValueSketch;
pub(crate) use values::{SketchBuilder, parsed_value};
pub(crate) use write::SketchWriter;

/// The source of a sketch's values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SketchKey {
    /// The key number of columns of fields.
    Field(u32),
    /// The number of a metadata key.
    Metadata(u32),
}

impl SketchKey {
    fn encode(self, out: &mut Vec<u8>) {
        match self {
            Self::Field(key) => varint::put_u64(out, u64::from(key) << 1),
            Self::Metadata(key) => varint::put_u64(out, u64::from(key) << 1 | 1),
        }
    }

    fn decode(reader: &mut Reader<'_>) -> Option<Self> {
        let code = reader.u64()?;
        let key = u32::try_from(code >> 1).ok()?;
        Some(if code & 1 == 0 { Self::Field(key) } else { Self::Metadata(key) })
    }
}

/// Decodes the sketches of a batch whose checksum is `crc`.
pub(crate) fn decode_batch(bytes: &[u8], crc: u32) -> Result<Vec<(SketchKey, ValueSketch<'_>)>, Fault> {
    if crc32fast::hash(bytes) != crc {
        return Err(Fault::Checksum);
    }
    let mut reader = Reader::new(bytes);
    let mut sketches = Vec::new();
    while reader.remaining() > 0 {
        let sketch = SketchKey::decode(&mut reader).zip(ValueSketch::decode(&mut reader));
        sketches.push(sketch.ok_or(Fault::Malformed("sketches of values"))?);
    }
    Ok(sketches)
}
