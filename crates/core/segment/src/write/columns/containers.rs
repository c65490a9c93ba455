//! Chooses the JSON objects and arrays that stay one value.
//!
//! Lists of varying length, maps of headers and documents of users would give nearly every line a shape of its own. With
//! each of them in one slot, the lines share their shapes again, and all other keys get columns.

use hashbrown::{HashMap, HashSet};
use skald_model::{ColumnBuilder, LineKind};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{line, mix, text};
use crate::{
    columns::ending::Ending,
    encoding::hasher::BuildSliceHasher,
    write::parse::{Detail, FoundValue, parse_keyed, write_shape},
};

/// Limits of the sample, which is spread over the page.
const SAMPLE_LINES: usize = 192;
const SAMPLE_BYTES: usize = 96 << 10;
/// A sample with no more shapes needs no objects in slots.
const FEW_SHAPES: usize = 12;
/// With more bytes of shapes in the sample, analysing them would be most of the work of a query.
const SHAPE_BYTES_MAX: usize = 4 << 10;
/// Forms in the sample from which an array is irregular, and an object within another member.
const ARRAY_FORMS: usize = 3;
const INNER_FORMS: usize = 6;
/// A member of the line itself often has the attributes of its message, so it takes more: a new form in every other line.
const MEMBER_FORMS: usize = 16;
/// An array whose shape is longer is irregular too, since its items are rarely read one by one.
const ARRAY_BYTES_MAX: usize = 128;
/// Deeper containers are not considered, so that the depth of a line stays far below the limits of parsers.
const DEPTH_MAX: u32 = 8;

/// The containers that stay one value.
#[derive(Debug, Default)]
pub(super) struct Containers {
    /// Their [places](place), and whether the sample had objects within them.
    whole: HashMap<u64, bool, BuildSliceHasher>,
    /// Whether JSON within strings stays one value.
    keeps_strings: bool,
    /// Whether the page is so irregular that all its lines get the [`Coarse`] detail.
    pub(super) is_coarse: bool,
}

/// The least detail that leaves the members of a line, and theirs, in slots of their own.
pub(super) struct Coarse<'a>(pub(super) &'a Containers);

/// The containers of a sample that have the same place.
#[derive(Default)]
struct Seen {
    depth: u32,
    is_array: bool,
    is_long: bool,
    has_objects: bool,
    count: usize,
    /// Hashes of their shapes without the contents of inner containers, and with them.
    own_forms: HashSet<u64, BuildSliceHasher>,
    full_forms: HashSet<u64, BuildSliceHasher>,
}

impl Containers {
    /// Chooses from a sample of `lines`.
    pub(super) fn of(lines: &ColumnBuilder) -> Self {
        let rows = lines.ends.len();
        let count = rows.min(SAMPLE_LINES).min(rows * SAMPLE_BYTES / lines.bytes.len().max(1) + 1);
        let sample = (0..count).map(|at| text(&lines.bytes, line(lines, at * rows / count)));
        let sample: Vec<&[u8]> = sample.filter(|line| line.starts_with(b"{") && str::from_utf8(line).is_ok()).collect();

        // Containers whose own keys vary go first. The containers around them may be regular without them.
        let mut chosen = Self::default();
        let mut shapes = chosen.shapes(&sample);
        if chosen.add_irregular(&shapes, |seen| seen.own_forms.len()) {
            shapes = chosen.shapes(&sample);
        }
        if shapes.len() > FEW_SHAPES {
            if chosen.add_irregular(&shapes, |seen| seen.full_forms.len()) {
                shapes = chosen.shapes(&sample);
            }
            chosen.is_coarse = shapes.keys().map(Vec::len).sum::<usize>() > SHAPE_BYTES_MAX;
            let nested = shapes.keys().filter(|shape| memchr::memmem::find(shape, b"\"{\\\"").is_some()).count();
            chosen.keeps_strings = nested >= MEMBER_FORMS.max(sample.len() / 2);
        }
        chosen
    }

    /// Returns the distinct shapes of the JSON in `sample`, each with its number of lines.
    fn shapes(&self, sample: &[&[u8]]) -> HashMap<Vec<u8>, usize, BuildSliceHasher> {
        let mut shapes: HashMap<Vec<u8>, usize, BuildSliceHasher> = HashMap::default();
        let mut found = Vec::new();
        let mut written = Vec::new();
        for line in sample {
            if parse_keyed(self, line, &mut found) == Some(LineKind::Json) {
                write_shape(LineKind::Json, line, &found, &mut written);
                *shapes.entry_ref(&written[..]).or_default() += 1;
            }
        }
        shapes
    }

