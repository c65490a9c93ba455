//! The paths, and the slots of a shape, that `json` and `logfmt` turn into used labels.
//!
//! The real parsers run on a line with a mark in each slot, so nested keys, duplicate keys and name sanitizing need no
//! second implementation. For the shape `{"http":{"status":_},"path":"_"}`, that line is
//! `{"http":{"status":908172630000},"path":"908172630001"}`. The parser returns `http_status="908172630000"`, which
//! shows that this label comes from slot 0.

use std::{collections::BTreeMap, convert::Infallible, sync::Arc};

use hashbrown::HashMap;
use skald_logql::{
    QueryError, label_names,
    pipeline::{Program, SelectedRun},
    row::{ERROR, Names},
    stage::Needed,
    syntax::ast::{LogExpr, Stage},
};
use skald_model::{
    Excerpt, HashedString, Labels, LineCondition, LineKind, Members, PathUse, PathValue, RowsBuilder, ShapeUse,
    Timestamp, json::resembles_json,
};

use super::{
    excerpt::excerpt,
    marks::{MarkedLine, SLOTS_MAX, escaped_excerpt, has_only_own_marks, only_slot, slots_in},
    outline::Outline,
    pairs::PairConditions,
    parser::{Input, Parser},
    roles::{FieldPlan, Role},
    slot_bytes::SlotBytes,
    within_values::{hides_pair, logfmt_keys, may_look_into, may_use_pairs, members_read, stray_pairs},
};

/// Size limit of the cache of shapes.
const CACHE_BYTES_MAX: usize = 4 << 20;
/// Size of a cached use for each slot that it reads, apart from texts.
const SLOT_BYTES: usize = 128;

/// The use that `json` and `logfmt` make of a shape.
#[derive(Debug, Default)]
pub(super) struct Probed {
    pub(super) used: Arc<ShapeUse>,
    /// The labels that become the line of text parsers, with their marked values. Their slots are not in `used`.
    pub(super) lines: Vec<(String, String)>,
    /// The labels that both these parsers and a text parser may set, or `None` if that may be any.
    pub(super) contested: Option<Vec<String>>,
}

/// All that is cached for a shape.
#[derive(Debug)]
struct CachedShape {
    /// The use for any values, or `None` if any part of a line may matter.
    general: Option<Arc<Probed>>,
    /// The use where the marked text shows all pairs of `logfmt`, with the conditions for that.
    exact: Option<(PairConditions, Arc<Probed>)>,
}

/// The assumption about pairs of `logfmt` in text.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pairs {
    /// Values may have pairs, or break them.
    Any,
    /// The marked line shows all of them.
    Shown,
}

/// A used label of a marked line.
#[derive(Debug, PartialEq)]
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
    /// The labels that parsers read as text.
    lines: Vec<(String, String)>,
}

impl Parsed {
    fn keep_used(&mut self, plan: &FieldPlan, taken: &[String]) {
        self.labels.retain(|label| !label_names::is_reserved(&label.name) && plan.role(&label.name, taken).is_some());
    }

    /// Returns the slots in the labels, ascending and as often as they occur.
    fn slots(&self, shape: &Outline) -> Vec<usize> {
        let slots = self.labels.iter().flat_map(|label| slots_in(&label.value));
        let mut slots: Vec<usize> = slots.filter(|&slot| slot < shape.slots.len()).collect();
        slots.sort_unstable();
        slots
    }

    /// Returns the position of the label `name`, if exactly one parser sets it.
    fn only(&self, name: &str) -> Option<usize> {
        let mut positions = (0..self.labels.len()).filter(|&at| *self.labels[at].name == *name);
        let first = positions.next()?;
        if positions.next().is_none() { Some(first) } else { None }
    }

    /// Returns the position of a hashed label whose string is cut like text. Only one parser runs if labels are hashed.
    fn hashed_string(&self, plan: &FieldPlan, taken: &[String], shape: &Outline) -> Option<usize> {
        self.labels.iter().position(|label| {
            plan.role(&label.name, taken) == Some(Role::Hashed) && is_cut_like_text(&label.value, shape)
        })
    }

