//! Plans to print lines from their shapes, whole or in part, and to compute their lengths.
//!
//! A page may have thousands of shapes, and the rows that pass a filter have few. So these plans add the columns of all
//! planned shapes to the inputs, but build the template of a shape only on demand.

use std::sync::Arc;

use skald_model::ShapeUse;

use super::inputs::{ColumnHandle, Inputs};
use crate::columns::{ending::Ending, page_head::PageHead, template::Template};

/// An excerpt of up to this many values is much shorter than most lines.
const SHORT_EXCERPT_SLOTS: usize = 4;

/// A query's use of each code's lines. `None`, or no entry at all, means that it reads them whole.
#[derive(Debug, Default)]
pub(crate) struct Uses(pub(super) Vec<Option<Arc<ShapeUse>>>);

impl Uses {
    pub(super) fn of(&self, code: usize) -> Option<&ShapeUse> {
        self.0.get(code)?.as_deref()
    }

    pub(super) fn reads(&self, code: usize, slot: usize) -> bool {
        self.of(code).is_none_or(|used| used.reads(slot))
    }

    /// Returns the only keys that are read in the objects of a slot, if that is not all.
    pub(super) fn members(&self, head: &PageHead<'_>, code: usize, slot: usize) -> Option<Arc<[String]>> {
        let members = self.of(code)?.members.iter().find(|members| members.slot == slot)?;
        matches!(head.shape(code)?.slots[slot].ending, Ending::Object | Ending::Tree).then(|| members.keys.clone())
    }
}

/// The right to print the lines of some codes.
#[derive(Debug)]
pub(crate) struct Printing(Uses);

impl Printing {
    /// Plans the whole lines of `codes`.
    pub(crate) fn of_lines(head: &PageHead<'_>, codes: &[usize], inputs: &mut Inputs) -> Self {
        Self::of_parts(head, Vec::new(), codes, inputs)
    }

    /// Plans the parts of the lines of `codes` that their `uses` read.
    pub(crate) fn of_parts(
        head: &PageHead<'_>,
        uses: Vec<Option<Arc<ShapeUse>>>,
        codes: &[usize],
        inputs: &mut Inputs,
    ) -> Self {
        let uses = Uses(uses);
        inputs.add_codes(size_of_val(&uses.0[..]));
        for &code in codes {
            let columns = &head.slot_columns[code];
            let mut add = |slot: usize| inputs.add_column(head, columns[slot]);
            match uses.of(code) {
                Some(used) if used.has_exceptions => (0..columns.len()).for_each(add),
                Some(ShapeUse { excerpt: Some(excerpt), .. }) => excerpt.slots.iter().for_each(|&slot| add(slot)),
                _ => (0..columns.len()).filter(|&slot| uses.reads(code, slot)).for_each(add),
            }
        }
        Self(uses)
    }

    pub(crate) fn is_whole(&self, code: usize) -> bool {
        self.0.of(code).is_none()
    }

    /// Returns whether some lines are excerpts of a few keys.
    pub(crate) fn has_short_excerpts(&self) -> bool {
        let mut excerpts = self.0.0.iter().flatten().filter_map(|used| used.excerpt.as_ref());
        excerpts.any(|excerpt| excerpt.slots.len() <= SHORT_EXCERPT_SLOTS)
    }

    /// Returns the template of `code`, and the column of each of its steps. A code with an exception `is_whole`.
    pub(crate) fn template(&self, head: &PageHead<'_>, code: usize, is_whole: bool) -> (Template, Vec<ColumnHandle>) {
        let whole = Uses::default();
        let uses = if is_whole { &whole } else { &self.0 };
        let template = match uses.of(code) {
            Some(ShapeUse { excerpt: Some(excerpt), .. }) => Template::of_excerpt(head, code, excerpt),
            _ => Template::new(head, code, |slot| uses.reads(code, slot)),
        };
        let steps = template.steps.iter();
        let columns =
            steps.map(|step| ColumnHandle::of_added(step.column, uses.members(head, code, step.slot))).collect();
        (template, columns)
    }
}

/// The right to compute the lengths of the lines of some codes. Values of a fixed length are not read.
#[derive(Debug)]
pub(crate) struct Measuring(());

impl Measuring {
    pub(crate) fn new(head: &PageHead<'_>, codes: &[usize], inputs: &mut Inputs) -> Self {
        inputs.add_codes(0);
        for &code in codes {
            varying_columns(head, code).for_each(|column| inputs.add_column(head, column));
        }
        Self(())
    }

    /// Returns the columns of `code` whose values differ in length, each with its number.
    #[expect(clippy::unused_self, reason = "only a planned step may make handles")]
    pub(crate) fn columns(&self, head: &PageHead<'_>, code: usize) -> Vec<(usize, ColumnHandle)> {
        varying_columns(head, code).map(|column| (column, ColumnHandle::of_added(column, None))).collect()
    }
}

fn varying_columns(head: &PageHead<'_>, code: usize) -> impl Iterator<Item = usize> {
    head.slot_columns[code].iter().copied().filter(|&column| head.columns[column].fixed_len().is_none())
}
