//! Surveys of fields and of example lines. Duplicates affect neither.

use std::collections::{HashMap, HashSet};

use skald_logql::LogEntries;
use skald_model::{Labels, LineShape, Rows, ShapeFields};
use skald_patterns::{Examples, Line, fields::Fields, is_container};
use skald_segment::{ColumnPage, KnownFields, PageRead, SketchHashes, ValueSink, ValueSketch};
use skald_wire::pb;

use super::Survey;
use crate::error::Failure;

/// Maximum number of tracked page features. Further ones count as already seen.
const FEATURES_MAX: usize = 1 << 15;
/// Maximum number of examples per task, regardless of the request.
const EXAMPLES_MAX: u32 = 20_000;
/// The stride grows by one after each such fraction of the task's bytes, so work is logarithmic in the lines.
const UNTHINNED: u64 = 64;
/// The task's bytes, divided by this, give the number of rows after which a field with many values is no longer read.
const BYTES_PER_ROW: u64 = 8192;

/// A sampling stride that grows with the amount seen, in bytes or in rows.
struct Thinning {
    per_stride: u64,
    seen: u64,
    features: HashSet<u64>,
    has_thinned: bool,
}

impl Thinning {
    fn new(per_stride: u64) -> Self {
        Self { per_stride: per_stride.max(1), seen: 0, features: HashSet::new(), has_thinned: false }
    }

    fn stride(&mut self) -> u64 {
        self.has_thinned |= self.seen >= self.per_stride;
        1 + self.seen / self.per_stride
    }

    /// Restores a sample of the selected rows that includes all unusual ones. Also returns the weight of each row.
    fn rows(&mut self, page: &mut ColumnPage<'_>) -> Result<(Rows, f64), Failure> {
        let selected = page.selection.len();
        if selected > 0 {
            let stride = self.stride();
            page.subsample(stride, &mut |feature| self.features.len() < FEATURES_MAX && self.features.insert(feature))?;
        }
        let rows = page.rows()?;
        let weight = selected as f64 / rows.len().max(1) as f64;
        Ok((rows, weight))
    }
}

/// A survey of fields.
pub(super) struct FieldSurvey {
    fields: Fields,
    /// For lines whose shapes hide keys. Any may have a new one, so they are restored as far as text is read.
    restored: Thinning,
    parsed: Thinning,
    /// For each field, the rows in which its columns were read, and the number that is enough if it has many values.
    rows_read: HashMap<u32, u64>,
    rows_max: u64,
    /// `None` if values are listed, since any page may have a new one.
    known: Option<KnownFields>,
    has_skimmed: bool,
}

impl FieldSurvey {
    pub(super) fn new(name: Option<String>, limit: u64, all: bool, bytes_max: u64) -> Self {
        // Every line may have a further value.
        let unthinned = bytes_max / if name.is_some() { UNTHINNED / 4 } else { UNTHINNED };
        Self {
            restored: Thinning::new(bytes_max),
            parsed: Thinning::new(unthinned),
            rows_read: HashMap::new(),
            rows_max: bytes_max / BYTES_PER_ROW,
            known: name.is_none().then(KnownFields::default),
            fields: Fields::new(name, usize::try_from(limit).unwrap_or(usize::MAX), all),
            has_skimmed: false,
        }
    }

    /// Returns whether to read the values that a field or a container has in some `rows` of the current page.
    fn reads(&mut self, field: u32, rows: u64) -> bool {
        let rows_read = self.rows_read.entry(field).or_default();
        // Any value of a container may have a new key.
        let has_enough = !is_container(field) && *rows_read >= self.rows_max && self.fields.has_many_values(field);
        *rows_read += rows;
        self.has_skimmed |= has_enough;
        !has_enough
    }
}

impl ValueSink for FieldSurvey {
    fn begin_page(&mut self, metadata_keys: &[&str]) {
        self.fields.begin_page(metadata_keys);
    }

    fn shape(&mut self, labels: &Labels, shape: &dyn LineShape, rows: u64) -> ShapeFields {
        let mut found = self.fields.of_shape(labels, shape);
        // Heads and sketches cost next to nothing, and a list of values needs them all.
        if rows > 0 && self.known.is_some() {
            found.slots.retain(|&(_, field)| self.reads(field, rows));
            found.strings.retain(|&(field, _)| self.reads(field, rows));
        }
        found
    }

    fn metadata(&mut self, labels: &Labels, key: &str) -> Option<u32> {
        if let Some(known) = &mut self.known {
            known.add_metadata(labels, key);
        }
        self.fields.of_metadata(labels, key)
    }

    fn takes_json(&self, field: u32) -> bool {
        is_container(field)
    }

    fn value(&mut self, field: u32, value: &[u8], _: u64) {
        if is_container(field) {
            self.fields.add_container(field, value, self.parsed.stride());
            self.parsed.seen += value.len() as u64;
        } else {
            self.fields.add(field, value);
        }
    }

