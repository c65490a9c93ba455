//! The slots of a shape that `json` and `logfmt` turn into used labels.
//!
//! The real parsers run on a line with a mark in each slot, so nested keys, duplicate keys and name sanitizing need no
//! second implementation. For the shape `{"http":{"status":_},"path":"_"}`, that line is
//! `{"http":{"status":908172630000},"path":"908172630001"}`. The parser returns `http_status="908172630000"`, which
//! shows that this label comes from slot 0.

use std::{convert::Infallible, sync::Arc};

use hashbrown::HashMap;
use skald_model::{Excerpt, Labels, LineCondition, LineKind, LineShape, Members, RowsBuilder, ShapeUse, Timestamp};

use super::{
    excerpt::excerpt,
    marks::{MarkedLine, SLOTS_MAX, only_slot, slots_in},
    parser::{Input, Parser},
    plan::{FieldPlan, Role},
    within_values::{may_look_into, may_use_pairs, members_read, stray_pairs},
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
    /// The position of its parser.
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

    /// Returns whether the parser at this position sets the label `name`.
    fn is_set_by(&self, parser: usize, name: &str) -> bool {
        self.labels.iter().any(|label| label.parser == parser && *label.name == *name)
    }

    /// Removes the label `name`, and returns the JSON object in it. The shape shows its keys, unless all of it is one
    /// value.
    fn take_object(&mut self, name: &str) -> Option<String> {
        let at = self.only(name).filter(|&at| self.labels[at].value.starts_with('{'))?;
        Some(self.labels.remove(at).value)
    }
}

/// A parser that runs on its own.
#[derive(Debug)]
struct CompiledParser {
    position: usize,
    input: Input,
    syntax: LineKind,
    program: Program,
}

/// The parsers of a query, with a cache of their results per shape.
#[derive(Debug)]
pub(super) struct Probe {
    /// In the order of the pipeline, so those of the stored line come first.
    parsers: Vec<CompiledParser>,
    /// The lines that may have such pairs, if the query looks for any.
    pub(super) stray_pairs: Option<LineCondition>,
    uses: HashMap<Box<[u8]>, Option<Arc<ShapeUse>>>,
    cached_bytes: usize,
}

impl Probe {
    pub(super) fn new(plan: &FieldPlan) -> Result<Self, QueryError> {
        let probed = plan.parsers.iter().filter(|(_, parser)| parser.is_probed());
        let parsers = probed.map(|(&position, parser)| CompiledParser::new(plan, position, parser));
        Ok(Self {
            parsers: parsers.collect::<Result<_, _>>()?,
            stray_pairs: stray_pairs(plan),
            uses: HashMap::new(),
            cached_bytes: 0,
        })
    }

    fn parses_stored_lines(&self) -> bool {
        self.parsers.first().is_some_and(|parser| parser.input == Input::Stored)
    }

    pub(super) fn clear_cache(&mut self) {
        self.uses.clear();
        self.cached_bytes = 0;
    }

    /// Returns the slots that the parsers read, or `None` if any part of a line may matter.
    pub(super) fn uses(&mut self, plan: &FieldPlan, taken: &[String], shape: &dyn LineShape) -> Option<Arc<ShapeUse>> {
        // Without parsers, all shapes are equivalent here.
        let id = if self.parses_stored_lines() { shape.id() } else { &[] };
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
        if !self.parses_stored_lines() {
            return Some(ShapeUse { excerpt: (!plan.parses_text()).then(Excerpt::default), ..ShapeUse::default() });
        }
        let kind = shape.kind();
        let line = MarkedLine::new(shape, &[]);
        // `json` rejects most non-JSON lines at their first byte, regardless of the rest.
        let resembles_json = kind != LineKind::Json
            && line.text.first().is_none_or(|first| matches!(first, 0..=b' ' | b'{' | b'[' | b'"'));
        let is_stored_json = |parser: &CompiledParser| parser.syntax == LineKind::Json && parser.input == Input::Stored;
        if shape.slots() > SLOTS_MAX || resembles_json && self.parsers.iter().any(is_stored_json) {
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
        let mut read: Vec<usize> = objects.filter(|&slot| may_look_into(plan, line.object_key(slot))).collect();
        let is_partial = parsed.is_partial || !read.is_empty();
        // The mark of an object is in a label if a path selects all of it.
        let entered = read.iter().filter(|slot| occurrences.binary_search(slot).is_err());
        let members =
            entered.filter_map(|&slot| Some(Members { slot, keys: members_read(plan, line.object_key(slot))? }));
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
        used.has_exceptions = self.stray_pairs.is_some()
            && kind != LineKind::Logfmt
            && may_use_pairs(plan, |parser, name| parsed.is_set_by(parser, name));

        // Patterns and errors see the text between the values, and so does a parser that keeps keys without one.
        let keeps_empty =
            plan.stored_logfmt().any(|parser| matches!(parser.stage, Stage::Logfmt { keep_empty: true, .. }));
        if !plan.parses_text() && !parsed.has_error && !keeps_empty {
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
        for parsers in self.parsers.chunk_by_mut(|a, b| a.input == b.input) {
            let inner;
            let line = match &parsers[0].input {
                Input::Label(name) => {
                    let is_only_line = kind == LineKind::Json && plan.role(name, taken) == Some(Role::Line);
                    inner = if is_only_line { parsed.take_object(name) } else { None };
                    inner.as_ref().map(String::as_bytes)
                }
                Input::Stored | Input::Formatted => Some(line),
            };
            match line {
                Some(line) => parsers.iter_mut().for_each(|parser| parser.run(kind, line, &mut parsed)),
                None => parsed.is_partial = true,
            }
        }
        parsed.labels.retain(|label| !label_names::is_reserved(&label.name) && plan.role(&label.name, taken).is_some());
        parsed
    }
}

impl CompiledParser {
    /// Compiles a parser that extracts the labels of `plan`.
    fn new(plan: &FieldPlan, position: usize, parser: &Parser) -> Result<Self, QueryError> {
        let mut names = Names::new();
        let mut needed = Needed::All;
        if let Some(labels) = plan.used_labels() {
            needed = Needed::none();
            needed.add(ERROR);
            labels.for_each(|(name, _)| needed.add(names.id(name)));
        }
        let alone = LogExpr { matchers: Vec::new(), stages: vec![parser.stage.clone()] };
        let program = Program::compile(&alone, names, needed, Timestamp(0))?;
        let syntax = if parser.json_paths().is_some() { LineKind::Json } else { LineKind::Logfmt };
        Ok(Self { position, input: parser.input.clone(), syntax, program })
    }

    fn run(&mut self, kind: LineKind, line: &[u8], parsed: &mut Parsed) {
        // Without stream labels or metadata, keys keep their names. `FieldPlan::role` allows for the taken ones.
        let stream = Labels::empty();
        let mut rows = RowsBuilder::new();
        rows.push(&stream, Timestamp(0), 0, line, []);
        let rows = rows.finish();
        let run = Run::new(&stream, &[0]);
        let Self { position, syntax, program, .. } = self;
        let view = program.view(&rows, &run);
        let Ok(()) = program.run(&rows, &view, &[0], |passed| {
            parsed.has_error |= *syntax == kind && passed.labels.error().is_some();
            for (name, value) in passed.labels.parsed_pairs() {
                parsed.labels.push(UsedLabel {
                    parser: *position,
                    name: passed.names.text(name).clone(),
                    value: value.to_owned(),
                });
            }
            Ok::<(), Infallible>(())
        });
        program.end_batch();
    }
}
