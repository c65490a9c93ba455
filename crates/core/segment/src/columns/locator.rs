//! Finds the values that a literal may touch in the shapes of one page, by its head alone.

use hashbrown::HashMap;

use super::{
    literal::{Cuts, Literal},
    page_head::PageHead,
    template::{Step, Template},
};

/// The results of one literal for the columns of a page. Most shapes that share a column repeat the same test.
pub(crate) struct Locator {
    /// By column, whether the literal may lie within a value.
    within: Vec<Option<bool>>,
    /// The same for the rarer slots that have cuts.
    crossing: HashMap<(usize, Cuts), bool>,
}

/// A value that a literal may touch.
pub(crate) struct Touch<'t> {
    pub(crate) step: &'t Step,
    pub(crate) cuts: Cuts,
    /// True if a touched value proves an occurrence. Otherwise that also depends on the next value.
    pub(crate) is_proof: bool,
}

impl Locator {
    pub(crate) fn new(head: &PageHead<'_>) -> Self {
        Self { within: vec![None; head.columns.len()], crossing: HashMap::new() }
    }

    /// Calls `visit` with each value that `literal` may touch in the `template` of `code`. `all` is the text of that,
    /// [folded](Literal::fold). The head and the literal must be the same in all calls.
    pub(crate) fn each_touch<'t>(
        &mut self,
        head: &PageHead<'_>,
        literal: &Literal,
        code: usize,
        (template, all): (&'t Template, &[u8]),
        mut visit: impl FnMut(Touch<'t>),
    ) {
        let placement = literal.placement(template, all, |step, byte| head.may_hold(code, step.slot, byte));
        for (at, step) in template.steps.iter().enumerate() {
            let cuts = placement.cuts(at);
            let test = || literal.may_touch(&head.columns[step.column], head.fields.head, cuts);
            let may_touch = match cuts.is_empty() {
                true => *self.within[step.column].get_or_insert_with(test),
                false => *self.crossing.entry((step.column, cuts)).or_insert_with(test),
            };
            if may_touch && literal.fits_slot(head, code, step, cuts) {
                visit(Touch { step, cuts, is_proof: cuts.is_empty() || !placement.spans_values });
            }
        }
    }
}