    fn sketch(&mut self, field: u32, sketch: &ValueSketch<'_>) -> bool {
        if is_container(field) {
            return false;
        }
        self.fields.add_sketch(field, &sketch.examples, |distinct| match &sketch.hashes {
            SketchHashes::Exact(hashes) => hashes.iter().for_each(|&hash| _ = distinct.insert(hash)),
            SketchHashes::Estimated(large) => distinct.insert_large(large),
        })
    }

    fn hash_max(&self, field: u32) -> u64 {
        if is_container(field) { u64::MAX } else { self.fields.hash_max(field) }
    }
}

impl Survey for FieldSurvey {
    const COUNTS: bool = false;
    const COLUMN_BYTES: u64 = 16;
    const NEEDS_TIMES: bool = false;

    fn entries(&mut self, entries: &LogEntries, _: f64) {
        self.fields.add_entries(entries, self.parsed.stride());
        self.parsed.seen += entries.iter().map(|entry| entry.line().len() as u64).sum::<u64>();
    }

    fn columns(&mut self, page: &mut ColumnPage<'_>, weight: f64) -> Result<(Rows, f64), Failure> {
        let hides = &mut |shape: &dyn LineShape| self.fields.are_hidden_in(shape);
        let has_new_lines = self.known.as_mut().map_or(Ok(true), |known| known.add_lines(page, hides))?;
        if has_new_lines || weight > 0.0 {
            page.values(self)?;
        } else {
            self.has_skimmed = true;
            if self.known.as_ref().is_some_and(|known| known.has_metadata(page)) {
                return Ok((Rows::default(), weight));
            }
            page.metadata_values(self)?;
        }
        let (rows, each) = self.restored.rows(page)?;
        self.restored.seen += (rows.lines.buffer().len() as f64 * each) as u64;
        self.fields.add_lines(&rows, self.parsed.stride());
        self.parsed.seen += rows.lines.buffer().len() as u64;
        Ok((Rows::default(), weight))
    }

    fn head(&mut self, page: &PageRead) {
        page.listed_values(self);
    }

    fn sketch_sink(&mut self) -> Option<&mut dyn ValueSink> {
        Some(self)
    }

    fn skims(&self) -> bool {
        self.known.is_some()
    }

    fn knows(&mut self, page: &PageRead) -> bool {
        self.known.as_ref().is_some_and(|known| known.has_page(page, &mut |shape| self.fields.are_hidden_in(shape)))
    }

    fn finish(self) -> pb::SurveyOutcome {
        let fields = self.fields.finish().into_iter().map(|(name, field)| {
            let mut least_hashes = Vec::new();
            let mut hyper_log_log = Vec::new();
            match field.distinct.large() {
                Some(large) => large.encode(&mut hyper_log_log),
                None => least_hashes.extend(field.distinct.least()),
            }
            pb::DetectedField {
                name,
                kind: field.kind as u32,
                parsers: field.parsers.into_iter().map(str::to_owned).collect(),
                json_path: field.json_path,
                least_hashes,
                hyper_log_log: hyper_log_log.into(),
                values: field.values.into_iter().collect(),
            }
        });
        let sampled = self.has_skimmed || self.restored.has_thinned || self.parsed.has_thinned;
        pb::SurveyOutcome { fields: fields.collect(), sampled, ..Default::default() }
    }
}

/// A survey of examples.
pub(super) struct ExampleSurvey {
    examples: Examples,
    restored: Thinning,
}

impl ExampleSurvey {
    pub(super) fn new(limit: u32) -> Self {
        let limit = limit.min(EXAMPLES_MAX);
        Self { examples: Examples::new(limit as usize), restored: Thinning::new(u64::from(limit) / 2) }
    }
}

impl Survey for ExampleSurvey {
    const COUNTS: bool = false;
    const COLUMN_BYTES: u64 = 16;
    const NEEDS_TIMES: bool = true;

    fn entries(&mut self, entries: &LogEntries, weight: f64) {
        entries.iter().for_each(|entry| self.examples.offer(Line::of(entry), entry.timestamp().0, weight));
    }

    fn columns(&mut self, page: &mut ColumnPage<'_>, weight: f64) -> Result<(Rows, f64), Failure> {
        // The first row of each shape is always restored, so the others need only fill the sample.
        self.restored.seen += page.selection.len() as u64;
        self.restored.rows(page).map(|(rows, each)| (rows, each * weight))
    }

    fn finish(self) -> pb::SurveyOutcome {
        let examples = self.examples.finish().into_iter();
        let examples = examples.map(|example| pb::ExampleLine {
            line: example.text.into(),
            level: example.level,
            priority: example.priority,
        });
        pb::SurveyOutcome { examples: examples.collect(), ..Default::default() }
    }
}
