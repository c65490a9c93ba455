//! Shapes: lines without their values.
//!
//! All lines of a shape have the same keys and punctuation, so a value is identified by its position (its *slot*).
//!
//! A shape is encoded as the text of a line with two bytes in place of each value: a mark that cannot occur in text,
//! and the value's [`Ending`].

use std::ops::Range;

use hashbrown::HashTable;
use skald_model::{
    LineKind,
    swar::{self, equal},
    varint::Reader,
};
use xxhash_rust::xxh3::xxh3_64;

use super::{SHAPES_MAX, ending::Ending};

/// Marks a value. This byte never occurs in UTF-8.
pub(crate) const MARK: u8 = 0xff;
/// Size limit of a section's shapes. Lines of further shapes are kept whole.
const TEXT_BYTES_MAX: usize = 16 << 20;

/// A value's slot: the range of the text before it (in the text of all shapes), and its ending.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Slot {
    pub(crate) start: u32,
    pub(crate) end: u32,
    pub(crate) ending: Ending,
}

/// The location of one shape in [`Shapes`].
#[derive(Clone, Debug)]
struct Entry {
    kind: LineKind,
    /// Range of the whole encoded shape.
    text: Range<u32>,
    slots: Range<u32>,
    /// Range of the text after the last value.
    trailer: Range<u32>,
}

impl Entry {
    /// Returns the encoded shape, given the text of all shapes.
    fn written<'a>(&self, all: &'a [u8]) -> &'a [u8] {
        &all[self.text.start as usize..self.text.end as usize]
    }
}

/// One shape.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Shape<'a> {
    pub(crate) kind: LineKind,
    /// The text of all shapes.
    pub(crate) text: &'a [u8],
    pub(crate) slots: &'a [Slot],
    pub(crate) trailer: (u32, u32),
}

impl<'a> Shape<'a> {
    /// Returns the text before value `slot`.
    pub(crate) fn before(&self, slot: usize) -> &'a [u8] {
        let slot = self.slots[slot];
        &self.text[slot.start as usize..slot.end as usize]
    }

    /// Returns whether value `slot` is in quotes, so that parsers resolve its escapes.
    pub(crate) fn is_quoted(&self, slot: usize) -> bool {
        use Ending::{Filled, OddPhrase, Part, Phrase, Quoted, QuotedRest};
        matches!(self.slots[slot].ending, Quoted | Filled | Phrase | OddPhrase | Part | QuotedRest)
    }

    /// Returns whether each field of the lines is exactly one slot. Otherwise a slot may hold keys, or part of a value.
    pub(crate) fn shows_fields(&self) -> bool {
        use Ending::{Object, Part, QuotedRest, Rest, Tree};
        !self.slots.iter().any(|slot| matches!(slot.ending, Object | Tree | Part | QuotedRest | Rest))
    }

    /// Returns its place in the text of all shapes.
    pub(crate) fn place(&self) -> Range<usize> {
        self.slots.first().map_or(self.trailer.0, |slot| slot.start) as usize..self.trailer.1 as usize
    }

    /// Returns the text after the last value.
    pub(crate) fn after(&self) -> &'a [u8] {
        &self.text[self.trailer.0 as usize..self.trailer.1 as usize]
    }
}

/// A set of numbered shapes.
#[derive(Debug, Default)]
pub(crate) struct Shapes {
    text: Vec<u8>,
    slots: Vec<Slot>,
    entries: Vec<Entry>,
    numbers: HashTable<u32>,
}

impl Shapes {
    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn get(&self, number: usize) -> Option<Shape<'_>> {
        let entry = self.entries.get(number)?;
        Some(Shape {
            kind: entry.kind,
            text: &self.text,
            slots: &self.slots[entry.slots.start as usize..entry.slots.end as usize],
            trailer: (entry.trailer.start, entry.trailer.end),
        })
    }

    /// Returns the encoded shape.
    pub(crate) fn written(&self, number: usize) -> &[u8] {
        self.entries[number].written(&self.text)
    }

    /// Interns an encoded shape. Returns its number and whether it is new, or `None` if it is invalid or the set is
    /// full.
    pub(crate) fn number(&mut self, written: &[u8]) -> Option<(usize, bool)> {
        let hash = xxh3_64(written);
        if let Some(existing) = self.numbers.find(hash, |&number| self.written(number as usize) == written) {
            return Some((*existing as usize, false));
        }
        let number = self.entries.len();
        self.add(written)?;
        let Self { text, entries, numbers, .. } = self;
        numbers.insert_unique(hash, number as u32, |&number| xxh3_64(entries[number as usize].written(text)));
        Some((number, true))
    }

    fn add(&mut self, written: &[u8]) -> Option<()> {
        let (&kind, rest) = written.split_first()?;
        let kind = match LineKind::from_code(kind)? {
            // JSON with objects in slots is stored as text, so that readers without such slots parse its lines.
            LineKind::Text if rest.windows(2).any(|slot| slot == [MARK, Ending::Object.to_byte()]) => LineKind::Json,
            kind => kind,
        };
        self.push(kind, written)
    }

    /// Appends an encoded shape of `kind`, which [`Shapes::number`] will not find.
    fn push(&mut self, kind: LineKind, written: &[u8]) -> Option<()> {
        if written.is_empty() || self.text.len() + written.len() > TEXT_BYTES_MAX {
            return None;
        }
        let base = self.text.len() as u32;
        let first = self.slots.len();
        let mut start = 1;
        // Marks are too close to each other to pay for a call of `memchr`.
        let next_mark =
            |from| Some(swar::find(written, from, |word| equal(word, MARK))).filter(|&at| at < written.len());
        while let Some(at) = next_mark(start) {
            let Some(ending) = written.get(at + 1).and_then(|&byte| Ending::from_byte(byte, kind)) else {
                // A rejected shape must leave the set as it was.
                self.slots.truncate(first);
                return None;
            };
            self.slots.push(Slot { start: base + start as u32, end: base + at as u32, ending });
            start = at + 2;
        }
        self.text.extend_from_slice(written);
        let end = self.text.len() as u32;
        let slots = first as u32..self.slots.len() as u32;
        self.entries.push(Entry { kind, text: base..end, slots, trailer: base + start as u32..end });
        Some(())
    }
}

