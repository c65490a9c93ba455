//! The paths, and the slots of a shape, that `| fields` turns into used labels.

use skald_logql::field_names;
use skald_model::{Hidden, LineCondition, LineShape, PathUse, PathValue, ShapeUse};

use super::{
    locate::{FieldLocator, LocatedFields, PathField, excerpt_of, members_of, slots_of},
    roles::FieldPlan,
};

/// The labels that a query takes from `| fields`.
#[derive(Debug)]
pub(super) struct AnyFormat {
    names: Vec<String>,
    locator: FieldLocator,
    /// True if the stage has arguments, so that its labels are not named after their fields.
    is_bound: bool,
}

/// Returns the use of a value that suits both `fields` with arguments, which only compares values, and the other parsers.
pub(super) fn joint_use(value: &PathValue<'_>, of_fields: PathUse, of_others: PathUse) -> PathUse {
    match (of_fields, of_others) {
        (PathUse::Doubtful, _) | (_, PathUse::Doubtful) => PathUse::Doubtful,
        (PathUse::Ignored, only) | (only, PathUse::Ignored) => only,
        (_, PathUse::Read { slots, hides_pair }) => {
            PathUse::Read { slots: all_compared(value.slots, &slots), hides_pair }
        }
    }
}

/// Returns a use that compares all `slots`, and keeps the filters of `used`.
pub(super) fn all_compared(slots: usize, used: &ShapeUse) -> ShapeUse {
    ShapeUse {
        compared: (0..slots).collect(),
        tested: used.tested.clone(),
        has_exceptions: used.has_exceptions,
        ..ShapeUse::default()
    }
}

impl AnyFormat {
    /// Returns `None` if `plan` has no such stage.
    pub(super) fn of(plan: &FieldPlan) -> Option<Self> {
        let names = plan.field_names()?;
        Some(Self { locator: FieldLocator::new(Some(names.clone())), names, is_bound: !plan.bindings().is_empty() })
    }

    /// Returns a condition for the lines in which a used field comes [after its key](Hidden::AfterKey).
    pub(super) fn exception(&self) -> LineCondition {
        let words = |name: &String| LineCondition::all(name.split('_').map(|it| LineCondition::literal(it.as_bytes())));
        let escape: &[u8] = if self.names.iter().all(|name| name.is_ascii()) { br"\u00" } else { br"\u" };
        LineCondition::any(self.names.iter().map(words).chain([LineCondition::literal(escape)]))
    }

    /// Returns the use of a scalar at one path. `taken` is as for [`FieldPlan::role`].
    pub(super) fn path_use(&self, plan: &FieldPlan, taken: &[String], value: &PathValue<'_>) -> PathUse {
        match self.locator.locate_path(value) {
            PathField::Unwanted => PathUse::Ignored,
            PathField::Wrapper => PathUse::Doubtful,
            PathField::Named(name, true) if !self.is_bound => {
                plan.use_path(value, &field_names::label(&name), taken, true, false)
            }
            PathField::Named(..) => PathUse::compared(value),
        }
    }

    /// Returns `None` if the query needs whole lines. `taken` is as for [`FieldPlan::role`].
    pub(super) fn uses(&mut self, plan: &FieldPlan, taken: &[String], shape: &dyn LineShape) -> Option<ShapeUse> {
        let LocatedFields { fields, hidden } = self.locator.locate(Some(shape));
        if hidden == Some(Hidden::Anywhere) {
            return None;
        }
        let mut used = ShapeUse {
            members: members_of(&fields, &self.names),
            excerpt: Some(excerpt_of(fields.iter())),
            has_exceptions: hidden.is_some(),
            ..ShapeUse::default()
        };
        let mut compared = Vec::new();
        for (number, field) in fields.iter().enumerate() {
            let label = field_names::label(&field.name);
            // A slot need not be compared if it is the only source of one label, and is part of no other.
            let is_alone = |slot: &usize| {
                let mut others = fields.iter().enumerate().filter(|(other, _)| *other != number);
                others.all(|(_, other)| {
                    let rest = field_names::after(&label, &other.name);
                    let may_be_named = rest.is_some_and(|rest| rest.is_empty() || other.is_container);
                    !may_be_named && !other.value.slots.contains(slot)
                })
            };
            match field.slot().filter(|slot| !self.is_bound && is_alone(slot)) {
                Some(slot) => plan.use_slot(slot, &label, taken, &mut used),
                None => compared.push(field),
            }
        }
        used.compared.extend(slots_of(compared));
        used.compared.sort_unstable();
        used.keyed.iter_mut().for_each(|keyed| keyed.unescapes = true);
        Some(used)
    }
}
