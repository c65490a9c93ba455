//! The slots of a shape that `json` and `logfmt` turn into used labels.
//!
//! The real parsers run on a line with a mark in each slot, so nested keys, duplicate keys and name sanitizing need no
//! second implementation. For the shape `{"http":{"status":_},"path":"_"}`, that line is
//! `{"http":{"status":908172630000},"path":"908172630001"}`. The parser returns `http_status="908172630000"`, which
//! shows that this label comes from slot 0.

use std::{convert::Infallible, sync::Arc};

use hashbrown::HashMap;
use skald_model::{Labels, LineKind, LineShape, RowsBuilder, ShapeUse, Timestamp};

use super::plan::{FieldPlan, Role};
use crate::{
    error::QueryError,
    pipeline::{Program, Run},
    row::Names,
    stage::Needed,
    syntax::ast::{LogExpr, Stage},
};

/// Size limit of the cache of shapes and classes.
const CACHE_BYTES_MAX: usize = 4 << 20;

/// Prefix of a mark, followed by the slot number. Any digits would do that meet these conditions:
///
/// - Only digits are valid in every slot, quoted or not, and pass through every parser unchanged.
/// - The first digit is not 0, or the mark would not be a JSON number.
/// - The first digit does not recur, so no match can begin in the text before a mark and hide it.
/// - The prefix is longer than a slot number, and unlikely in a key.
///
/// The values of stored lines are never searched for marks. A key that resembles one can reach a label only within an
/// extracted JSON object. It then names a further slot to compare, which costs time but changes no result.
const MARK: &str = "90817263";
const SLOT_DIGITS: usize = 4;
const SLOTS_MAX: usize = 10usize.pow(SLOT_DIGITS as u32);

/// A used label of a marked line.
struct UsedLabel {
    parser: usize,
    name: Arc<str>,
    role: Role,
    value: String,
}

impl UsedLabel {
    /// Returns the slots whose marks the value contains.
    fn slots(&self) -> impl Iterator<Item = usize> {
        self.value
            .match_indices(MARK)
            .filter_map(|(at, _)| self.value.get(at + MARK.len()..)?.get(..SLOT_DIGITS)?.parse().ok())
    }

    /// Returns the slot if the value consists of exactly one mark.
    fn only_slot(&self) -> Option<usize> {
        self.slots().next().filter(|_| self.value.len() == MARK.len() + SLOT_DIGITS)
    }
}

/// All that a query can see of a shape. Shapes with equal signatures form a class.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Signature {
    kind: LineKind,
    labels: Vec<LabelSignature>,
}

/// A used label without its slot number, which differs between the shapes of a class.
#[derive(Debug, PartialEq, Eq, Hash)]
struct LabelSignature {
    parser: usize,
    name: Arc<str>,
    value: ValueOrigin,
}

/// The slot that fills a label.
#[derive(Debug, PartialEq, Eq, Hash)]
enum ValueOrigin {
    /// No slot: the label is empty.
    Empty,
    /// The compared slot of this rank.
    Compared(usize),
    Sampled,
}

/// The parsers of a query, with a cache of their results per shape.
#[derive(Debug)]
pub(super) struct Probe {
    parsers: Vec<Program>,
    uses: HashMap<Box<[u8]>, Option<Arc<ShapeUse>>>,
    classes: HashMap<Signature, u32>,
    /// Class ids are never reused, so clearing the cache within a page cannot merge two classes.
    next_class: u32,
    cached_bytes: usize,
}

impl Probe {
    pub(super) fn new(plan: &FieldPlan) -> Result<Self, QueryError> {
        let alone = plan.parsers.iter().map(|parser| LogExpr { matchers: Vec::new(), stages: vec![parser.clone()] });
        let parsers = alone
            .map(|log| Program::compile(&log, Names::new(), Needed::All, Timestamp(0)))
            .collect::<Result<_, _>>()?;
        Ok(Self { parsers, uses: HashMap::new(), classes: HashMap::new(), next_class: 0, cached_bytes: 0 })
    }

    pub(super) fn clear_cache(&mut self) {
        self.uses.clear();
        self.classes.clear();
        self.cached_bytes = 0;
    }

    /// Returns the slots that the parsers read, or `None` if any part of a line may matter.
    pub(super) fn uses(&mut self, plan: &FieldPlan, taken: &[String], shape: &dyn LineShape) -> Option<Arc<ShapeUse>> {
        // Without parsers, all shapes are equivalent here.
        let id = if self.parsers.is_empty() { &[] } else { shape.id() };
        if let Some(cached) = self.uses.get(id) {
            return cached.clone();
        }
        if self.cached_bytes > CACHE_BYTES_MAX {
            self.clear_cache();
        }
        let used = self.probe(plan, taken, shape).map(Arc::new);
        self.cached_bytes +=
            id.len() + size_of::<UsedLabel>() * (1 + used.as_ref().map_or(0, |used| used.compared.len()));
        self.uses.insert(id.into(), used.clone());
        used
    }

