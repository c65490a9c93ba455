//! The slots of a shape that `json` and `logfmt` turn into used labels.
//!
//! The real parsers run on a line with a mark in each slot, so nested keys, duplicate keys and name sanitizing need no
//! second implementation. For the shape `{"http":{"status":_},"path":"_"}`, that line is
//! `{"http":{"status":908172630000},"path":"908172630001"}`. The parser returns `http_status="908172630000"`, which
//! shows that this label comes from slot 0.

use std::{convert::Infallible, sync::Arc};

use hashbrown::HashMap;
use skald_model::{Excerpt, Labels, LineKind, LineShape, Members, RowsBuilder, ShapeUse, Timestamp};

use super::{
    excerpt::excerpt,
    marks::{MarkedLine, SLOTS_MAX, only_slot, slots_in},
    plan::{FieldPlan, Role},
};
use crate::{
    error::QueryError,
    label_names,
    pipeline::{Program, Run},
    row::{ERROR, Names},
    stage::Needed,
    syntax::ast::{LogExpr, Stage},
};

/// Size limit of the cache of shapes.
const CACHE_BYTES_MAX: usize = 4 << 20;
/// Size of a cached use for each slot that it reads, apart from texts.
const SLOT_BYTES: usize = 128;

/// A used label of a marked line.
#[derive(PartialEq)]
struct UsedLabel {
    parser: usize,
    name: Arc<str>,
    value: String,
}

/// All that a query can see of a marked line.
#[derive(Default, PartialEq)]
struct Parsed {
    labels: Vec<UsedLabel>,
    /// Whether a parser for the line's own syntax failed.
    has_error: bool,
    /// Whether further labels may come from within a value.
    is_partial: bool,
}

impl Parsed {
    /// Returns the slots in the labels, ascending and as often as they occur.
    fn slots(&self, shape: &dyn LineShape) -> Vec<usize> {
        let slots = self.labels.iter().flat_map(|label| slots_in(&label.value));
        let mut slots: Vec<usize> = slots.filter(|&slot| slot < shape.slots()).collect();
        slots.sort_unstable();
        slots
    }

    /// Returns the position of the label `name`, if exactly one parser sets it.
    fn only(&self, name: &str) -> Option<usize> {
        let mut positions = (0..self.labels.len()).filter(|&at| *self.labels[at].name == *name);
        positions.next().filter(|_| positions.next().is_none())
    }

    /// Returns whether the first parser sets every used label.
    fn is_settled_by_first(&self, plan: &FieldPlan) -> bool {
        let Some(names) = plan.labels() else { return false };
        names.into_iter().all(|name| {
            !label_names::may_be_generated(name)
                && self.labels.iter().any(|label| label.parser == 0 && *label.name == *name)
        })
    }
}

/// The parsers of a query, with a cache of their results per shape.
#[derive(Debug)]
pub(super) struct Probe {
    /// The plan's parsers and then its inner parsers, each with the syntax that it reads.
    parsers: Vec<(Program, LineKind)>,
    uses: HashMap<Box<[u8]>, Option<Arc<ShapeUse>>>,
    cached_bytes: usize,
}

impl Probe {
    pub(super) fn new(plan: &FieldPlan) -> Result<Self, QueryError> {
        let parsers = plan.parsers.iter().chain(&plan.inner_parsers).map(|parser| compile(plan, parser));
        Ok(Self { parsers: parsers.collect::<Result<_, _>>()?, uses: HashMap::new(), cached_bytes: 0 })
    }

    pub(super) fn clear_cache(&mut self) {
        self.uses.clear();
        self.cached_bytes = 0;
    }

    /// Returns the slots that the parsers read, or `None` if any part of a line may matter.
    pub(super) fn uses(&mut self, plan: &FieldPlan, taken: &[String], shape: &dyn LineShape) -> Option<Arc<ShapeUse>> {
        // Without parsers, all shapes are equivalent here.
        let id = if plan.parsers.is_empty() { &[] } else { shape.id() };
        if let Some(cached) = self.uses.get(id) {
            return cached.clone();
        }
        if self.cached_bytes > CACHE_BYTES_MAX {
            self.clear_cache();
        }
        let used = self.probe(plan, taken, shape).map(Arc::new);
        let slots = used.as_ref().map_or(0, |used| used.compared.len() + used.hashed.len());
        self.cached_bytes += 2 * id.len() + SLOT_BYTES * (1 + slots);
        self.uses.insert(id.into(), used.clone());
        used
    }

