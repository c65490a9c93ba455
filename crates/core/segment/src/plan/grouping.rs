//! Plans a grouping of rows, in which one example line can stand for each group.
//!
//! Rows share an example if they have the same *class*, which is the example's fixed text, and agree in the compared columns.
//! The example is printed from the members of the path index, or from a shape. A row's *code* is the number of the row's shape.
//!
//! For instance, `sum by (level)` after `| json` reads only the member `"level":"_"`, and compares only that member's column:
//!
//! | Line | Code | Class | Group | Example |
//! |---|--:|--:|--:|---|
//! | `{"level":"info","took":3}` | 0 | 0 | 0 | `{"level":"info"}` |
//! | `{"level":"info","user":"bob"}` | 1 | 0 | 0 | `{"level":"info"}` |
//! | `{"level":"error","user":"eve"}` | 1 | 0 | 1 | `{"level":"error"}` |
//!
//! Both shapes have the member, so all three rows have one class, and the parser runs on two examples instead of three lines.
//! A line without `level` would have another class.

use std::{hash::Hash, sync::Arc};

use hashbrown::HashMap;
use skald_model::ShapeUse;

use super::{
    inputs::{ByCode, Codes, ColumnRead, Holders, Inputs},
    printing::{Printing, Uses},
};
use crate::columns::{
    ending::Ending,
    page_head::PageHead,
    paths::{Form, Member},
    shapes::MARK,
};

/// Says how to group rows, and how to print each group's example.
#[derive(Debug)]
pub(crate) struct Grouping {
    pub(crate) classes: ByCode<u32>,
    pub(crate) class_count: usize,
    /// The rows that get a group each, because hardly two of these rows have the same example.
    pub(crate) alone: Codes,
    pub(crate) compared: Vec<ColumnRead>,
    pub(crate) forms: ByCode<Form>,
    /// Prints the examples of the rows that the path index describes.
    pub(crate) members: Vec<MemberText>,
    /// Prints the examples of the rows that need the parser on the whole shape, which is what [`Form::Doubtful`] means.
    pub(crate) shapes: Option<Printing>,
}

/// Says how to print a member of the path index, such as `"level":"_"`.
#[derive(Debug)]
pub(crate) struct MemberText {
    /// The rows for which the query reads the member. Only those rows that are also in `holders` have the member.
    pub(crate) codes: Codes,
    pub(crate) holders: Holders,
    /// The texts before, between and after the member's slots, such as `"level":"` and `"`.
    pub(crate) texts: Vec<Vec<u8>>,
    /// The column of each slot.
    pub(crate) columns: Vec<ColumnRead>,
}

impl MemberText {
    /// Plans to print `member` in the rows of the ascending `codes`. Returns `None` if the head of a column is corrupt.
    pub(crate) fn new(
        member: &Member,
        codes: &[usize],
        head: Option<&PageHead<'_>>,
        inputs: &mut Inputs,
    ) -> Option<Self> {
        let holders = inputs.holders(member);
        let codes = if codes.len() == member.codes.len() { holders.codes.clone() } else { inputs.codes(codes) };
        let mut columns = Vec::with_capacity(member.sources.len());
        for source in &member.sources {
            let column = inputs.member_column(source, &source.head(head)?.0, (&holders, &codes), head);
            columns.push(ColumnRead { column, codes: codes.clone() });
        }
        // A slot takes two bytes: a mark, and the slot's ending.
        let mut parts = member.text.split(|&byte| byte == MARK);
        let first = parts.next().map(<[u8]>::to_vec);
        let texts: Option<Vec<_>> =
            [first].into_iter().chain(parts.map(|part| Some(part.get(1..)?.to_vec()))).collect();
        inputs.heap_bytes += member.text.len();
        Some(Self { codes, holders, texts: texts?, columns })
    }
}

/// Collects the columns that the slots of many shapes read, and each column's codes. `Tag` is the purpose of a read.
pub(super) struct ReadsByColumn<Tag> {
    positions: HashMap<(usize, Tag), usize>,
    pub(super) reads: Vec<(usize, Tag, Vec<usize>)>,
}

impl<Tag: Clone + Eq + Hash> ReadsByColumn<Tag> {
    pub(super) fn new() -> Self {
        Self { positions: HashMap::new(), reads: Vec::new() }
    }

    /// Codes must be added in ascending order.
    pub(super) fn add(&mut self, column: usize, tag: Tag, code: usize) {
        let position = *self.positions.entry((column, tag.clone())).or_insert(self.reads.len());
        if position == self.reads.len() {
            self.reads.push((column, tag, Vec::new()));
        }
        let codes = &mut self.reads[position].2;
        if codes.last() != Some(&code) {
            codes.push(code);
        }
    }
}

/// Builds a [`Grouping`] from members and shapes.
pub(super) struct GroupingBuilder {
    classes: Vec<u32>,
    /// An upper bound on the classes.
    class_count: usize,
    forms: Vec<Form>,
    alone: Vec<usize>,
    pub(super) compared: Vec<ColumnRead>,
    members: Vec<MemberText>,
    shapes: Option<Printing>,
}