    /// Returns whether the parser at this position sets the label `name`.
    fn is_set_by(&self, parser: usize, name: &str) -> bool {
        self.labels.iter().any(|label| label.parser == parser && *label.name == *name)
    }

    /// Removes the label `name`, and returns its value, if `is_described` finds that the shape shows its content.
    fn take(&mut self, name: &str, is_described: impl Fn(&str) -> bool) -> Option<String> {
        let at = self.only(name).filter(|&at| is_described(&self.labels[at].value))?;
        Some(self.labels.remove(at).value)
    }
}

/// A parser that runs on its own.
#[derive(Debug)]
struct CompiledParser {
    syntax: LineKind,
    program: Program,
}

/// The parsers of a query, with a cache of their results per shape.
#[derive(Debug)]
pub(super) struct Probe {
    /// By position.
    parsers: BTreeMap<usize, CompiledParser>,
    /// The keys that `logfmt` reads, or `None` for all.
    logfmt_keys: Option<Vec<String>>,
    /// The lines that may have such pairs, if the query looks for any.
    pub(super) stray_pairs: Option<LineCondition>,
    uses: HashMap<Box<[u8]>, CachedShape>,
    /// The used labels of the line of each [`PathValue`].
    paths: HashMap<Box<[u8]>, Vec<UsedLabel>>,
    cached_bytes: usize,
}

impl Probe {
    pub(super) fn new(plan: &FieldPlan) -> Result<Self, QueryError> {
        let probed = plan.parsers.iter().filter(|(_, parser)| parser.is_probed());
        let parsers = probed.map(|(&position, parser)| Ok((position, CompiledParser::new(plan, parser)?)));
        Ok(Self {
            parsers: parsers.collect::<Result<_, QueryError>>()?,
            logfmt_keys: logfmt_keys(plan),
            stray_pairs: stray_pairs(plan),
            uses: HashMap::new(),
            paths: HashMap::new(),
            cached_bytes: 0,
        })
    }

    pub(super) fn clear_cache(&mut self) {
        self.uses.clear();
        self.paths.clear();
        self.cached_bytes = 0;
    }

    /// Returns the use of a scalar at one path. The parsers run once for each path of a query, not for each page.
    pub(super) fn path_use(&mut self, plan: &FieldPlan, taken: &[String], value: &PathValue<'_>) -> PathUse {
        let kind = if value.is_pair { LineKind::Logfmt } else { LineKind::Json };
        if !self.paths.contains_key(value.line) {
            if self.cached_bytes > CACHE_BYTES_MAX {
                self.clear_cache();
            }
            let mut parsed = Parsed::default();
            self.parsers.iter_mut().for_each(|(&position, parser)| parser.run(position, kind, value.line, &mut parsed));
            parsed.keep_used(plan, taken);
            self.cached_bytes += value.line.len() + SLOT_BYTES * (1 + parsed.labels.len());
            self.paths.insert(value.line.into(), parsed.labels);
        }
        let labels = &self.paths[value.line];
        let is_source =
            |label: &&UsedLabel| label.value == PathValue::STAND_IN && self.parsers[&label.parser].syntax == kind;
        let Some(label) = labels.iter().find(is_source) else { return PathUse::Ignored };
        // A slot need not be compared if it is the only source of one label, and gives no other.
        let is_alone = labels.iter().filter(|other| is_source(other) || other.name == label.name).count() == 1;
        if !is_alone {
            return PathUse::compared(value);
        }
        let unescapes = value.is_quoted && plan.parsers[&label.parser].unescapes_values();
        plan.use_path(value, &label.name, taken, unescapes, hides_pair(plan, &label.name, label.parser))
    }

