//! The slots of a shape that a `pattern` turns into used labels.
//!
//! A capture ends at the same position in all lines of a shape, provided that no earlier value can overlap the literal
//! that ends it. If such a slot has few values, each of them is tried in turn. Otherwise the rest of the line is used.

use std::{borrow::Cow, collections::BTreeSet, ops::ControlFlow};

use memchr::memmem;
use skald_logql::syntax::pattern::PatternToken;
use skald_model::{ExampleLine, ExampleValue, LineShape, ShapeUse};

use super::roles::{FieldPlan, Role};

/// Limit on the values that are tried for one shape in one page. Each costs about as much as five lines.
const TRIED_VALUES_MAX: usize = 32;

/// The part of the lines that a token of the pattern captures.
#[derive(Clone, Default)]
struct Capture {
    slots: BTreeSet<usize>,
    /// The number of tried lines in which it is exactly the whole value of one slot.
    whole_values: usize,
}

/// The end of matching one line.
enum Matched {
    Done,
    /// A filter drops it, whatever its values.
    Dropped,
    /// A literal may be in the value with this index. The values from index `first` on are not captured yet.
    Undecided {
        value: usize,
        first: usize,
    },
}

/// A pattern, matched against the lines of one shape.
struct Matching<'a> {
    /// The tokens up to the literal after the last used capture.
    pattern: &'a [PatternToken],
    plan: &'a FieldPlan,
    taken: &'a [String],
    shape: &'a dyn LineShape,
    /// For each token that is a literal, the slots that it can touch. They are found on first use.
    touching: Vec<Option<Vec<usize>>>,
}

/// Adds the slots that `pattern` reads to `used`. Breaks if the shape's fixed text alone shows that a filter drops all
/// its lines.
pub(super) fn add(
    pattern: &[PatternToken],
    plan: &FieldPlan,
    taken: &[String],
    shape: &dyn LineShape,
    used: &mut ShapeUse,
) -> ControlFlow<()> {
    // Captures after the last used one cannot affect the result.
    let Some(last) = pattern.iter().rposition(|token| role(token, plan, taken).is_some()) else {
        return ControlFlow::Continue(());
    };
    let pattern = &pattern[..pattern.len().min(last + 2)];
    let mut matching = Matching { pattern, plan, taken, shape, touching: vec![None; pattern.len()] };
    let mut captures = vec![Capture::default(); pattern.len()];
    let mut pending = vec![Cow::Borrowed(shape.example())];
    let mut tried_values = 0;
    let mut lines = 0;
    while let Some(line) = pending.pop() {
        let mut found = Vec::new();
        match matching.run(&line, &mut found) {
            Matched::Dropped if tried_values == 0 => return ControlFlow::Break(()),
            Matched::Dropped | Matched::Done => {}
            Matched::Undecided { value, first } => {
                let slot = line.values[value].slot;
                if let Some(texts) = shape.listed(slot).filter(|texts| tried_values + texts.len() <= TRIED_VALUES_MAX) {
                    tried_values += texts.len();
                    used.compared.push(slot);
                    pending.extend(texts.into_iter().map(|text| Cow::Owned(with_value(&line, value, text))));
                    continue;
                }
                used.compared.extend(line.values[first..].iter().map(|value| value.slot));
            }
        }
        lines += 1;
        for (token, values, is_whole_value) in found {
            captures[token].slots.extend(values.iter().map(|value| value.slot));
            captures[token].whole_values += usize::from(is_whole_value);
        }
    }

    for (token, capture) in pattern.iter().zip(captures) {
        let PatternToken::Capture(Some(name)) = token else { continue };
        // Storage converts and tests whole values, so the capture must be exactly one, and the same in every line.
        match capture.slots.first() {
            Some(&slot) if capture.slots.len() == 1 && capture.whole_values == lines => {
                plan.use_slot(slot, name, taken, used)
            }
            _ => used.compared.extend(capture.slots),
        }
    }
    ControlFlow::Continue(())
}

impl Matching<'_> {
    /// Adds each used capture to `found`: its token, its values, and whether it is exactly one whole value.
    fn run<'l>(&mut self, line: &'l ExampleLine, found: &mut Vec<(usize, &'l [ExampleValue], bool)>) -> Matched {
        let Self { pattern, plan, taken, shape, .. } = *self;
        let ExampleLine { text, values } = line;
        debug_assert!(values.is_sorted_by_key(|value| value.varying.start));
        // The values from index `first` on lie after the offset `start`.
        let mut start = 0;
        let mut first = 0;
        if let Some(PatternToken::Literal(prefix)) = pattern.first() {
            let fixed = &text[..values.first().map_or(text.len(), |value| value.varying.start)];
            if !fixed.starts_with(prefix) {
                // Either no line matches, or the prefix reaches into the values.
                let is_open = prefix.starts_with(fixed) && !values.is_empty();
                return if is_open { Matched::Undecided { value: 0, first } } else { Matched::Done };
            }
            start = prefix.len();
        }
        for (at, token) in pattern.iter().enumerate() {
            let PatternToken::Capture(name) = token else { continue };
            // A capture ends at the next literal, or else at the end of the line.
            let (literal, touching) = match pattern.get(at + 1) {
                Some(PatternToken::Literal(literal)) => (
                    memmem::find(&text[start..], literal).map(|at| start + at..start + at + literal.len()),
                    &self.touching[at + 1].get_or_insert_with(|| shape.slots_touching(literal, false))[..],
                ),
                _ => (None, &[][..]),
            };
            let end = literal.as_ref().map_or(text.len(), |literal| literal.start);
            let rest = &values[first..];
            let count = rest.partition_point(|value| literal.as_ref().is_none_or(|it| value.varying.start < it.end));
            let within = &rest[..count];
            // In other rows the literal may occur in one of these values, which shifts all later captures.
            if let Some(touched) = within.iter().position(|value| touching.contains(&value.slot)) {
                return Matched::Undecided { value: first + touched, first };
            }
            if role(token, plan, taken).is_some() {
                found.push((at, within, matches!(within, [value] if value.whole == (start..end))));
            }
            // All rows share the text before the first value.
            let fixed = &text[start..within.first().map_or(end, |value| value.varying.start)];
            let test = name.as_ref().and_then(|name| plan.test_of(name, taken));
            if test.is_some_and(|test| plan.label_tests[test].drops_all_with(fixed)) {
                return Matched::Dropped;
            }
            let Some(literal) = literal else { break };
            start = literal.end;
            first += count;
        }
        Matched::Done
    }
}

/// Returns `line` with `text` in place of the value with this index, which then counts as fixed text.
fn with_value(line: &ExampleLine, index: usize, text: &[u8]) -> ExampleLine {
    skald_job::spend(line.text.len());
    let old = line.values[index].whole.clone();
    let mut line = line.clone();
    line.text.splice(old.clone(), text.iter().copied());
    line.values.remove(index);
    for value in &mut line.values[index..] {
        for range in [&mut value.whole, &mut value.varying] {
            *range = range.start + text.len() - old.len()..range.end + text.len() - old.len();
        }
    }
    line
}

/// Returns the role of the label that `token` captures, if the query uses it.
fn role(token: &PatternToken, plan: &FieldPlan, taken: &[String]) -> Option<Role> {
    match token {
        PatternToken::Capture(Some(name)) => plan.role(name, taken),
        _ => None,
    }
}
