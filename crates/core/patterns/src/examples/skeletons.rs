//! Reads a page of columns as its *skeletons*: the text of its shapes, with a gap for each number, instant, address and
//! identifier. Those columns are not read.
//!
//! Other slots keep their values, since these may be a message or a word of it. Rows with the same text and level are one
//! example.

use std::sync::Arc;

use skald_model::{Excerpt, FieldReader, GroupedRows, LineShape, MetadataUse, QueryProfile, ShapeUse};

use crate::{LEVEL_LABELS, Line};

/// Stands for a value. It has so many digits that every word with it is a gap.
const GAP: &[u8] = b"0000";
/// Likewise for an instant, which [masks](crate::MaskedLines) tell by its colons.
const INSTANT: &[u8] = b"00:00:00";

/// A reader whose groups are the skeletons of a page.
#[derive(Debug)]
pub struct Skeletons(Arc<QueryProfile>);

impl Skeletons {
    /// Returns the `groups` that this reader has made, as lines.
    pub fn lines(groups: &GroupedRows) -> impl Iterator<Item = Line<'_>> {
        let rows = &groups.examples;
        rows.streams().flat_map(|(labels, range)| range.map(move |row| (labels, row))).map(|(labels, row)| {
            let of_metadata = |name| str::from_utf8(rows.metadata.value(name, row)).ok().filter(|it| !it.is_empty());
            let level = LEVEL_LABELS.into_iter().find_map(|name| of_metadata(name).or_else(|| labels.get(name)));
            Line { count: groups.sizes[row], ..Line::new(rows.lines.get(row), level.unwrap_or("")) }
        })
    }
}

impl Default for Skeletons {
    fn default() -> Self {
        Self(Arc::new(QueryProfile { parses_lines: true, ..QueryProfile::default() }))
    }
}

impl FieldReader for Skeletons {
    fn profile(&self) -> &Arc<QueryProfile> {
        &self.0
    }

    fn begin_page(&mut self, _: &[&str]) {}

    fn label_use(&self, name: &str) -> Option<MetadataUse> {
        LEVEL_LABELS.contains(&name).then_some(MetadataUse::COMPARED)
    }

    fn uses(&mut self, shape: &dyn LineShape) -> Option<Arc<ShapeUse>> {
        let (line, mut skeleton, mut done) = (shape.example(), Excerpt::default(), 0);
        for value in &line.values {
            if shape.is_typed(value.slot) {
                let gap = if shape.alphabet(value.slot).contains(b':') { INSTANT } else { GAP };
                skeleton.after.extend([&line.text[done..value.varying.start], gap].concat());
                done = value.varying.end;
            } else {
                skeleton.after.extend(&line.text[done..value.whole.start]);
                skeleton.before.push(std::mem::take(&mut skeleton.after));
                skeleton.slots.push(value.slot);
                done = value.whole.end;
            }
        }
        skeleton.after.extend(&line.text[done..]);
        Some(Arc::new(ShapeUse { compared: skeleton.slots.clone(), excerpt: Some(skeleton), ..ShapeUse::default() }))
    }
}
