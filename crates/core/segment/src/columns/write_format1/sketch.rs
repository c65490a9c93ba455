//! Adds the values of an encoded page to the sketches of its section.

use std::borrow::Cow;

use skald_model::{ColumnBuilder, LineKind};

use super::{
    Encoder,
    gather::{ShapeSlot, text},
};
use crate::{
    columns::encoding::{CONSTANT, DICTIONARY, TEXTS},
    sketch::{SketchKey, SketchWriter, parsed_value},
};

/// Number of values of a typed column that may become examples. The others have the same form.
const TYPED_EXAMPLES: usize = 8;

impl Encoder {
    /// Adds the values that the head does not list to `sketches`. `lines` must be those last encoded.
    pub(crate) fn sketch(&self, lines: &ColumnBuilder, sketches: &mut SketchWriter) {
        for column in self.columns.iter().filter(|column| !matches!(column.encoding, CONSTANT | DICTIONARY)) {
            let sketch = sketches.sketch(SketchKey::Field(column.key));
            if !column.slots.iter().any(|slot| self.has_keys(slot.shape)) {
                sketch.is_incomplete = true;
                continue;
            }
            for &ShapeSlot { shape, slot } in &column.slots {
                let mut values = self.rows.members[shape].slot(slot).map(|range| text(lines, range)).peekable();
                let is_quoted = self.rows.shapes.get(shape).is_some_and(|shape| shape.is_quoted(slot));
                // A typed column can have escapes only in the prefix and suffix, which all its values share.
                if column.encoding == TEXTS || !values.peek().is_some_and(|first| is_plain(first, is_quoted)) {
                    values.for_each(|value| match parsed_value(value, is_quoted) {
                        Some(value) => sketch.add(&value),
                        None => sketch.is_incomplete = true,
                    });
                } else {
                    values.by_ref().take(TYPED_EXAMPLES).for_each(|value| sketch.add(value));
                    values.for_each(|value| _ = sketch.count(value));
                }
            }
        }
    }

    /// Returns whether the values of a shape may be detected as fields. No other values need a sketch.
    fn has_keys(&self, shape: usize) -> bool {
        let Some(shape) = self.rows.shapes.get(shape) else { return false };
        shape.kind != LineKind::Text || (0..shape.slots.len()).any(|slot| shape.before(slot).contains(&b'='))
    }
}

/// Returns whether parsers extract `value` as it is stored.
fn is_plain(value: &[u8], is_quoted: bool) -> bool {
    matches!(parsed_value(value, is_quoted), Some(Cow::Borrowed(_)))
}
