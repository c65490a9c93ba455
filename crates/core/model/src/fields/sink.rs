//! The contract between storage and a survey, which wants the values of all fields instead of lines.

use super::{Excerpt, LineShape};
use crate::{Distinct, Labels};

/// Numbers of fields from this one on stand for *containers*: objects or arrays that a shape has in one slot.
pub const FIRST_CONTAINER: u32 = 1 << 31;

/// The fields of a shape, by numbers that the [`ValueSink`] assigns.
#[derive(Clone, Debug, Default)]
pub struct ShapeFields {
    /// The slots that are the whole value of a field, like the content of a JSON string.
    pub slots: Vec<(usize, u32)>,
    /// The fields that are made of slots and text, likewise.
    pub strings: Vec<(u32, Excerpt)>,
    /// True if only whole lines show all fields.
    pub is_partial: bool,
}

/// A collector of the values of fields.
pub trait ValueSink {
    /// Announces the metadata keys of the page whose shapes follow. They affect the names of its fields.
    fn begin_page(&mut self, _metadata_keys: &[&str]) {}

    /// Returns the fields of `rows` of a shape, in streams with the label names of `labels`. There are no rows if
    /// only the head of the page is read.
    fn shape(&mut self, labels: &Labels, shape: &dyn LineShape, rows: u64) -> ShapeFields;

    /// Returns the field of a metadata key.
    fn metadata(&mut self, labels: &Labels, key: &str) -> Option<u32>;

    /// Accepts the value of some `rows`. Its escapes are resolved, unless it is a [container](FIRST_CONTAINER).
    fn value(&mut self, field: u32, value: &[u8], rows: u64);

    /// Returns true if it does not tell apart the instants that are written like `example`. One then stands for all.
    fn ignores_instants(&self, _example: &[u8]) -> bool {
        false
    }

    /// Accepts values that are known only by their xxh3-64, and by `examples` of all their forms. There are no examples
    /// if some value can only be text. Returns false if the sink needs the values themselves.
    fn sketch(&mut self, _field: u32, _examples: &[&str], _hashes: &Distinct) -> bool {
        false
    }
}
