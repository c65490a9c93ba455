//! Cuts JSON and `logfmt` at their keys. The result, a *structure*, is the shape of a line before its message is cut.

use hashbrown::HashSet;
use skald_model::{ColumnBuilder, LineKind};

use super::{
    Cell,
    containers::{Coarse, Containers},
    line, text,
};
use crate::{
    columns::{ending::Ending, shapes::Shapes},
    encoding::hasher::BuildSliceHasher,
    write::{
        matcher::Matcher,
        parse::{Detail, FoundValue, parse_keyed, write_shape},
    },
};

/// Number of recently used structures that a line is matched against before it is parsed.
const RECENT: usize = 4;
/// Longer lines, and lines with more values, are kept whole.
const LINE_BYTES_MAX: usize = 256 << 10;
pub(super) const VALUES_MAX: usize = 4096;
/// In a page with more structures, the lines of structures with few rows are cut again in less detail.
const STRUCTURES_MAX: usize = 48;
const RARE_ROWS: u32 = 4;

/// The rows of a structure from which its message is chosen, at least and at most.
const MESSAGE_ROWS_MIN: usize = 16;
const MESSAGE_ROWS_MAX: usize = 64;
/// A message has this many bytes and spaces on average. Shorter strings are mostly read as a whole.
const MESSAGE_BYTES_MIN: usize = 48;
const MESSAGE_SPACES_MIN: usize = 3;

/// The way in which the line of a row is cut.
#[derive(Clone, Copy, Debug)]
pub(super) enum RowStructure {
    Whole,
    /// All of it is a message.
    Text,
    /// The values in the slots of `structure` begin at `first` in [`Structures::cells`].
    Keyed {
        structure: u32,
        first: u32,
    },
}

/// The structures of a page, and the values of its rows.
#[derive(Debug, Default)]
pub(super) struct Structures {
    pub(super) shapes: Shapes,
    pub(super) of_rows: Vec<RowStructure>,
    pub(super) cells: Vec<Cell>,
    /// By structure, the slot of a string that is cut further.
    pub(super) messages: Vec<Option<usize>>,
    /// By structure, its number of rows, and its matcher once a second line has had it.
    rows: Vec<u32>,
    matchers: Vec<Option<Matcher>>,
    recent: [Option<u32>; RECENT],
    /// Buffers for the values and the shape of one line.
    found: Vec<FoundValue>,
    written: Vec<u8>,
}

impl Structures {
    pub(super) fn of(lines: &ColumnBuilder) -> Self {
        let containers = Containers::of(lines);
        let mut structures = Self::default();
        // One test of the whole page usually saves validating each line.
        let is_ascii = lines.bytes.is_ascii();
        for row in 0..lines.ends.len() {
            let (start, end) = line(lines, row);
            let line = text(&lines.bytes, (start, end));
            // A shape marks its slots with a byte that only invalid UTF-8 can contain.
            let fits = !line.is_empty() && line.len() <= LINE_BYTES_MAX && (is_ascii || str::from_utf8(line).is_ok());
            let structure = match (fits, containers.is_coarse) {
                (false, _) => RowStructure::Whole,
                (true, false) => structures.add(&containers, line, start),
                (true, true) => structures.add(&Coarse(&containers), line, start),
            };
            structures.of_rows.push(structure);
        }
        if structures.shapes.len() > STRUCTURES_MAX && !containers.is_coarse {
            structures.coarsen(&Coarse(&containers), lines);
        }
        structures.choose_messages(&lines.bytes);
        structures
    }

