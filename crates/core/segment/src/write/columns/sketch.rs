//! Adds the values of an encoded page to the sketches of its section.

use std::borrow::Cow;

use super::{
    gather::{Columns, PageColumn},
    shapes::Shaped,
    values::Form,
};
use crate::indexes::sketch::{SketchBuilder, SketchKey, SketchWriter, parsed_value};

/// Number of values of a typed column that may become examples. The others have the same form.
const TYPED_EXAMPLES: usize = 8;
/// Bits of the key of a sketch. If two columns share a key, their pages are read.
const KEY_BITS: u32 = 21;

/// Returns whether sketches can save reading the page. Otherwise some of its fields are hidden in slots.
pub(super) fn is_useful(shaped: &Shaped) -> bool {
    shaped.shapes.iter().all(|shape| shaped.text(shape).shows_fields())
}

/// Returns the key of a column's sketch.
pub(super) fn key(column: &PageColumn<'_>) -> u32 {
    (column.key >> (u64::BITS - KEY_BITS)) as u32
}

/// Adds the values that the description does not list.
pub(super) fn add(columns: &Columns<'_>, forms: &[Form<'_>], sketches: &mut SketchWriter) {
    let of_slots = columns.columns.iter().zip(forms).skip(columns.has_whole_lines.into());
    for (column, form) in of_slots.filter(|(_, form)| **form != Form::Listed) {
        let sketch = sketches.sketch(SketchKey::Field(key(column)));
        match form {
            _ if !column.has_keys => sketch.is_incomplete = true,
            // A typed column can have escapes only in the prefix and suffix, which all its values share.
            Form::Typed if matches!(parsed_value(column.texts[0], column.is_quoted), Some(Cow::Borrowed(_))) => {
                let (examples, others) = column.texts.split_at(column.texts.len().min(TYPED_EXAMPLES));
                examples.iter().for_each(|value| sketch.add(value));
                others.iter().for_each(|value| _ = sketch.count(value));
            }
            Form::Coded(entries) => add_each(entries, column.is_quoted, sketch),
            _ => add_each(&column.texts, column.is_quoted, sketch),
        }
    }
}

fn add_each(values: &[&[u8]], is_quoted: bool, sketch: &mut SketchBuilder) {
    for value in values {
        match parsed_value(value, is_quoted) {
            Some(value) => sketch.add(&value),
            None => sketch.is_incomplete = true,
        }
    }
}