    /// Returns the slots that the parsers read, or `None` if any part of a line may matter.
    pub(super) fn uses(&mut self, plan: &FieldPlan, taken: &[String], slots: &SlotBytes<'_>) -> Option<Arc<Probed>> {
        let shape = slots.shape;
        // Without parsers, all shapes are equivalent here.
        let id = if probes_stored_lines(plan) { shape.id() } else { &[] };
        if let Some(cached) = self.uses.get(id) {
            return cached.in_page(slots, self.logfmt_keys.as_deref());
        }
        if self.cached_bytes > CACHE_BYTES_MAX {
            self.clear_cache();
        }
        let outline = Outline::of(shape);
        let general = self.probe(plan, taken, &outline, Pairs::Any).map(Arc::new);
        let cached = CachedShape { general, exact: self.probe_shown_pairs(plan, taken, &outline) };
        self.cached_bytes += id.len() + cached.heap_bytes(id.len());
        let probed = cached.in_page(slots, self.logfmt_keys.as_deref());
        self.uses.insert(id.into(), cached);
        probed
    }

    /// Probes a shape whose text `logfmt` reads, for the pages in which the marked text shows all pairs.
    fn probe_shown_pairs(
        &mut self,
        plan: &FieldPlan,
        taken: &[String],
        shape: &Outline,
    ) -> Option<(PairConditions, Arc<Probed>)> {
        let is_logfmt = |parser: &&Parser| parser.is_probed() && parser.json_paths().is_none();
        let reads_text = |parser: &Parser| match shape.kind {
            LineKind::Text => parser.input == Input::Stored,
            LineKind::Json => parser.input != Input::Stored,
            LineKind::Logfmt => false,
        };
        if !probes_stored_lines(plan) || !plan.parsers.values().filter(is_logfmt).any(reads_text) {
            return None;
        }
        let probed = self.probe(plan, taken, shape, Pairs::Shown)?;
        let mut conditions = PairConditions::default();
        if shape.kind == LineKind::Text {
            conditions.add(&MarkedLine::new(shape, &[]).text, shape, true)?;
        }
        for (_, line) in &probed.lines {
            conditions.add(line.as_bytes(), shape, false)?;
        }
        Some((conditions, Arc::new(probed)))
    }

