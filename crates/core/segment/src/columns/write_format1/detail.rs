//! Chooses how far the JSON of a page is taken apart.
//!
//! Maps such as HTTP headers have their keys in any order, which gives nearly every line a shape of its own. With each
//! of those maps as one value, the lines share their shapes again, and all other keys get columns.

use std::collections::{BTreeMap, BTreeSet};

use memchr::memmem;
use skald_model::LineKind;
use xxhash_rust::xxh3::xxh3_64;

use crate::columns::{
    ending::Ending,
    parse::{self, Found},
    shapes::Shapes,
};

/// An object is irregular if it has at least this many forms in a page.
const FORMS_MIN: usize = 32;
/// Shapes are too many if they have fewer rows than this on average.
const ROWS_PER_SHAPE_MIN: usize = 8;
/// Maximum number of keys whose objects become values. Every object in every line is compared with them.
const KEYS_MAX: usize = 8;

/// The parts of a JSON line that become values.
#[derive(Debug)]
pub(super) enum Detail {
    /// Every scalar, also in JSON that is the content of a string.
    Full,
    /// Whole strings, and whole objects after these keys, which are written like `"headers":`.
    Reduced(Vec<Vec<u8>>),
}

impl Detail {
    /// Returns a detail that promises fewer shapes, if the full one gave too many `shapes` for a page of `rows`.
    pub(super) fn reduced(shapes: &Shapes, rows: usize) -> Option<Self> {
        if shapes.len() < FORMS_MIN.max(rows / ROWS_PER_SHAPE_MIN) {
            return None;
        }
        let mut forms: BTreeMap<&[u8], BTreeSet<u64>> = BTreeMap::new();
        let mut nested = 0;
        for number in 0..shapes.len() {
            let Some(shape) = shapes.get(number).filter(|shape| shape.kind == LineKind::Json) else { continue };
            nested += usize::from(memmem::find(shapes.written(number), b"\"{\\\"").is_some());
            debug_assert!(shape.shows_fields(), "the detail was full");
            for (key, object) in innermost_objects(shapes.written(number)) {
                forms.entry(key).or_default().insert(xxh3_64(object));
            }
        }
        forms.retain(|_, forms| forms.len() >= FORMS_MIN);
        let keys: Vec<_> = forms.into_keys().take(KEYS_MAX).map(<[u8]>::to_vec).collect();
        (!keys.is_empty() || nested >= FORMS_MIN).then_some(Self::Reduced(keys))
    }

    /// Returns whether the object that follows the text `before` is one value.
    fn keeps_object(&self, before: &[u8]) -> bool {
        matches!(self, Self::Reduced(keys) if keys.iter().any(|key| before.trim_ascii_end().ends_with(key)))
    }
}

impl parse::Detail for Detail {
    fn container(&self, line: &[u8], start: usize, _: u32) -> Option<Found> {
        let ending = Ending::Object;
        self.keeps_object(&line[..start]).then(|| Some(Found { start, end: ending.find(line, start)?, ending }))?
    }

    fn opens_strings(&self) -> bool {
        matches!(self, Self::Full)
    }
}

/// Returns the objects of a shape that have no objects in them, each after its key. Keys must be simple words.
fn innermost_objects(shape: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    memchr::memchr_iter(b'{', shape).filter_map(move |start| {
        let end = start + 1 + memchr::memchr2(b'{', b'}', &shape[start + 1..])?;
        let before = shape[..start].trim_ascii_end();
        let quote =
            before.strip_suffix(b"\":")?.iter().rposition(|&byte| !byte.is_ascii_alphanumeric() && byte != b'_')?;
        (shape[end] == b'}' && before[quote] == b'"').then(|| (&before[quote..], &shape[start..end]))
    })
}
