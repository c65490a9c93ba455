//! The slots of a shape that a `pattern` turns into used labels.
//!
//! A capture ends at the same position in all lines of a shape, provided that no earlier value can overlap the literal
//! that ends it. From the first value that can, the whole rest of the line is used.

use std::ops::ControlFlow;

use memchr::memmem;
use skald_model::{ExampleLine, LineShape, ShapeUse};

use super::plan::{FieldPlan, Role};
use crate::syntax::pattern::Piece;

/// Adds the slots that `pattern` reads to `used`. Breaks if the shape's fixed text alone shows that a filter drops all
/// its lines.
pub(super) fn add(
    pattern: &[Piece],
    plan: &FieldPlan,
    taken: &[String],
    shape: &dyn LineShape,
    used: &mut ShapeUse,
) -> ControlFlow<()> {
    let role = |piece: &Piece| match piece {
        Piece::Capture(Some(name)) => plan.role(name, taken),
        _ => None,
    };
    let Some(last) = pattern.iter().rposition(|piece| role(piece).is_some()) else { return ControlFlow::Continue(()) };
    let ExampleLine { text, values } = shape.example();
    let (mut start, mut rest) = (0, &values[..]);
    if let Some(Piece::Literal(prefix)) = pattern.first() {
        let fixed = &text[..values.first().map_or(text.len(), |value| value.varying.start)];
        if !fixed.starts_with(prefix) {
            used.compared.extend(values.iter().map(|value| value.slot).filter(|_| prefix.starts_with(fixed)));
            return ControlFlow::Continue(());
        }
        start = prefix.len();
    }
    for (at, piece) in pattern[..=last].iter().enumerate() {
        let Piece::Capture(name) = piece else { continue };
        let (found, touching) = match pattern.get(at + 1) {
            Some(Piece::Literal(literal)) => {
                let found = memmem::find(&text[start..], literal).map(|at| start + at..start + at + literal.len());
                (found, shape.slots_touching(literal, false))
            }
            _ => (None, Vec::new()),
        };
        let end = found.as_ref().map_or(text.len(), |found| found.start);
        let (within, after) = rest
            .split_at(rest.partition_point(|value| found.as_ref().is_none_or(|found| value.varying.start < found.end)));
        if within.iter().any(|value| touching.contains(&value.slot)) {
            used.compared.extend(rest.iter().map(|value| value.slot));
            break;
        }
        let fixed = &text[start..within.first().map_or(end, |value| value.varying.start)];
        if name.as_ref().is_some_and(|name| !taken.contains(name) && is_dropped(plan, name, fixed)) {
            return ControlFlow::Break(());
        }
        match (role(piece), within) {
            (None, _) => {}
            (Some(Role::Sampled), [value]) if value.whole == (start..end) => used.sampled = Some(value.slot),
            _ => used.compared.extend(within.iter().map(|value| value.slot)),
        }
        let Some(found) = found else { break };
        (start, rest) = (found.end, after);
    }
    ControlFlow::Continue(())
}

/// Returns whether a filter drops every row whose capture `name` starts with `fixed`.
fn is_dropped(plan: &FieldPlan, name: &str, fixed: &[u8]) -> bool {
    let mut filters = plan.prefixes.iter().filter(|(label, _)| label == name);
    filters.any(|(_, prefixes)| !prefixes.iter().any(|prefix| prefix.starts_with(fixed) || fixed.starts_with(prefix)))
}