    /// Adds the containers that have too many `forms` in `shapes`. Returns whether there are any.
    fn add_irregular(
        &mut self,
        shapes: &HashMap<Vec<u8>, usize, BuildSliceHasher>,
        forms: impl Fn(&Seen) -> usize,
    ) -> bool {
        let mut places = HashMap::default();
        shapes.iter().for_each(|(shape, &lines)| add_containers(shape, lines, &mut places));
        let before = self.whole.len();
        for (place, seen) in places {
            let is_irregular = match seen.depth {
                _ if seen.is_array => seen.is_long || forms(&seen) >= ARRAY_FORMS,
                _ if shapes.len() <= FEW_SHAPES => false,
                1 => forms(&seen) >= MEMBER_FORMS.max(seen.count / 2),
                _ => forms(&seen) >= INNER_FORMS,
            };
            if is_irregular {
                self.whole.insert(place, seen.has_objects);
            }
        }
        self.whole.len() > before
    }
}

impl Detail for Containers {
    #[inline]
    fn container(&self, line: &[u8], start: usize, depth: u32) -> Option<FoundValue> {
        if self.whole.is_empty() {
            return None;
        }
        let has_objects = *self.whole.get(&place(line, start, depth)?)?;
        whole_container(line, start, has_objects)
    }

    fn opens_strings(&self) -> bool {
        !self.keeps_strings
    }
}

impl Detail for Coarse<'_> {
    fn container(&self, line: &[u8], start: usize, depth: u32) -> Option<FoundValue> {
        if depth < 2 && line[start] == b'{' {
            return self.0.container(line, start, depth);
        }
        place(line, start, depth).and_then(|_| whole_container(line, start, true))
    }

    fn opens_strings(&self) -> bool {
        self.0.opens_strings()
    }
}

/// Returns the container at `start` as one value. Readers can cut the members out of objects without inner ones.
fn whole_container(line: &[u8], start: usize, has_objects: bool) -> Option<FoundValue> {
    let found = |ending: Ending| Some(FoundValue { start, end: ending.find(line, start)?, ending });
    match line[start] {
        b'[' => found(Ending::Array),
        _ if has_objects => found(Ending::Tree),
        _ => found(Ending::Object).or_else(|| found(Ending::Tree)),
    }
}

/// Returns a hash of the type, the depth and the key of the container at `start`, if it may be one value.
///
/// Queries tell from the key whether they read into it. The key of an object must therefore pass unchanged into labels.
fn place(line: &[u8], start: usize, depth: u32) -> Option<u64> {
    let before = line[..start].trim_ascii_end().strip_suffix(b"\":")?;
    if depth > DEPTH_MAX {
        return None;
    }
    let quote = match line[start] {
        b'[' => before.iter().rposition(|&byte| byte == b'"' || byte == b'\\')?,
        _ => before.iter().rposition(|&byte| !byte.is_ascii_alphanumeric() && byte != b'_')?,
    };
    let is_whole_key = before[quote] == b'"' && !before[..quote].ends_with(b"\\");
    is_whole_key.then(|| xxh3_64_with_seed(&before[quote..], u64::from(depth) << 8 | u64::from(line[start])))
}

/// A container of a shape whose end has not been reached.
struct Open {
    start: usize,
    own_form: u64,
    has_objects: bool,
}

/// Adds the containers of a `shape` that this many `lines` have. Brackets in keys can only make the choice worse.
fn add_containers(shape: &[u8], lines: usize, places: &mut HashMap<u64, Seen, BuildSliceHasher>) {
    let mut open: Vec<Open> = Vec::new();
    let mut done = 0;
    for (at, &byte) in shape.iter().enumerate().filter(|(_, byte)| matches!(byte, b'{' | b'[' | b'}' | b']')) {
        if let Some(inner) = open.last_mut() {
            inner.own_form = mix(inner.own_form, xxh3_64_with_seed(&shape[done..=at], 0));
        }
        done = at + 1;
        if matches!(byte, b'{' | b'[') {
            open.push(Open { start: at, own_form: 0, has_objects: false });
            continue;
        }
        let Some(Open { start, own_form, has_objects }) = open.pop() else { return };
        let depth = open.len() as u32;
        if let Some(outer) = open.last_mut() {
            outer.has_objects |= has_objects || byte == b'}';
        }
        let Some(place) = place(shape, start, depth) else { continue };
        let seen = places.entry(place).or_default();
        seen.depth = depth;
        seen.is_array = shape[start] == b'[';
        seen.is_long |= at - start > ARRAY_BYTES_MAX;
        seen.has_objects |= has_objects;
        seen.count += lines;
        seen.own_forms.insert(own_form);
        seen.full_forms.insert(xxh3_64_with_seed(&shape[start..at], 0));
    }
}
