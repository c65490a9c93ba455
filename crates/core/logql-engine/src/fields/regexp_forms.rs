//! The forms of a `regexp` stage that can tell which slots of a shape it reads.

use skald_go_compat::regex_dialect::tree;

use super::{reach::Reach, shape_regex::ShapeRegex};

/// A `regexp` stage. At least one form is present.
#[derive(Debug)]
pub(super) struct RegexpForms {
    /// Finds the slots of the used groups, if the types of the values decide the match.
    pub(super) by_types: Option<ShapeRegex>,
    /// Finds all slots that a match can reach.
    pub(super) reach: Option<Reach>,
}

impl RegexpForms {
    /// Returns `None` if the expression always needs whole lines.
    pub(super) fn of(pattern: &str) -> Option<Self> {
        let tree = tree(pattern)?;
        let by_types = ShapeRegex::new(&tree);
        let reach = Reach::of_expression(&tree);
        (by_types.is_some() || reach.is_some()).then_some(Self { by_types, reach })
    }
}
