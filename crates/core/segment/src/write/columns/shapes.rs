//! Gives each row its shape: its structure, with the skeleton of its message in place of that string.

use std::ops::Range;

use hashbrown::HashTable;
use skald_model::{ColumnBuilder, LineKind, escapes};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{
    Cell,
    generalise::{General, Skeleton, Source, generalise},
    keys::{Key, message_keys, structure_keys, with_own_keys},
    line,
    skeleton::Cutter,
    structures::{RowStructure, Structures, VALUES_MAX},
    text,
};
use crate::columns::{
    SHAPES_MAX, WHOLE_LINE,
    shapes::{MARK, Shape, Shapes},
};

/// Limit on the text of a page's shapes. Lines of rarer shapes stay whole.
const SHAPE_BYTES_MAX: usize = 4 << 20;

/// The shapes of a page, and the values of its rows.
pub(super) struct Shaped {
    /// The shapes from code 1 on, most frequent first.
    pub(super) shapes: Vec<PageShape>,
    texts: Shapes,
    pub(super) codes: Vec<u16>,
    /// The values of all slots, row by row. A whole line is one value.
    pub(super) cells: Vec<Cell>,
    pub(super) whole_bytes: usize,
}

/// A shape that rows of the page have.
pub(super) struct PageShape {
    /// Its number in [`Shaped::texts`].
    number: usize,
    pub(super) rows: u32,
    /// The key of each slot.
    pub(super) keys: Vec<Key>,
}

/// The rows with the same structure, and the same skeleton if they have a message.
struct Class {
    structure: Option<u32>,
    /// A range of [`Classes::skeletons`].
    skeleton: Option<Range<usize>>,
    rows: u32,
}

/// The classes of a page's rows.
#[derive(Default)]
struct Classes {
    classes: Vec<Class>,
    skeletons: Vec<u8>,
    by_skeleton: HashTable<(u64, u32)>,
    /// For each row that is not whole, its class and the first of the cutter's values.
    of_rows: Vec<Option<(u32, u32)>>,
    cutter: Cutter,
}

/// The shape of a class, and the way to its values.
struct Plan {
    number: usize,
    /// The values that replace the message.
    message: Option<Values>,
}

enum Values {
    /// This many of the cutter's.
    Own(usize),
    Other(Vec<Source>),
}

impl Classes {
    fn of(lines: &ColumnBuilder, structures: &Structures) -> Self {
        // The first classes stand for the structures without their messages.
        let uncut = (0..structures.shapes.len() as u32).map(|structure| Class {
            structure: Some(structure),
            skeleton: None,
            rows: 0,
        });
        let mut all = Self { classes: uncut.collect(), ..Self::default() };
        for (row, &structure) in structures.of_rows.iter().enumerate() {
            let first = all.cutter.cells.len();
            let class = match (structure, message(lines, structures, row)) {
                (RowStructure::Whole, _) | (RowStructure::Text, None) => None,
                (RowStructure::Text, Some(line)) => {
                    all.cutter.cut_line(text(&lines.bytes, line), line.0);
                    (all.cutter.cells.len() - first <= VALUES_MAX).then(|| all.class_of_skeleton(None))
                }
                (RowStructure::Keyed { structure, .. }, None) => Some(structure),
                (RowStructure::Keyed { structure, .. }, Some(string)) => {
                    all.cutter.cut_string(text(&lines.bytes, string), string.0);
                    // Queries find a field by its slots, so it must keep one.
                    let is_cut = (1..=VALUES_MAX).contains(&(all.cutter.cells.len() - first));
                    Some(if is_cut { all.class_of_skeleton(Some(structure)) } else { structure })
                }
            };
            class.into_iter().for_each(|class| all.classes[class as usize].rows += 1);
            all.of_rows.push(class.map(|class| (class, first as u32)));
        }
        all
    }

