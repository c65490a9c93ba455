//! The slots of a shape that `json` and `logfmt` turn into used labels.
//!
//! The real parsers run on a line with a mark in each slot, so nested keys, duplicate keys and name sanitizing need no
//! second implementation.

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

/// Prefix of a mark, followed by the slot number. Every parser reads a mark as a number. The prefix cannot overlap
/// itself.
const MARK: &str = "90817263";
const SLOT_DIGITS: usize = 4;
const SLOTS_MAX: usize = 10usize.pow(SLOT_DIGITS as u32);

/// A used label of a marked line.
struct Found {
    parser: usize,
    name: Arc<str>,
    role: Role,
    value: String,
}

impl Found {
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

/// The used labels of a shape: parser, name, and the slot's rank among the compared slots (`Err` for the sampled slot).
type Signature = (LineKind, Vec<(usize, Arc<str>, Option<Result<usize, ()>>)>);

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
        self.cached_bytes += id.len() + size_of::<Found>() * (1 + used.as_ref().map_or(0, |used| used.compared.len()));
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
        let (found, has_error) = self.parse(plan, taken, shape.kind(), &line);
        let compared = slots_of(&found, shape);
        // An invalid escape hides a value, and a duplicate key may then replace it. Such lines are read whole.
        let (escaped, _) = self.parse(plan, taken, shape.kind(), &marked(shape, &compared));
        if slots_of(&escaped, shape).iter().any(|slot| compared.binary_search(slot).is_err()) {
            return None;
        }
        let sampled = found.iter().find(|label| label.role == Role::Sampled).and_then(Found::only_slot);
        let sampled =
            sampled.filter(|slot| found.iter().flat_map(Found::slots).filter(|other| other == slot).count() == 1);
        let compared = compared.into_iter().filter(|slot| Some(*slot) != sampled).collect();
        let mut used = ShapeUse { compared, sampled: sampled.filter(|slot| *slot < shape.slots()), class: None };
        // An empty label does not show whether its key is missing or has no value.
        let has_null = memchr::memmem::find(&line, b"null").is_some();
        let keeps_empty = plan.parsers.iter().any(|parser| matches!(parser, Stage::Logfmt { keep_empty: true, .. }));
        let is_plain = |label: &Found| label.only_slot().is_some() || label.value.is_empty() && !has_null;
        if !has_error && !keeps_empty && found.iter().all(is_plain) {
            used.class = Some(self.class(shape.kind(), found, &used.compared));
        }
        Some(used)
    }

    fn class(&mut self, kind: LineKind, found: Vec<Found>, compared: &[usize]) -> u32 {
        let labels = found.into_iter().map(|label| {
            let rank = label.only_slot().map(|slot| compared.binary_search(&slot).map_err(drop));
            (label.parser, label.name, rank)
        });
        self.next_class += 1;
        *self.classes.entry((kind, labels.collect())).or_insert(self.next_class)
    }

    /// Runs the parsers that match the line's syntax. Returns the used labels they find, and whether any failed.
    fn parse(&mut self, plan: &FieldPlan, taken: &[String], kind: LineKind, line: &[u8]) -> (Vec<Found>, bool) {
        let (stream, mut rows) = (Labels::empty(), RowsBuilder::new());
        rows.push(&stream, Timestamp(0), 0, line, []);
        let (rows, mut found, mut has_error) = (rows.finish(), Vec::new(), false);
        for (parser, (program, stage)) in self.parsers.iter_mut().zip(&plan.parsers).enumerate() {
            if !matches!((stage, kind), (Stage::Json(_), LineKind::Json) | (Stage::Logfmt { .. }, LineKind::Logfmt)) {
                continue;
            }
            let run = Run::new(&stream, &[0]);
            let view = program.view(&rows, &run);
            let Ok(()) = program.run(&rows, &view, &[0], |passed| {
                has_error |= passed.labels.error().is_some();
                for (name, value) in passed.labels.parsed_pairs() {
                    let name = passed.names.text(name);
                    found.extend(plan.role(name, taken).map(|role| Found {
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
    shape.line(&mut |slot, line| {
        if shape.is_quoted(slot) && hidden.binary_search(&slot).is_ok() {
            return line.extend_from_slice(b"\\x");
        }
        line.extend_from_slice(MARK.as_bytes());
        line.extend((0..SLOT_DIGITS as u32).rev().map(|power| b'0' + (slot / 10usize.pow(power) % 10) as u8));
    })
}

/// Returns the sorted slots that occur in the values of `found`.
fn slots_of(found: &[Found], shape: &dyn LineShape) -> Vec<usize> {
    let mut slots: Vec<usize> = found.iter().flat_map(Found::slots).filter(|&slot| slot < shape.slots()).collect();
    slots.sort_unstable();
    slots.dedup();
    slots
}
