//! Adds the values of an encoded page to the sketches of its section.

use std::borrow::Cow;

use skald_model::ColumnBuilder;

use super::Encoder;
use crate::{
    fields::encoding::{CONSTANT, DICTIONARY, TEXTS},
    sketch::{SketchKey, SketchWriter, parsed_value},
};

/// Number of values of a typed column that may become examples. The others have the same form.
const TYPED_EXAMPLES: usize = 8;

impl Encoder {
    /// Adds the values that the head does not list to `sketches`. `lines` must be those last encoded.
    pub(crate) fn sketch(&self, lines: &ColumnBuilder, sketches: &mut SketchWriter) {
        for column in self.columns.iter().filter(|column| !matches!(column.encoding, CONSTANT | DICTIONARY)) {
            let sketch = sketches.sketch(SketchKey::Field(column.key));
            for &(shape, slot) in &column.users {
                let ranges = self.members[shape].slot(slot);
                let mut values = ranges.map(|&(start, end)| &lines.bytes[start as usize..end as usize]).peekable();
                let is_quoted = self.shapes.get(shape).is_some_and(|shape| shape.is_quoted(slot));
                // A typed column can have escapes only in the prefix and suffix, which all its values share.
                let is_plain = |first: &&[u8]| matches!(parsed_value(first, is_quoted), Some(Cow::Borrowed(_)));
                if column.encoding == TEXTS || !values.peek().is_some_and(is_plain) {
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
}
