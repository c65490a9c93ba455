//! The fields of whole lines, and those of their shapes.

use skald_logql::{FieldParser, LogEntries, label_names, line_fields};
use skald_model::{DEMOTED_VALUE, Labels, LineShape, Rows, ShapeFields};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::{Fields, json_paths::JsonPaths};
use crate::naming::{Record, add_to, shown_metadata};

/// Maximum number of tracked pairs of keys.
const KEYS_MAX: usize = 1 << 16;
/// Limit on failed searches for the path of a field.
const PATHS_MISSED_MAX: usize = 1 << 13;
/// Up to this stride, every container is searched for new keys. Columns have far more of them than text has lines.
const SEARCHED_STRIDES: u64 = 64;
/// Bytes at the end of a key that tell it from others.
const KEY_BYTES_MAX: usize = 32;

impl Fields {
    /// Adds the fields of entries. Reads about one line in `stride`, and every line with a new key.
    pub fn add_entries(&mut self, entries: &LogEntries, stride: u64) {
        for entry in entries.iter() {
            let mut paths = JsonPaths::of(entry.line());
            // Clients need a parser for each label that a stage has made, although any will do.
            let is_json = entry.line().trim_ascii_start().starts_with(b"{");
            let parser = parser_name(Some(if is_json { FieldParser::Json } else { FieldParser::Logfmt }));
            let of_query = entry.parsed().filter(|(name, _)| !label_names::is_reserved(name));
            let metadata = entry.structured_metadata().map(|pair| (pair, None));
            for ((name, value), parser) in metadata.chain(of_query.map(|pair| (pair, Some(parser)))) {
                if let Some(field) = self.found(name, parser, &mut |name| paths.get(name)) {
                    self.add(field, value.as_bytes());
                }
            }
            self.add_line(Record::Entry(entry), stride);
        }
    }

    /// Like [`Fields::add_entries`], for the lines of stored rows.
    pub fn add_lines(&mut self, rows: &Rows, stride: u64) {
        Record::all_of(rows).for_each(|record| self.add_line(record, stride));
    }

    fn add_line(&mut self, record: Record<'_>, stride: u64) {
        let line = record.line();
        // Metadata renames the fields of its name.
        let metadata = || match record {
            Record::Entry(entry) => entry.structured_metadata().count() as u64,
            Record::Stored(_, rows, row) => rows.metadata.row(row).count() as u64,
        };
        if stride > 1 && !self.is_sampled(line, metadata(), stride, 1) {
            return;
        }
        let mut paths = JsonPaths::of(line);
        line_fields(line, &mut |field| {
            let parser = self.lists(field.parser);
            let number =
                parser.and_then(|_| self.found(&record.shown(field.name), parser, &mut |name| paths.get(name)));
            number.into_iter().for_each(|number| self.add(number, field.value));
        });
    }

    /// Like [`Fields::add_lines`], for the value of a [container](crate::is_container).
    pub fn add_container(&mut self, container: u32, value: &[u8], stride: u64) {
        if stride > 1 && !self.is_sampled(value, container.into(), stride, stride.div_ceil(SEARCHED_STRIDES)) {
            return;
        }
        let Some(shapes) = self.shapes.take() else { return };
        let line = shapes.line_of(container, value);
        let (outer, mut paths) = (self.container_paths.remove(&container).unwrap_or_default(), JsonPaths::of(&line));
        let mut path = |name: &str| outer.iter().cloned().chain(paths.get(name).into_iter().skip(1)).collect();
        shapes.fields_in(container, &line, |field, parser| {
            let parser = self.lists(parser);
            let number = parser.and_then(|_| self.found(field.name, parser, &mut path));
            number.into_iter().for_each(|number| self.add(number, field.value));
        });
        self.container_paths.insert(container, outer);
        self.shapes = Some(shapes);
    }

    /// Returns true for about one text in `stride`, and for those with a key that is new in its `context`. It searches
    /// one in `searched` for such keys.
    fn is_sampled(&mut self, text: &[u8], context: u64, stride: u64, searched: u64) -> bool {
        self.lines += 1;
        // Programs write their lines in cycles, so every nth would be no sample.
        let random = xxh3_64(&self.lines.to_le_bytes());
        let is_searched = self.has_room() && random.is_multiple_of(searched);
        is_searched && self.has_new_key(text, context) || random.is_multiple_of(stride)
    }