    /// Returns the class of the skeleton that was just cut, and adds it if it is new.
    fn class_of_skeleton(&mut self, structure: Option<u32>) -> u32 {
        let skeleton = &self.cutter.skeleton[..];
        let hash = xxh3_64_with_seed(skeleton, structure.map_or(0, |structure| u64::from(structure) + 1));
        let is_same = |&(other, class): &(u64, u32)| {
            let class = &self.classes[class as usize];
            other == hash && class.structure == structure && self.skeleton(class) == Some(skeleton)
        };
        if let Some(&(_, class)) = self.by_skeleton.find(hash, is_same) {
            return class;
        }
        let class = self.classes.len() as u32;
        let start = self.skeletons.len();
        self.skeletons.extend_from_slice(skeleton);
        self.classes.push(Class { structure, skeleton: Some(start..self.skeletons.len()), rows: 0 });
        self.by_skeleton.insert_unique(hash, (hash, class), |&(hash, _)| hash);
        class
    }

    fn skeleton(&self, class: &Class) -> Option<&[u8]> {
        class.skeleton.clone().map(|range| &self.skeletons[range])
    }

    /// Returns the plan of each class whose rows are not whole, and adds the shapes to `texts`.
    fn plans(&self, structures: &Structures, texts: &mut Shapes) -> Vec<Option<Plan>> {
        let skeletons = self.classes.iter().filter_map(|class| {
            Some(Skeleton { text: self.skeleton(class)?, structure: class.structure, rows: class.rows })
        });
        let fates = generalise(&skeletons.collect::<Vec<_>>(), self.of_rows.len());
        let fates = std::iter::repeat_n(General::Uncut, structures.shapes.len()).chain(fates);
        let has_own_keys = with_own_keys(structures);
        let mut written = Vec::new();
        let plans = self.classes.iter().zip(fates).map(|(class, fate)| {
            if class.structure.is_some_and(|structure| has_own_keys[structure as usize]) {
                return None;
            }
            let own = self.skeleton(class).unwrap_or_default();
            let (skeleton, message) = match &fate {
                // One invalid escape changes what parsers make of the whole string.
                _ if class.structure.is_some() && !escapes::are_valid(own) => (None, None),
                General::Same => (Some(own), Some(Values::Own(memchr::memchr_iter(MARK, own).count()))),
                General::Other { text, sources } => (Some(&text[..]), Some(Values::Other(sources.clone()))),
                General::Uncut => (None, None),
            };
            write(structures, if class.rows > 0 { class.structure } else { None }, skeleton, &mut written)?;
            Some(Plan { number: texts.number(&written)?.0, message })
        });
        plans.collect()
    }
}

/// Returns the message of a row, if it has one.
fn message(lines: &ColumnBuilder, structures: &Structures, row: usize) -> Option<Cell> {
    match structures.of_rows[row] {
        RowStructure::Whole => None,
        RowStructure::Text => Some(line(lines, row)),
        RowStructure::Keyed { structure, first } => {
            Some(structures.cells[first as usize + structures.messages[structure as usize]?])
        }
    }
}

/// Encodes the shape of a `structure`, a `skeleton`, or both.
fn write(structures: &Structures, structure: Option<u32>, skeleton: Option<&[u8]>, out: &mut Vec<u8>) -> Option<()> {
    out.clear();
    let Some(structure) = structure.map(|structure| structure as usize) else {
        out.push(LineKind::Text as u8);
        out.extend_from_slice(skeleton?);
        return Some(());
    };
    let shape = structures.shapes.get(structure)?;
    out.push(shape.kind as u8);
    for (number, slot) in shape.slots.iter().enumerate() {
        out.extend_from_slice(shape.before(number));
        match skeleton {
            Some(skeleton) if structures.messages[structure] == Some(number) => out.extend_from_slice(skeleton),
            _ => out.extend([MARK, slot.ending.to_byte()]),
        }
    }
    out.extend_from_slice(shape.after());
    Some(())
}

