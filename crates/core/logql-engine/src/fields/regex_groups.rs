//! The slots of a shape that a `regexp` turns into used labels.
//!
//! If the match depends on a slot with few values, such as an HTTP method, each of them is tried in turn.

use std::{collections::BTreeSet, ops::Range};

use skald_model::{ExampleLine, LineKind, LineShape, ShapeUse, coverage::Mark};

use super::{
    regexp_forms::RegexpForms,
    roles::FieldPlan,
    shape_regex::{self, ShapeRegex, Symbol, Undecided},
};

/// Limit on the work for one shape in one page. It is about the work of matching a few hundred lines.
const STEPS_MAX: usize = 1 << 16;

/// The part of the lines that a group matches.
#[derive(Clone, Default)]
struct Group {
    slots: BTreeSet<usize>,
    /// Its start and end in the example line, for each way in which lines match or fail to.
    places: BTreeSet<(usize, usize)>,
}

/// Adds the slots that `regexp` reads to `used`. Returns `None` if it needs whole lines.
pub(super) fn add(
    regexp: &RegexpForms,
    plan: &FieldPlan,
    taken: &[String],
    shape: &dyn LineShape,
    used: &mut ShapeUse,
) -> Option<()> {
    // Most shapes of a page lack the words of an expression, which is quicker to see than to match it.
    if regexp.reach.as_ref().is_some_and(|reach| reach.has_words() && reach.slots(shape).is_empty()) {
        return Some(());
    }
    let by_types = regexp.by_types.as_ref().and_then(|regex| add_groups(regex, plan, taken, shape, used));
    Mark::RegexpShape.hit_if(by_types.is_some());
    if by_types.is_none() {
        used.compared.extend(regexp.reach.as_ref()?.slots(shape));
        Mark::RegexpReach.hit();
    }
    Some(())
}

/// Adds only the slots within the used groups. Returns `None` if the types of the values do not decide the match.
fn add_groups(
    regex: &ShapeRegex,
    plan: &FieldPlan,
    taken: &[String],
    shape: &dyn LineShape,
    used: &mut ShapeUse,
) -> Option<()> {
    // Other values can be empty.
    if shape.kind() != LineKind::Text {
        return None;
    }
    let example = shape.example();
    if example.values.iter().any(|value| shape.may_be_empty(value.slot)) {
        return None;
    }
    let mut steps = STEPS_MAX;
    let groups = find_groups(regex, shape, example, &mut steps, &mut used.compared);
    skald_job::spend(STEPS_MAX - steps);
    for ((_, name), group) in regex.groups.iter().zip(groups?).filter(|((_, name), _)| plan.role(name, taken).is_some())
    {
        // Storage converts and tests whole values, so the group must be exactly one in every line.
        let mut values = example.values.iter().filter(|value| group.slots.contains(&value.slot));
        match values.find(|value| group.places.iter().eq(&[(value.whole.start, value.whole.end)])) {
            Some(value) if !used.compared.contains(&value.slot) => plan.use_slot(value.slot, name, taken, used),
            _ => used.compared.extend(&group.slots),
        }
    }
    Some(())
}

/// Matches all lines of the shape. Adds the slots whose values were tried one by one to `compared`.
fn find_groups(
    regex: &ShapeRegex,
    shape: &dyn LineShape,
    example: &ExampleLine,
    steps: &mut usize,
    compared: &mut Vec<usize>,
) -> Option<Vec<Group>> {
    let mut groups = vec![Group::default(); regex.groups.len()];
    let mut pending = vec![symbols(regex, shape, example)?];
    while let Some(line) = pending.pop() {
        match regex.find(&line, steps) {
            Ok(bounds) => {
                for ((number, _), group) in regex.groups.iter().zip(&mut groups) {
                    let bounds = bounds.as_ref().map_or([0, 0], |bounds| [bounds[2 * number], bounds[2 * number + 1]]);
                    group.slots.extend(line[bounds[0]..bounds[1]].iter().filter_map(|symbol| symbol.slot));
                    group.places.insert(
                        bounds.map(|at| line.get(at).map_or(example.text.len(), |symbol| symbol.offset)).into(),
                    );
                }
            }
            Err(Undecided::Value(slot)) => {
                compared.push(slot);
                let at = line.iter().position(|symbol| symbol.slot == Some(slot))?;
                for value in shape.listed(slot)? {
                    *steps = steps.checked_sub(line.len() + value.len())?;
                    let value: Vec<_> =
                        value.iter().map(|&byte| character(byte, line[at].offset)).collect::<Option<_>>()?;
                    pending.push([&line[..at], &value[..], &line[at + 1..]].concat());
                }
            }
            Err(Undecided::TooManySteps) => return None,
        }
    }
    Some(groups)
}

/// Returns the symbols of a shape's lines, or `None` if its own text is not ASCII.
fn symbols(regex: &ShapeRegex, shape: &dyn LineShape, example: &ExampleLine) -> Option<Vec<Symbol>> {
    let touched = regex.prefix().map(|literal| shape.slots_touching(literal, false));
    let mut symbols = Vec::with_capacity(example.text.len());
    let mut done = 0;
    for value in &example.values {
        add_characters(&example.text, done..value.varying.start, &mut symbols)?;
        let chars = shape.alphabet(value.slot);
        let may_begin_match = touched.as_ref().is_none_or(|slots| slots.binary_search(&value.slot).is_ok());
        symbols.push(Symbol { chars, slot: Some(value.slot), offset: value.varying.start, may_begin_match });
        done = value.varying.end;
    }
    add_characters(&example.text, done..example.text.len(), &mut symbols)?;
    Some(symbols)
}

fn add_characters(text: &[u8], range: Range<usize>, symbols: &mut Vec<Symbol>) -> Option<()> {
    for (offset, &byte) in range.clone().zip(&text[range]) {
        symbols.push(character(byte, offset)?);
    }
    Some(())
}

fn character(byte: u8, offset: usize) -> Option<Symbol> {
    Some(Symbol { chars: shape_regex::character(byte)?, slot: None, offset, may_begin_match: true })
}