    /// Notes the words that look like keys, each with the one before it, which may be its object. Returns whether one is new.
    fn has_new_key(&mut self, line: &[u8], mut previous: u64) -> bool {
        let before = self.keys.len();
        for at in memchr::memchr2_iter(b'=', b':', line) {
            let text = &line[at.saturating_sub(KEY_BYTES_MAX)..at];
            let text = if line[at] == b':' { text.trim_ascii_end().strip_suffix(b"\"") } else { Some(text) };
            let key = text.and_then(|text| text.rsplit(|byte| matches!(byte, b' ' | b'"' | b'=' | b'?' | b'&')).next());
            if let Some(key) = key.filter(|_| self.keys.len() < KEYS_MAX) {
                let hash = xxh3_64(key);
                self.keys.insert(xxh3_64_with_seed(&hash.to_le_bytes(), previous));
                previous = hash;
            }
        }
        self.keys.len() > before
    }

    /// Sets the metadata keys of the page whose shapes follow.
    pub fn begin_page(&mut self, metadata_keys: &[&str]) {
        self.shapes.iter_mut().for_each(|shapes| shapes.begin_page(metadata_keys));
    }

    /// Returns the fields of a shape, and adds those whose value is the same in all its rows.
    pub fn of_shape(&mut self, labels: &Labels, shape: &dyn LineShape) -> ShapeFields {
        let Some(mut shapes) = self.shapes.take() else { return ShapeFields::default() };
        let found = shapes.with(labels, shape, |named| {
            let mut fields = ShapeFields { is_partial: named.is_partial, ..ShapeFields::default() };
            let line = std::cell::LazyCell::new(|| shape.line(&mut |_, line| line.push(b'0')));
            let mut paths = None;
            for (name, field) in named.fields {
                let mut path = |name: &str| paths.get_or_insert_with(|| JsonPaths::of(&line)).get(name);
                let parser = self.lists(field.parser);
                let Some(number) = parser.and_then(|_| self.found(&name, parser, &mut path)) else { continue };
                add_to(&mut fields, number, field).into_iter().for_each(|value| self.add(number, &value));
            }
            for (number, container) in named.containers {
                let path = || paths.get_or_insert_with(|| JsonPaths::of(&line)).get(&container.name);
                self.container_paths.entry(number).or_insert_with(path);
                fields.slots.push((container.value.slots[0], number));
            }
            fields
        });
        self.shapes = Some(shapes);
        found
    }

    /// Returns whether the lines of a shape may have fields that it does not show.
    pub fn are_hidden_in(&mut self, shape: &dyn LineShape) -> bool {
        self.shapes.as_mut().is_none_or(|shapes| {
            shapes.with(&Labels::empty(), shape, |named| named.is_partial || !named.containers.is_empty())
        })
    }

    /// Returns the field of a metadata key. Queries show a demoted label as a label, and not as a field.
    pub fn of_metadata(&mut self, labels: &Labels, key: &str) -> Option<u32> {
        (labels.get(key) != Some(DEMOTED_VALUE)).then(|| self.number(&shown_metadata(labels, key)))?
    }

    /// Returns the stage to name for a field that `parser` finds, unless such fields are left out.
    fn lists(&self, parser: Option<FieldParser>) -> Option<&'static str> {
        (self.takes_all || parser.is_some()).then(|| parser_name(parser))
    }

    /// Registers a field that `parser` has found, and returns its index. `path` returns its keys in a line of JSON.
    fn found(
        &mut self,
        name: &str,
        parser: Option<&'static str>,
        path: &mut dyn FnMut(&str) -> Vec<String>,
    ) -> Option<u32> {
        let number = self.number(name)?;
        let field = &mut self.fields[number as usize];
        let is_new = parser.is_some_and(|parser| field.parsers.insert(parser));
        // A field that a stage made has no path in any line.
        let is_json = parser == Some(parser_name(Some(FieldParser::Json)));
        if is_json && field.json_path.is_empty() && (is_new || self.paths_missed < PATHS_MISSED_MAX) {
            field.json_path = path(name);
            self.paths_missed += usize::from(field.json_path.is_empty());
        }
        Some(number)
    }
}

fn parser_name(parser: Option<FieldParser>) -> &'static str {
    FieldParser::STAGES[FieldParser::stage_of(parser)]
}
