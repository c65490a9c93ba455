//! The shapes in which `unpack` does the same as `json` and a `line_format` of its entry, so that it needs no analysis
//! of its own.

use skald_logql::{
    label_names::sanitize,
    stage::unpack::{ENTRY, strings},
};
use skald_model::{Excerpt, LineKind, LineShape, escapes};

use super::slot_bytes::SlotBytes;

/// Returns whether all lines of `shape` are objects of valid strings, one of which is the entry.
pub(super) fn is_packed(shape: &dyn LineShape) -> bool {
    let slots = SlotBytes::new(shape);
    if shape.kind() != LineKind::Json || !(0..shape.slots()).all(|slot| slots.never_fails(slot)) {
        return false;
    }
    let line = shape.line(&mut |_, line| line.push(b'0'));
    let (mut entries, mut is_plain) = (0, line.starts_with(b"{"));
    let others = strings(&line, |key, value| {
        entries += usize::from(key == ENTRY.as_bytes());
        let is_renamed_to_entry = key != ENTRY.as_bytes() && sanitize(&String::from_utf8_lossy(key)) == ENTRY;
        is_plain &= !key.contains(&b'\\') && !is_renamed_to_entry && escapes::are_valid(value);
        Ok(())
    });
    others == Ok(0) && entries == 1 && is_plain
}

/// Adds an entry to the end of an excerpt, because `unpack` gives no labels without one. An earlier entry still counts.
pub(super) fn add_entry(excerpt: &mut Excerpt) {
    excerpt.after.pop();
    let comma = if excerpt.slots.is_empty() && excerpt.after == b"{" { "" } else { "," };
    excerpt.after.extend_from_slice(format!(r#"{comma}"{ENTRY}":""}}"#).as_bytes());
}