impl Shaped {
    pub(super) fn of(lines: &ColumnBuilder, structures: &Structures) -> Self {
        let classes = Classes::of(lines, structures);
        let mut texts = Shapes::default();
        let plans = classes.plans(structures, &mut texts);
        let mut rows = vec![0; texts.len()];
        for (class, plan) in classes.classes.iter().zip(&plans) {
            plan.iter().for_each(|plan| rows[plan.number] += class.rows);
        }
        let shapes = most_frequent(&texts, &rows);
        let mut codes_of_texts = vec![WHOLE_LINE as u16; texts.len()];
        shapes.iter().zip(1..).for_each(|(shape, code)| codes_of_texts[shape.number] = code);

        let cells = Vec::with_capacity(structures.cells.len() + classes.cutter.cells.len());
        let mut shaped = Self { shapes, texts, codes: Vec::with_capacity(lines.ends.len()), cells, whole_bytes: 0 };
        for (row, class) in classes.of_rows.iter().enumerate() {
            let planned = class.and_then(|(class, first)| Some((plans[class as usize].as_ref()?, first as usize)));
            match planned.filter(|(plan, _)| usize::from(codes_of_texts[plan.number]) != WHOLE_LINE) {
                Some((plan, first)) => {
                    let message = message(lines, structures, row).zip(plan.message.as_ref());
                    let cut = message.map(|(message, values)| (message, values, &classes.cutter.cells[first..]));
                    shaped.add_row(codes_of_texts[plan.number], structures, row, cut, &lines.bytes);
                }
                None => shaped.add_whole_line(line(lines, row)),
            }
        }
        shaped
    }

    /// Returns the text and the slots of one of [`Shaped::shapes`].
    pub(super) fn text(&self, shape: &PageShape) -> Shape<'_> {
        self.texts.get(shape.number).expect("every shape of the page has a text")
    }

    fn add_whole_line(&mut self, (start, end): Cell) {
        self.codes.push(WHOLE_LINE as u16);
        self.cells.push((start, end));
        self.whole_bytes += (end - start) as usize;
    }

    /// Adds a row. `cut` has its message if that is cut, the values to take, and the cutter's values from its first on.
    #[inline]
    fn add_row(
        &mut self,
        code: u16,
        structures: &Structures,
        row: usize,
        cut: Option<(Cell, &Values, &[Cell])>,
        lines: &[u8],
    ) {
        let (structure, own, slot) = match structures.of_rows[row] {
            RowStructure::Keyed { structure, first } => {
                let shape = structures.shapes.get(structure as usize);
                let own = &structures.cells[first as usize..][..shape.map_or(0, |shape| shape.slots.len())];
                (shape, own, structures.messages[structure as usize].filter(|_| cut.is_some()).unwrap_or(own.len()))
            }
            _ => (None, &[][..], 0),
        };
        let first = self.cells.len();
        self.cells.extend_from_slice(&own[..slot]);
        match cut {
            Some((_, Values::Own(count), cells)) => self.cells.extend_from_slice(&cells[..*count]),
            Some((message, Values::Other(sources), cells)) => {
                self.cells.extend(sources.iter().map(|source| source.cell(message, cells)));
            }
            None => {}
        }
        let in_message = slot..self.cells.len() - first;
        self.cells.extend_from_slice(own.get(slot + 1..).unwrap_or_default());
        self.codes.push(code);

        // The first row of a shape shows the forms of its values.
        let number = usize::from(code) - 1;
        if self.shapes[number].keys.len() < self.cells.len() - first {
            let mut keys = structure.as_ref().map(structure_keys).unwrap_or_default();
            let values: Vec<&[u8]> = self.cells[first..].iter().map(|&cell| text(lines, cell)).collect();
            if cut.is_some() {
                let seed = keys.get(slot).map_or(0, |key| key.hash);
                let inner = message_keys(&self.text(&self.shapes[number]), in_message, &values, seed);
                keys.splice(slot..keys.len().min(slot + 1), inner);
            }
            self.shapes[number].keys = keys;
        }
    }
}

/// Returns the shapes that fit into a page, given the number of `rows` with each of the `texts`.
fn most_frequent(texts: &Shapes, rows: &[u32]) -> Vec<PageShape> {
    let mut order: Vec<usize> = (0..texts.len()).collect();
    order.sort_by_key(|&number| std::cmp::Reverse(rows[number]));
    let mut bytes = 0;
    let fitting = order.into_iter().take(SHAPES_MAX).take_while(|&number| {
        bytes += texts.written(number).len();
        bytes <= SHAPE_BYTES_MAX
    });
    fitting.map(|number| PageShape { number, rows: rows[number], keys: Vec::new() }).collect()
}