    fn probe(&mut self, plan: &FieldPlan, taken: &[String], shape: &dyn LineShape) -> Option<ShapeUse> {
        let line = marked(shape, &[]);
        // `json` rejects most non-JSON lines at their first byte, regardless of the rest.
        let resembles_json = shape.kind() != LineKind::Json
            && line.first().is_none_or(|first| matches!(first, 0..=b' ' | b'{' | b'[' | b'"'));
        if shape.slots() > SLOTS_MAX
            || resembles_json && plan.parsers.iter().any(|parser| matches!(parser, Stage::Json(_)))
        {
            return None;
        }

        // A slot matters if its mark turns up in a used label.
        let (found, has_error) = self.parse(plan, taken, shape.kind(), &line);
        let compared = slots_of(&found, shape);
        // An invalid escape hides a value, and a duplicate key may then replace it. Such lines are read whole.
        let (escaped, _) = self.parse(plan, taken, shape.kind(), &marked(shape, &compared));
        if slots_of(&escaped, shape).iter().any(|slot| compared.binary_search(slot).is_err()) {
            return None;
        }

        // A slot need not be compared if it is the whole unwrapped label and is part of no other.
        let sampled = found.iter().find(|label| label.role == Role::Sampled).and_then(UsedLabel::only_slot);
        let sampled =
            sampled.filter(|slot| found.iter().flat_map(UsedLabel::slots).filter(|other| other == slot).count() == 1);
        let compared = compared.into_iter().filter(|slot| Some(*slot) != sampled).collect();
        let mut used = ShapeUse { compared, sampled: sampled.filter(|slot| *slot < shape.slots()), class: None };

        // Shapes can share a class only if their own text reaches no label, as it may in errors and nested objects.
        // An empty label does not show whether its key is missing or has no value.
        let has_null = memchr::memmem::find(&line, b"null").is_some();
        let keeps_empty = plan.parsers.iter().any(|parser| matches!(parser, Stage::Logfmt { keep_empty: true, .. }));
        let all_plain = found.iter().all(|label| label.only_slot().is_some() || label.value.is_empty() && !has_null);
        if !has_error && !keeps_empty && all_plain {
            used.class = Some(self.class(shape.kind(), found, &used.compared));
        }
        Some(used)
    }

    /// Returns the class of a shape whose used labels are each one slot or empty.
    fn class(&mut self, kind: LineKind, found: Vec<UsedLabel>, compared: &[usize]) -> u32 {
        let labels = found.into_iter().map(|label| {
            let value = match label.only_slot() {
                Some(slot) => compared.binary_search(&slot).map_or(ValueOrigin::Sampled, ValueOrigin::Compared),
                None => ValueOrigin::Empty,
            };
            LabelSignature { parser: label.parser, name: label.name, value }
        });
        self.next_class += 1;
        *self.classes.entry(Signature { kind, labels: labels.collect() }).or_insert(self.next_class)
    }

    /// Runs the parsers that match the line's syntax. Returns the used labels they find, and whether any failed.
    fn parse(&mut self, plan: &FieldPlan, taken: &[String], kind: LineKind, line: &[u8]) -> (Vec<UsedLabel>, bool) {
        assert_eq!(self.parsers.len(), plan.parsers.len(), "the probe was made from this plan");
        // Without stream labels or metadata, keys keep their names. `FieldPlan::role` allows for the taken ones.
        let stream = Labels::empty();
        let mut rows = RowsBuilder::new();
        rows.push(&stream, Timestamp(0), 0, line, []);
        let rows = rows.finish();
        let mut found = Vec::new();
        let mut has_error = false;
        for (parser, (program, stage)) in self.parsers.iter_mut().zip(&plan.parsers).enumerate() {
            // A parser of another syntax finds nothing here. The shapes in which it could are read whole.
            if !matches!((stage, kind), (Stage::Json(_), LineKind::Json) | (Stage::Logfmt { .. }, LineKind::Logfmt)) {
                continue;
            }
            let run = Run::new(&stream, &[0]);
            let view = program.view(&rows, &run);
            let Ok(()) = program.run(&rows, &view, &[0], |passed| {
                has_error |= passed.labels.error().is_some();
                for (name, value) in passed.labels.parsed_pairs() {
                    let name = passed.names.text(name);
                    found.extend(plan.role(name, taken).map(|role| UsedLabel {
                        parser,
                        name: name.clone(),
                        role,
                        value: value.to_owned(),
                    }));
                }
                Ok::<(), Infallible>(())
            });
            program.end_batch();
        }
        (found, has_error)
    }
}

/// Builds a line with a mark in each slot, except for an invalid escape in the quoted slots of `hidden`.
fn marked(shape: &dyn LineShape, hidden: &[usize]) -> Vec<u8> {
    debug_assert!(hidden.is_sorted());
    shape.line(&mut |slot, line| {
        if shape.is_quoted(slot) && hidden.binary_search(&slot).is_ok() {
            return line.extend_from_slice(b"\\x");
        }
        line.extend_from_slice(MARK.as_bytes());
        line.extend((0..SLOT_DIGITS as u32).rev().map(|power| b'0' + (slot / 10usize.pow(power) % 10) as u8));
    })
}

/// Returns the sorted slots that occur in the values of `found`.
fn slots_of(found: &[UsedLabel], shape: &dyn LineShape) -> Vec<usize> {
    let mut slots: Vec<usize> = found.iter().flat_map(UsedLabel::slots).filter(|&slot| slot < shape.slots()).collect();
    slots.sort_unstable();
    slots.dedup();
    slots
}

#[cfg(test)]
mod tests {
    use super::*;

    fn label(value: String) -> UsedLabel {
        UsedLabel { parser: 0, name: "a".into(), role: Role::Compared, value }
    }

    #[test]
    fn no_text_before_a_mark_hides_it() {
        for slot in [0, 7, 9081, SLOTS_MAX - 1] {
            let mark = format!("{MARK}{slot:0SLOT_DIGITS$}");
            assert_eq!(label(mark.clone()).only_slot(), Some(slot));
            for len in 1..=mark.len() {
                let label = label(format!("{}{mark}", &mark[..len]));
                assert_eq!(label.slots().last(), Some(slot), "{}", label.value);
                assert_eq!(label.only_slot(), None, "{}", label.value);
            }
        }
    }
}
