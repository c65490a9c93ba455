//! The fields of a shape of JSON. The writer has checked its syntax, so no value can change its keys.

use skald_logql::stage::{
    Field, FieldParser,
    line_fields::{json, without_line_break},
};
use skald_model::LineShape;

use super::{LocatedField, Wanted};
use crate::fields::{
    marks::{MarkedLine, SLOTS_MAX, escaped_excerpt, has_only_own_marks, marks_in},
    outline::Outline,
};

/// About the memory of a located field, apart from its texts.
const FIELD_BYTES: usize = 256;

#[derive(Debug, Default)]
pub(super) struct JsonShape {
    /// The wanted fields, or `None` if only whole lines show them.
    pub(super) fields: Option<Vec<LocatedField>>,
    /// The marked line that it wraps, unless the shape shows that as JSON.
    pub(super) wrapped_text: Option<String>,
}

impl JsonShape {
    pub(super) fn of(shape: &dyn LineShape, wanted: &Wanted) -> Self {
        let outline = Outline::of(shape);
        let line = MarkedLine::new(&outline, &[]);
        skald_job::spend(line.text.len());
        if outline.slots.len() > SLOTS_MAX || !has_only_own_marks(&line) {
            return Self::default();
        }
        let mut fields = Vec::new();
        let mut seen_slots = 0;
        let wrapped = json::fields(&line.text, Some(FieldParser::Json), &mut |field| {
            seen_slots += marks_in(field.value).count();
            fields.extend(located(field, true, &outline, wanted));
        });
        // An array under an empty key has no name, but the objects in it have fields.
        if seen_slots < outline.slots.len() {
            return Self::default();
        }
        let wrapped = wrapped.as_deref().map(without_line_break).filter(|line| !line.is_empty());
        let is_nested = |(slot, _): (usize, _)| !outline.slots.get(slot).is_some_and(|kind| kind.is_quoted);
        let wrapped_text = match wrapped {
            Some(inner) if inner.starts_with(b"{") && marks_in(inner).all(is_nested) => {
                json::fields(inner, None, &mut |field| fields.extend(located(field, false, &outline, wanted)));
                None
            }
            text => text.map(|text| String::from_utf8_lossy(text).into_owned()),
        };
        Self { fields: Some(fields), wrapped_text }
    }

    pub(super) fn heap_bytes(&self) -> usize {
        let of_field = |LocatedField { name, value, .. }: &LocatedField| {
            let texts: usize = value.before.iter().map(|text| size_of_val(text) + text.len()).sum();
            FIELD_BYTES + name.len() + texts + value.after.len()
        };
        let fields: usize = self.fields.iter().flatten().map(of_field).sum();
        size_of::<Self>() + fields + self.wrapped_text.as_ref().map_or(0, String::len)
    }
}

/// Locates a wanted `field` of the marked line of `shape`.
fn located(field: Field<'_>, is_string: bool, shape: &Outline, wanted: &Wanted) -> Option<LocatedField> {
    let Field { mut name, value, parser, .. } = field;
    let container = marks_in(value).find(|(slot, _)| shape.slots.get(*slot).is_some_and(|kind| kind.is_object));
    // The mark of an object is also its only key. A wrapped line has no containers in slots.
    let container = if is_string { container } else { None };
    if container.as_ref().is_some_and(|(slot, _)| !shape.slots[*slot].is_array) {
        name = name.get(..name.len().checked_sub("_".len() + value.len())?)?;
    }
    let is_container = container.is_some();
    let is_wanted = if is_container { wanted.has_any_within(name) } else { wanted.has(name) };
    is_wanted.then(|| LocatedField {
        name: name.to_owned(),
        parser,
        value: escaped_excerpt(value),
        is_container,
        is_string,
    })
}