/// The shapes of a section's pages. Values of the same key get the same key number in every shape, so they share a
/// column.
#[derive(Debug, Default)]
pub(crate) struct SectionShapes {
    pub(crate) shapes: Shapes,
    /// The key of each slot of each shape.
    keys: Vec<u32>,
}

impl SectionShapes {
    /// Returns the key numbers of a shape's values.
    pub(crate) fn keys(&self, shape: usize) -> &[u32] {
        let slots = &self.shapes.entries[shape].slots;
        &self.keys[slots.start as usize..slots.end as usize]
    }

    /// Returns the number of slots in all shapes.
    pub(crate) fn slots(&self) -> usize {
        self.keys.len()
    }

    /// Returns the length of a shape's text, without its kind and the two bytes for each value.
    pub(crate) fn text_len(&self, shape: usize) -> usize {
        self.shapes.written(shape).len().saturating_sub(1 + 2 * self.keys(shape).len())
    }

    pub(crate) fn len(&self) -> usize {
        self.shapes.len()
    }

    pub(crate) fn get(&self, number: usize) -> Option<Shape<'_>> {
        self.shapes.get(number)
    }

    /// Returns the approximate heap size.
    pub(crate) fn heap_bytes(&self) -> usize {
        let Shapes { text, slots, entries, .. } = &self.shapes;
        text.len() + size_of_val(&**slots) + size_of_val(&**entries) + size_of_val(&*self.keys) + entries.len() * 8
    }

    /// Decodes the shapes of one page of format 2. The key of a slot is the number of its column.
    pub(crate) fn decode_page(reader: &mut Reader<'_>, has_whole_lines: bool) -> Option<Self> {
        let mut all = Self::default();
        let count = reader.count().filter(|&count| count <= SHAPES_MAX)?;
        let texts = (0..count).map(|_| reader.bytes()).collect::<Option<Vec<_>>>()?;
        all.shapes.text.reserve(texts.iter().map(|written| written.len()).sum());
        all.shapes.slots.reserve(texts.iter().map(|written| memchr::memchr_iter(MARK, written).count()).sum());
        all.shapes.entries.reserve(count);
        for written in texts {
            all.shapes.push(LineKind::from_code(*written.first()?)?, written)?;
        }
        // By column, the last shape that has it. No shape may have the column of whole lines, or any other twice.
        let mut users = vec![0; usize::from(has_whole_lines)];
        all.keys.reserve(all.shapes.slots.len());
        for (entry, shape) in all.shapes.entries.iter().zip(1..) {
            for _ in entry.slots.clone() {
                let column = match reader.u32()?.checked_sub(1) {
                    None => {
                        users.push(shape);
                        users.len() as u32 - 1
                    }
                    Some(column) => {
                        let user = users.get_mut(column as usize).filter(|user| (1..shape).contains(*user))?;
                        *user = shape;
                        column
                    }
                };
                all.keys.push(column);
            }
        }
        Some(all)
    }

    /// Decodes the shapes of a section of format 1, each followed by the keys of its values.
    pub(crate) fn decode(reader: &mut Reader<'_>) -> Option<Self> {
        let mut all = Self::default();
        for expect in 0..reader.count()? {
            // A repeated shape would shift the numbers of all later ones.
            let (number, _) = all.shapes.number(reader.bytes()?).filter(|&(number, _)| number == expect)?;
            for _ in 0..all.shapes.get(number)?.slots.len() {
                all.keys.push(reader.u32()?);
            }
        }
        if all.shapes.slots.iter().any(|slot| !slot.ending.is_in_format_1()) {
            return None;
        }
        // Readers look shapes up only by number, and the index stays in their cache.
        all.shapes.numbers = HashTable::new();
        Some(all)
    }
}

#[cfg(test)]
mod tests;