impl GroupingBuilder {
    /// Begins with the form of each code.
    pub(super) fn new(forms: Vec<Form>) -> Self {
        let classes = forms.iter().map(|&form| form as u32).collect();
        let class_count = Form::Doubtful as usize + 1;
        let (alone, compared, members) = Default::default();
        Self { classes, class_count, forms, alone, compared, members, shapes: None }
    }

    /// Adds a member to the examples of `codes`, which thereby differ from the examples of all other codes.
    pub(super) fn add_member(&mut self, member: MemberText, codes: &[usize]) {
        let mut divided: HashMap<u32, u32> = HashMap::new();
        let mut last = None;
        for &code in codes {
            let class = self.classes[code];
            // Neighbouring codes mostly have the same class, which saves the lookup.
            let next = (self.class_count + divided.len()) as u32;
            let new = last
                .filter(|&(old, _)| old == class)
                .map_or_else(|| *divided.entry(class).or_insert(next), |it: (u32, u32)| it.1);
            last = Some((class, new));
            self.classes[code] = new;
            if self.forms[code] == Form::Line {
                self.alone.push(code);
            }
        }
        self.class_count += divided.len();
        self.members.push(member);
    }

    /// Adds the shapes of the ascending `codes`. The rows of a code that `stands_alone` get a group each.
    pub(super) fn add_shapes(
        &mut self,
        head: &PageHead<'_>,
        uses: Uses,
        codes: &[usize],
        stands_alone: fn(&PageHead<'_>, usize, &ShapeUse) -> bool,
        inputs: &mut Inputs,
    ) {
        let mut compared = ReadsByColumn::<Option<Arc<[String]>>>::new();
        // Optional keys multiply the shapes. Shapes with equal excerpts of the same columns stay in one class.
        let mut classes = HashMap::new();
        for &code in codes {
            let Some(used) = uses.of(code).filter(|used| !stands_alone(head, code, used)) else {
                self.alone.push(code);
                continue;
            };
            let (columns, next) = (&head.slot_columns[code], self.class_count as u32);
            self.classes[code] = used.excerpt.as_ref().map_or(next, |excerpt| {
                let slots = excerpt.slots.iter();
                let read: Vec<_> =
                    slots.map(|slot| (columns[*slot], used.compared.binary_search(slot).is_ok())).collect();
                *classes.entry((&excerpt.before, &excerpt.after, read)).or_insert(next)
            });
            self.class_count += usize::from(self.classes[code] == next);
            for &slot in used.compared.iter().filter(|&&slot| !head.columns[columns[slot]].is_constant()) {
                compared.add(columns[slot], uses.members(head, code, slot), code);
            }
        }
        drop(classes);
        for (column, members, codes) in compared.reads {
            self.compared.push(inputs.objects(head, column, &codes, members));
        }
        self.shapes = Some(Printing::of_parts(head, uses.0, codes, inputs));
    }

    /// Returns the grouping of the rows that have one of the ascending `codes`.
    pub(super) fn finish(mut self, codes: &[usize], inputs: &mut Inputs) -> Grouping {
        // Small numbers keep the partition of the rows from hashing.
        let mut numbers = vec![None; self.class_count];
        let mut classes = vec![0; self.classes.len()];
        let mut class_count = 0;
        for &code in codes {
            classes[code] = *numbers[self.classes[code] as usize].get_or_insert(class_count);
            class_count += u32::from(classes[code] == class_count);
        }
        self.alone.sort_unstable();
        Grouping {
            classes: inputs.by_code(classes, codes),
            class_count: class_count as usize,
            alone: inputs.codes(&self.alone),
            compared: self.compared,
            forms: inputs.by_code(self.forms, codes),
            members: self.members,
            shapes: self.shapes,
        }
    }
}

impl Grouping {
    /// Plans a grouping by the shapes of the ascending `codes` alone.
    pub(super) fn of_shapes(
        head: &PageHead<'_>,
        uses: Uses,
        codes: &[usize],
        stands_alone: fn(&PageHead<'_>, usize, &ShapeUse) -> bool,
        inputs: &mut Inputs,
    ) -> Self {
        let mut builder = GroupingBuilder::new(vec![Form::Doubtful; head.shapes.len()]);
        builder.add_shapes(head, uses, codes, stands_alone, inputs);
        builder.finish(codes, inputs)
    }
}

/// Returns whether the query compares a whole JSON object. An object is stored as one value only if hardly two objects are
/// alike, so grouping by the object would save nothing.
pub(super) fn compares_object(head: &PageHead<'_>, code: usize, used: &ShapeUse) -> bool {
    let Some(shape) = head.shape(code) else { return true };
    used.compared.iter().any(|&slot| {
        let is_cut = used.members.iter().any(|members| members.slot == slot);
        shape.slots[slot].ending == Ending::Object && !is_cut && !head.is_listed(head.slot_columns[code][slot])
    })
}
