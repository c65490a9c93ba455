//! Gives each slot a key. Slots with the same key share a column, so their values should be alike.

use std::ops::Range;

use hashbrown::HashMap;
use skald_model::LineKind;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::{
    mix,
    structures::{RowStructure, Structures},
};
use crate::{
    columns::{ending::Ending, shapes::Shape},
    encoding::hasher::BuildSliceHasher,
};

/// A value with this many numbers is a time, a date or an address, whatever the words before it.
const TYPED_NUMBERS: usize = 3;
/// Letters and digits from this length on are an identifier, even if they happen to be all digits.
const IDENTIFIER_BYTES: usize = 8;
/// Only the beginning of a value decides its form.
const FORM_BYTES_MAX: usize = 48;
/// A key with fewer values in a page is no cheaper as a column than as text.
const RARE_CELLS: u32 = 4;
/// A page with more rare keys, which also have this part of its values, has identifiers for keys.
const RARE_KEYS_MAX: usize = 512;
const RARE_CELLS_DIVISOR: usize = 16;

/// The identity of a slot's column.
#[derive(Clone, Copy, Debug)]
pub(super) struct Key {
    /// Equal in all pages.
    pub(super) hash: u64,
    /// Whether the values look like times. A time is close to the times of neighbouring rows, whatever their shapes.
    pub(super) is_time: bool,
}

/// Numbers the repeats of keys in a shape, since a column has at most one cell per row.
#[derive(Default)]
struct Repeats(HashMap<u64, u64, BuildSliceHasher>);

impl Repeats {
    fn distinct(&mut self, hash: u64, ending: Ending) -> u64 {
        let hash = mix(hash, ending as u64);
        let repeats = self.0.entry(hash).or_default();
        *repeats += 1;
        mix(hash, *repeats)
    }
}

/// Returns the keys of the slots of JSON or `logfmt`: their paths, or their names.
pub(super) fn structure_keys(structure: &Shape<'_>) -> Vec<Key> {
    let mut repeats = Repeats::default();
    let mut paths = vec![structure.kind as u64];
    let keys = (0..structure.slots.len()).map(|slot| {
        let before = structure.before(slot);
        let mut name = 0;
        for (at, &byte) in before.iter().enumerate() {
            match (structure.kind, byte) {
                (LineKind::Json, b'{' | b'[') => {
                    paths.push(xxh3_64_with_seed(before[name..at].trim_ascii(), paths.last().copied().unwrap_or(0)));
                }
                (LineKind::Json, b'}' | b']') => _ = paths.pop(),
                (LineKind::Json, b',') | (LineKind::Logfmt, b' ') => {}
                _ => continue,
            }
            name = at + 1;
        }
        let path = xxh3_64_with_seed(before[name..].trim_ascii(), paths.last().copied().unwrap_or(0));
        Key { hash: repeats.distinct(path, structure.slots[slot].ending), is_time: false }
    });
    keys.collect()
}

/// Returns by structure whether its lines stay whole because some of its keys are identifiers, each of which would get
/// a column for a value or two.
pub(super) fn with_own_keys(structures: &Structures) -> Vec<bool> {
    let count = structures.shapes.len();
    let mut rows = vec![0; count];
    for row in &structures.of_rows {
        if let RowStructure::Keyed { structure, .. } = row {
            rows[*structure as usize] += 1;
        }
    }
    let shapes = || (0..count).filter_map(|number| Some((structures.shapes.get(number)?, rows[number])));
    let is_many = |rare: usize| rare > RARE_KEYS_MAX.max(structures.cells.len() / RARE_CELLS_DIVISOR);
    let is_rare = |rows: u32| (1..RARE_CELLS).contains(&rows);
    if !is_many(shapes().filter(|(_, rows)| is_rare(*rows)).map(|(shape, _)| shape.slots.len()).sum()) {
        return vec![false; count];
    }
    let keys: Vec<(Vec<Key>, u32)> = shapes().map(|(shape, rows)| (structure_keys(&shape), rows)).collect();
    let mut cells: HashMap<u64, u32, BuildSliceHasher> = HashMap::default();
    for (keys, rows) in &keys {
        keys.iter().for_each(|key| *cells.entry(key.hash).or_default() += rows);
    }
    let has_identifiers = is_many(cells.values().filter(|&&cells| is_rare(cells)).count());
    let rare_keys = |keys: &[Key]| keys.iter().filter(|key| is_rare(cells[&key.hash])).count();
    keys.iter().map(|(keys, _)| has_identifiers && rare_keys(keys) * RARE_CELLS_DIVISOR > keys.len()).collect()
}

/// Returns the keys of the `slots` of a message, from the words before them and the forms of one row's `values`.
pub(super) fn message_keys(shape: &Shape<'_>, slots: Range<usize>, values: &[&[u8]], seed: u64) -> Vec<Key> {
    let mut repeats = Repeats::default();
    let mut previous = seed;
    let keys = slots.map(|slot| {
        let ending = shape.slots[slot].ending;
        let before = shape.before(slot);
        let is_named = is_named(before);
        let is_word = matches!(ending, Ending::Digits | Ending::Part);
        let (form, numbers) = if is_word && !is_named { form(values[slot]) } else { (0, 0) };
        let context = match last_word(before) {
            _ if numbers >= TYPED_NUMBERS || matches!(ending, Ending::Rest | Ending::QuotedRest) => 0,
            Some(word) => xxh3_64(word),
            None => xxh3_64_with_seed(before.trim_ascii(), previous),
        };
        let hash = repeats.distinct(mix(mix(seed, form), context), ending);
        previous = hash;
        Key { hash, is_time: numbers >= TYPED_NUMBERS && values[slot].contains(&b':') }
    });
    keys.collect()
}

/// Returns whether the text `before` a slot ends with a key as `logfmt` has it.
pub(super) fn is_named(before: &[u8]) -> bool {
    before.strip_suffix(b"\"").unwrap_or(before).ends_with(b"=")
}

/// Returns the last word with a letter in `text`, and the punctuation after it.
fn last_word(text: &[u8]) -> Option<&[u8]> {
    let last = text.iter().rposition(u8::is_ascii_alphabetic)?;
    let start = text[..last].iter().rposition(|byte| !byte.is_ascii_alphanumeric()).map_or(0, |before| before + 1);
    Some(text[start..].trim_ascii_end())
}

/// Returns a hash of the punctuation of `value` and the types of its other parts, and the count of its numbers.
fn form(value: &[u8]) -> (u64, usize) {
    let mut hash = 0;
    let mut numbers = 0;
    let value = &value[..value.len().min(FORM_BYTES_MAX)];
    for part in value.chunk_by(|a, b| a.is_ascii_alphanumeric() && b.is_ascii_alphanumeric()) {
        let is_number = part[0].is_ascii_digit() && part.len() < IDENTIFIER_BYTES;
        numbers += usize::from(is_number);
        // The parts of identifiers and times have letters in some rows only, so their types are left out.
        let class = match part {
            [byte] if !byte.is_ascii_alphanumeric() => u64::from(*byte),
            _ if part.len() == value.len() && part.iter().all(u8::is_ascii_digit) => 1,
            _ if part.len() == value.len() && part.len() >= IDENTIFIER_BYTES => 256 + part.len() as u64,
            _ => 2,
        };
        hash = mix(hash, class);
    }
    (hash, numbers)
}
