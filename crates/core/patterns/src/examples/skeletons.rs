//! Reads a page of columns as its *skeletons*: the text of its shapes, with a gap for each number, instant, address and
//! identifier. Those columns are not read.
//!
//! Other slots keep their values, since these may be a message or a word of it. Rows with the same text and level are one
//! example.

use std::sync::Arc;

use skald_model::{Excerpt, FieldReader, LineShape, MetadataUse, QueryProfile, ShapeUse};

use crate::LEVEL_LABELS;

/// Stands for a value. It has so many digits that every word with it is a gap.
const GAP: &[u8] = b"0000";

/// A reader whose groups are the skeletons of a page.
#[derive(Debug)]
pub struct Skeletons(Arc<QueryProfile>);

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
                skeleton.after.extend([&line.text[done..value.varying.start], GAP].concat());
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