    fn probe(&mut self, plan: &FieldPlan, taken: &[String], shape: &Outline, pairs: Pairs) -> Option<Probed> {
        if !probes_stored_lines(plan) {
            let used = ShapeUse { excerpt: (!plan.parses_text()).then(Excerpt::default), ..ShapeUse::default() };
            // A `json` may still read a label that a text parser has set.
            let contested = self.parsers.is_empty().then(Vec::new);
            return Some(Probed { used: Arc::new(used), lines: Vec::new(), contested });
        }
        let kind = shape.kind;
        let line = MarkedLine::new(shape, &[]);
        let resembles_json = kind != LineKind::Json && resembles_json(&line.text);
        let is_stored_json = |parser: &Parser| parser.json_paths().is_some() && parser.input == Input::Stored;
        let is_unknown = resembles_json && plan.parsers.values().any(is_stored_json);
        if shape.slots.len() > SLOTS_MAX || is_unknown || !has_only_own_marks(&line) {
            return None;
        }
        let shows_pairs = kind == LineKind::Logfmt || kind == LineKind::Text && pairs == Pairs::Shown;

        // A slot matters if its mark turns up in a used label.
        let mut parsed = self.parse(plan, taken, shape, pairs, &line.text);
        let occurrences = parsed.slots(shape);
        // An invalid escape hides a pair, and a duplicate key may then replace it. Such lines are read whole.
        if shows_pairs && occurrences.iter().any(|&slot| shape.slots[slot].is_quoted) {
            let escaped = self.parse(plan, taken, shape, pairs, &MarkedLine::new(shape, &occurrences).text);
            if escaped.slots(shape).iter().any(|slot| occurrences.binary_search(slot).is_err()) {
                return None;
            }
        }
        let is_entered = |(slot, path): &(usize, Vec<&str>)| may_look_into(plan, path, shape.slots[*slot].is_array);
        let (objects, skipped): (Vec<_>, Vec<_>) = line.objects(shape).into_iter().partition(is_entered);
        let is_partial = parsed.is_partial || !objects.is_empty();
        // The mark of an object is in a label if a path selects all of it.
        let entered = objects.iter().filter(|(slot, _)| occurrences.binary_search(slot).is_err());
        let members =
            entered.filter_map(|(slot, path)| Some(Members { slot: *slot, keys: members_read(plan, path)?.into() }));
        let mut used = ShapeUse { members: members.collect(), ..ShapeUse::default() };
        let mut read: Vec<usize> = objects.iter().map(|(slot, _)| *slot).collect();
        read.extend(&occurrences);
        read.sort_unstable();
        read.dedup();

        // A slot need not be compared if it is the only source of one label, and is part of no other.
        let string = if is_partial { None } else { parsed.hashed_string(plan, taken, shape) };
        used.hashed_string = string.map(|at| parsed.labels.remove(at)).map(|UsedLabel { name, value, .. }| {
            HashedString { value: escaped_excerpt(value.as_bytes()), name_hash: Names::hash_of(&name) }
        });
        read.retain(|&slot| !used.reads(slot));
        for &slot in &read {
            let is_once = !is_partial && occurrences.iter().filter(|&&other| other == slot).count() == 1;
            let label = parsed.labels.iter().find(|label| is_once && only_slot(&label.value) == Some(slot));
            match label.filter(|label| parsed.only(&label.name).is_some() && !plan.has_text_source(&label.name)) {
                Some(label) => {
                    plan.use_slot(slot, &label.name, taken, &mut used);
                    if let Some(keyed) = used.keyed.last_mut().filter(|keyed| keyed.slot == slot) {
                        keyed.unescapes = shape.slots[slot].is_quoted && plan.parsers[&label.parser].unescapes_values();
                    }
                }
                None => used.compared.push(slot),
            }
        }
        used.has_exceptions = self.stray_pairs.is_some()
            && !shows_pairs
            && may_use_pairs(plan, |parser, name| parsed.is_set_by(parser, name));

        let contested =
            parsed.labels.iter().map(|label| label.name.to_string()).filter(|name| plan.has_text_source(name));
        let contested = (!is_partial).then(|| contested.collect());
        let lines = parsed.lines.clone();

        // Patterns and errors see the text between the values, and so does a parser that keeps keys without one.
        let keeps_empty =
            plan.stored_logfmt().any(|parser| matches!(parser.stage, Stage::Logfmt { keep_empty: true, .. }));
        if !plan.parses_text() && !parsed.has_error && !keeps_empty && lines.is_empty() {
            // A path gives an empty label for `null` and for a missing key, but only the first replaces a value.
            let keeps_nulls = parsed.labels.iter().any(|label| label.value.is_empty());
            // Hashed slots are left out, and so must their labels be.
            let is_hashed = |slot: usize| used.hashed.binary_search_by_key(&slot, |hashed| hashed.slot).is_ok();
            read.retain(|&slot| !is_hashed(slot));
            parsed.labels.retain(|label| !only_slot(&label.value).is_some_and(is_hashed));
            let values: Vec<&str> = parsed.labels.iter().map(|label| label.value.as_str()).collect();
            let excerpt = excerpt(kind, &line, &read, &values, keeps_nulls);
            used.excerpt =
                excerpt.filter(|excerpt| self.parse(plan, taken, shape, pairs, &line.fill(excerpt)) == parsed);
        }
        if used.excerpt.is_none() {
            used.compared.extend(used.hashed.drain(..).map(|hashed| hashed.slot));
            used.compared.extend(used.hashed_string.take().into_iter().flat_map(|string| string.value.slots));
            // A parser that skips an array would take its placeholder for a label.
            used.compared
                .extend(skipped.iter().filter(|(_, path)| may_look_into(plan, path, false)).map(|(slot, _)| slot));
            used.compared.sort_unstable();
            used.compared.dedup();
        }
        // Without an excerpt, a placeholder could be an exception.
        (used.excerpt.is_some() || !used.has_exceptions).then(|| Probed { used: Arc::new(used), lines, contested })
    }