    /// Adds the values of `line`, which begins at offset `start`.
    fn add(&mut self, detail: &impl Detail, line: &[u8], start: u32) -> RowStructure {
        // Neighbouring lines mostly share a few structures, and matching is several times faster than parsing.
        let first = self.cells.len() as u32;
        for rank in 0..RECENT {
            let Some(structure) = self.recent[rank] else { break };
            if self.matchers[structure as usize].as_ref().is_some_and(|it| it.matches(line, start, &mut self.cells)) {
                self.recent[..=rank].rotate_right(1);
                self.rows[structure as usize] += 1;
                return RowStructure::Keyed { structure, first };
            }
        }
        let parsed = self.parse(detail, line, start);
        if let RowStructure::Keyed { structure, .. } = parsed
            && let Some(shape) = self.shapes.get(structure as usize)
            && self.rows[structure as usize] > 1
        {
            self.matchers[structure as usize].get_or_insert_with(|| Matcher::new(&shape));
            self.recent.rotate_right(1);
            self.recent[0] = Some(structure);
        }
        parsed
    }

    fn parse(&mut self, detail: &impl Detail, line: &[u8], start: u32) -> RowStructure {
        let Some(kind) = parse_keyed(detail, line, &mut self.found) else { return RowStructure::Text };
        if self.found.len() > VALUES_MAX {
            return RowStructure::Whole;
        }
        write_shape(kind, line, &self.found, &mut self.written);
        let Some((structure, is_new)) = self.shapes.number(&self.written) else { return RowStructure::Whole };
        if is_new {
            self.rows.push(0);
            self.matchers.push(None);
        }
        self.rows[structure] += 1;
        let first = self.cells.len() as u32;
        self.cells.extend(self.found.iter().map(|value| (value.start as u32 + start, value.end as u32 + start)));
        RowStructure::Keyed { structure: structure as u32, first }
    }

    /// Parses the JSON of rare structures again.
    fn coarsen(&mut self, detail: &Coarse<'_>, lines: &ColumnBuilder) {
        let is_rare =
            (0..self.shapes.len()).map(|structure| self.rows[structure] < RARE_ROWS && self.is_json(structure));
        let is_rare: Vec<bool> = is_rare.collect();
        for row in 0..self.of_rows.len() {
            if matches!(self.of_rows[row], RowStructure::Keyed { structure, .. } if is_rare[structure as usize]) {
                let (start, end) = line(lines, row);
                self.of_rows[row] = self.parse(detail, text(&lines.bytes, (start, end)), start);
            }
        }
    }

    fn is_json(&self, structure: usize) -> bool {
        self.shapes.get(structure).is_some_and(|shape| shape.kind == LineKind::Json)
    }

    fn choose_messages(&mut self, lines: &[u8]) {
        let mut samples = vec![Vec::new(); self.shapes.len()];
        for row in &self.of_rows {
            if let RowStructure::Keyed { structure, first } = *row
                && self.rows[structure as usize] as usize >= MESSAGE_ROWS_MIN
                && samples[structure as usize].len() < MESSAGE_ROWS_MAX
            {
                samples[structure as usize].push(first as usize);
            }
        }
        self.messages =
            samples.iter().enumerate().map(|(structure, firsts)| self.message(structure, firsts, lines)).collect();
    }

    /// Returns the slot with the longest strings that are prose and hardly repeat, in the rows with these `firsts` cells.
    fn message(&self, structure: usize, firsts: &[usize], lines: &[u8]) -> Option<usize> {
        let shape = self.shapes.get(structure)?;
        if firsts.len() < MESSAGE_ROWS_MIN || !self.is_json(structure) {
            return None;
        }
        let values = |slot: usize| firsts.iter().map(move |first| text(lines, self.cells[first + slot]));
        let strings = (0..shape.slots.len()).filter(|&slot| shape.slots[slot].ending == Ending::Quoted);
        let lengths = strings.map(|slot| (values(slot).map(<[u8]>::len).sum::<usize>(), slot));
        let messages = lengths.filter(|&(bytes, slot)| {
            bytes >= MESSAGE_BYTES_MIN * firsts.len()
                && values(slot).flat_map(|value| memchr::memchr_iter(b' ', value)).count()
                    >= MESSAGE_SPACES_MIN * firsts.len()
                && values(slot).collect::<HashSet<_, BuildSliceHasher>>().len() * 4 >= firsts.len() * 3
        });
        messages.max().map(|(_, slot)| slot)
    }
}