    fn probe(&mut self, plan: &FieldPlan, taken: &[String], shape: &dyn LineShape) -> Option<ShapeUse> {
        if plan.parsers.is_empty() {
            return Some(ShapeUse {
                excerpt: (plan.text_parsers() == 0).then(Excerpt::default),
                ..ShapeUse::default()
            });
        }
        let kind = shape.kind();
        let line = MarkedLine::new(shape, &[]);
        // `json` rejects most non-JSON lines at their first byte, regardless of the rest.
        let resembles_json = kind != LineKind::Json
            && line.text.first().is_none_or(|first| matches!(first, 0..=b' ' | b'{' | b'[' | b'"'));
        if shape.slots() > SLOTS_MAX
            || resembles_json && plan.parsers.iter().any(|parser| matches!(parser, Stage::Json(_)))
        {
            return None;
        }

        // A slot matters if its mark turns up in a used label.
        let mut parsed = self.parse(plan, taken, kind, &line.text);
        let occurrences = parsed.slots(shape);
        // An invalid escape hides a pair, and a duplicate key may then replace it. Such lines are read whole.
        if kind == LineKind::Logfmt && occurrences.iter().any(|&slot| shape.is_quoted(slot)) {
            let escaped = self.parse(plan, taken, kind, &MarkedLine::new(shape, &occurrences).text);
            if escaped.slots(shape).iter().any(|slot| occurrences.binary_search(slot).is_err()) {
                return None;
            }
        }
        let objects = (0..shape.slots()).filter(|&slot| shape.is_object(slot));
        let mut read: Vec<usize> = objects.filter(|&slot| plan.may_look_into(line.object_key(slot))).collect();
        let is_partial = parsed.is_partial || !read.is_empty();
        // The mark of an object is in a label if a path selects all of it.
        let entered = read.iter().filter(|slot| occurrences.binary_search(slot).is_err());
        let members =
            entered.filter_map(|&slot| Some(Members { slot, keys: plan.members_read(line.object_key(slot))? }));
        let mut used = ShapeUse { members: members.collect(), ..ShapeUse::default() };
        read.extend(&occurrences);
        read.sort_unstable();
        read.dedup();

        // A slot need not be compared if it is the only source of one label, and is part of no other.
        for &slot in &read {
            let is_once = !is_partial && occurrences.iter().filter(|&&other| other == slot).count() == 1;
            let label = parsed.labels.iter().find(|label| is_once && only_slot(&label.value) == Some(slot));
            match label.filter(|label| parsed.only(&label.name).is_some()) {
                Some(label) => plan.use_slot(slot, &label.name, taken, &mut used),
                None => used.compared.push(slot),
            }
        }
        let is_settled = plan.is_json_first && parsed.is_settled_by_first(plan);
        used.has_exceptions = plan.stray_pairs.is_some() && kind != LineKind::Logfmt && !is_settled;

        // Patterns and errors see the text between the values, and so does a parser that keeps keys without one.
        let keeps_empty = plan.parsers.iter().any(|parser| matches!(parser, Stage::Logfmt { keep_empty: true, .. }));
        if plan.text_parsers() == 0 && !parsed.has_error && !keeps_empty {
            // A path gives an empty label for `null` and for a missing key, but only the first replaces a value.
            let keeps_nulls = parsed.labels.iter().any(|label| label.value.is_empty());
            // Hashed slots are left out, and so must their labels be.
            let is_hashed = |slot: usize| used.hashed.binary_search_by_key(&slot, |hashed| hashed.slot).is_ok();
            read.retain(|&slot| !is_hashed(slot));
            parsed.labels.retain(|label| !only_slot(&label.value).is_some_and(is_hashed));
            let excerpt = excerpt(kind, &line, &read, keeps_nulls);
            used.excerpt = excerpt.filter(|excerpt| self.parse(plan, taken, kind, &line.fill(excerpt)) == parsed);
        }
        if used.excerpt.is_none() {
            used.compared.extend(used.hashed.drain(..).map(|hashed| hashed.slot));
            used.compared.sort_unstable();
        }
        // Without an excerpt, a placeholder could be an exception.
        (used.excerpt.is_some() || !used.has_exceptions).then_some(used)
    }

    /// Runs each parser on its own.
    fn parse(&mut self, plan: &FieldPlan, taken: &[String], kind: LineKind, line: &[u8]) -> Parsed {
        let mut parsed = Parsed::default();
        (0..plan.parsers.len()).for_each(|parser| self.run(parser, kind, line, &mut parsed));
        if let Some(name) = &plan.inner_label {
            // The shape shows the keys of the inner JSON, unless all of it is one value.
            let is_only_line = kind == LineKind::Json && plan.role(name, taken) == Some(Role::Line);
            match parsed.only(name).filter(|&at| is_only_line && parsed.labels[at].value.starts_with('{')) {
                Some(at) => {
                    let inner = parsed.labels.remove(at).value;
                    (plan.parsers.len()..self.parsers.len())
                        .for_each(|parser| self.run(parser, kind, inner.as_bytes(), &mut parsed));
                }
                None => parsed.is_partial = true,
            }
        }
        parsed.labels.retain(|label| !label_names::is_reserved(&label.name) && plan.role(&label.name, taken).is_some());
        parsed
    }

    fn run(&mut self, parser: usize, kind: LineKind, line: &[u8], parsed: &mut Parsed) {
        // Without stream labels or metadata, keys keep their names. `FieldPlan::role` allows for the taken ones.
        let stream = Labels::empty();
        let mut rows = RowsBuilder::new();
        rows.push(&stream, Timestamp(0), 0, line, []);
        let rows = rows.finish();
        let run = Run::new(&stream, &[0]);
        let (program, syntax) = &mut self.parsers[parser];
        let view = program.view(&rows, &run);
        let Ok(()) = program.run(&rows, &view, &[0], |passed| {
            parsed.has_error |= *syntax == kind && passed.labels.error().is_some();
            for (name, value) in passed.labels.parsed_pairs() {
                parsed.labels.push(UsedLabel {
                    parser,
                    name: passed.names.text(name).clone(),
                    value: value.to_owned(),
                });
            }
            Ok::<(), Infallible>(())
        });
        program.end_batch();
    }
}

/// Compiles a parser that extracts the labels of `plan`. Returns it with the syntax that it reads.
fn compile(plan: &FieldPlan, parser: &Stage) -> Result<(Program, LineKind), QueryError> {
    let mut names = Names::new();
    let mut needed = Needed::All;
    if let Some(labels) = plan.labels() {
        needed = Needed::none();
        needed.add(ERROR);
        labels.into_iter().for_each(|label| needed.add(names.id(label)));
    }
    let alone = LogExpr { matchers: Vec::new(), stages: vec![parser.clone()] };
    let syntax = if matches!(parser, Stage::Json(_)) { LineKind::Json } else { LineKind::Logfmt };
    Ok((Program::compile(&alone, names, needed, Timestamp(0))?, syntax))
}
