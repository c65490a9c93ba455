//! The slots of a shape that `| fields` turns into used labels, if it is the only parser of a query.

use skald_model::{Hidden, LineCondition, LineShape, ShapeUse};

use super::{
    locate::{FieldLocator, Located, excerpt_of, members_of, slots_of},
    plan::FieldPlan,
};

/// The labels that a query takes from `| fields`.
#[derive(Debug)]
pub(super) struct AnyFormat {
    names: Vec<String>,
    locator: FieldLocator,
}

impl AnyFormat {
    /// Returns `None` if `plan` has no such stage.
    pub(super) fn of(plan: &FieldPlan) -> Option<Self> {
        let labels = plan.used_labels().filter(|_| plan.reads_any_format())?;
        let names: Vec<String> = labels.map(|(name, _)| name.to_owned()).collect();
        Some(Self { locator: FieldLocator::new(Some(names.clone())), names })
    }

    /// Returns a condition for the lines in which a used field comes [after its key](Hidden::AfterKey).
    pub(super) fn exception(&self) -> LineCondition {
        let words = |name: &String| LineCondition::all(name.split('_').map(|it| LineCondition::literal(it.as_bytes())));
        LineCondition::any(self.names.iter().map(words).chain([LineCondition::literal(*br"\u00")]))
    }

    /// Returns `None` if the query needs whole lines. `taken` is as for [`FieldPlan::role`].
    pub(super) fn uses(&mut self, plan: &FieldPlan, taken: &[String], shape: &dyn LineShape) -> Option<ShapeUse> {
        let Located { fields, hidden } = self.locator.locate(Some(shape));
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
            // A slot need not be compared if it is the only source of one label, and is part of no other.
            let is_alone = |slot: &usize| {
                let mut others = fields.iter().enumerate().filter(|(other, _)| *other != number);
                others.all(|(_, other)| {
                    let may_be_named =
                        other.name == field.name || other.is_container && field.name.starts_with(&other.name);
                    !may_be_named && !other.value.slots.contains(slot)
                })
            };
            match field.slot().filter(is_alone) {
                Some(slot) => plan.use_slot(slot, &field.name, taken, &mut used),
                None => compared.push(field),
            }
        }
        used.compared.extend(slots_of(compared));
        used.compared.sort_unstable();
        used.keyed.iter_mut().for_each(|keyed| keyed.unescapes = true);
        Some(used)
    }
}