    /// Runs each parser on its own.
    fn parse(&mut self, plan: &FieldPlan, taken: &[String], shape: &Outline, pairs: Pairs, line: &[u8]) -> Parsed {
        let kind = shape.kind;
        let mut parsed = Parsed::default();
        let described: Vec<_> = plan.parsers.iter().filter(|(_, parser)| parser.input != Input::Formatted).collect();
        for parsers in described.chunk_by(|(_, a), (_, b)| a.input == b.input) {
            let (_, first) = parsers[0];
            let inner = match &first.input {
                Input::Label(name) => {
                    let is_only_line = kind == LineKind::Json && plan.role(name, taken) == Some(Role::Line);
                    let is_json = first.json_paths().is_some();
                    let finds_pairs = pairs == Pairs::Shown || parsers.iter().all(|(_, parser)| !parser.is_probed());
                    let is_described = |value: &str| match is_json {
                        // The shape shows the keys of an object, unless all of it is one value, or was taken for text.
                        true => value.starts_with('{') && !is_cut_like_text(value, shape),
                        // A path gives an object or an array as it is stored, with the escapes of its strings.
                        false => finds_pairs && slots_in(value).next().is_some() && !is_container(value),
                    };
                    let Some(inner) = is_only_line.then(|| parsed.take(name, is_described)).flatten() else {
                        parsed.is_partial = true;
                        continue;
                    };
                    parsed.lines.extend((!is_json).then(|| (name.clone(), inner.clone())));
                    Some(inner)
                }
                Input::Stored | Input::Formatted => None,
            };
            for &(position, _) in parsers {
                if let Some(parser) = self.parsers.get_mut(position) {
                    parser.run(*position, kind, inner.as_ref().map_or(line, String::as_bytes), &mut parsed);
                }
            }
        }
        parsed.keep_used(plan, taken);
        parsed
    }
}

/// Returns whether a marked `value` has a part of a string that is cut like text.
fn is_cut_like_text(value: &str, shape: &Outline) -> bool {
    slots_in(value).any(|slot| shape.slots[slot].is_part_of_string)
}

fn is_container(value: &str) -> bool {
    value.starts_with(['{', '[']) && value.ends_with(['}', ']'])
}

fn probes_stored_lines(plan: &FieldPlan) -> bool {
    plan.parsers.values().any(|parser| parser.is_probed() && parser.input == Input::Stored)
}

impl CachedShape {
    /// Returns the use that suits the values of one page. For `logfmt_keys`, see [`Probe`].
    fn in_page(&self, slots: &SlotBytes<'_>, logfmt_keys: Option<&[String]>) -> Option<Arc<Probed>> {
        match &self.exact {
            Some((conditions, probed)) if conditions.hold(slots, logfmt_keys) => Some(probed.clone()),
            _ => self.general.clone(),
        }
    }

    /// Returns about the size of the entry, for a shape whose own text has `text_bytes`.
    fn heap_bytes(&self, text_bytes: usize) -> usize {
        let of_use = |probed: &Probed| {
            let ShapeUse { compared, keyed, hashed, .. } = &*probed.used;
            text_bytes + SLOT_BYTES * (1 + compared.len() + keyed.len() + hashed.len())
        };
        let exact = self.exact.as_ref().map_or(0, |(conditions, probed)| conditions.heap_bytes() + of_use(probed));
        self.general.as_deref().map_or(SLOT_BYTES, of_use) + exact
    }
}

impl CompiledParser {
    /// Compiles a parser that extracts the labels of `plan`.
    fn new(plan: &FieldPlan, parser: &Parser) -> Result<Self, QueryError> {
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
        Ok(Self { syntax, program })
    }

    fn run(&mut self, position: usize, kind: LineKind, line: &[u8], parsed: &mut Parsed) {
        // Without stream labels or metadata, keys keep their names. `FieldPlan::role` allows for the taken ones.
        let stream = Labels::empty();
        let mut rows = RowsBuilder::new();
        rows.push(&stream, Timestamp(0), 0, line, []);
        let rows = rows.finish();
        let run = SelectedRun::new(&stream, &[0]);
        let Self { syntax, program } = self;
        let base = program.base_labels(&rows, &run);
        let Ok(()) = program.run(&rows, &base, &[0], |passed| {
            parsed.has_error |= *syntax == kind && passed.labels.error().is_some();
            for (name, value) in passed.labels.parsed_pairs() {
                parsed.labels.push(UsedLabel {
                    parser: position,
                    name: passed.names.text(name).clone(),
                    value: value.to_owned(),
                });
            }
            Ok::<(), Infallible>(())
        });
        program.end_batch();
    }
}
