//! The fields of whole lines.

use skald_job::Reservation;
use skald_logql::{
    LogEntries, LogEntry, LogEvaluator, LogParams,
    label_names::{self, ERROR_NAME},
};
use skald_model::{Direction, Labels, Rows, RowsBuilder, Timestamp};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::{CACHED_MAX, FIELDS_MAX, Fields, json_paths::JsonPaths};

/// Parsers that are tried on a line, in this order.
pub const PARSERS: [&str; 2] = ["json", "logfmt"];

/// Maximum number of tracked keys. Not all of them become fields.
const KEYS_MAX: usize = 2 * FIELDS_MAX;

/// A line, with the names that a parser finds taken.
pub(super) struct Input<'a> {
    pub(super) labels: &'a Labels,
    /// The names of its structured metadata.
    pub(super) metadata: Vec<&'a str>,
    pub(super) line: &'a [u8],
}

impl Fields {
    /// Adds the fields of entries. Parses about one line in `stride`, and every line with a new key or set of keys.
    ///
    /// # Errors
    /// When a parser fails to evaluate.
    pub fn add_entries(&mut self, entries: &LogEntries, stride: u64) -> Result<(), String> {
        let is_parsed: Vec<bool> = entries.iter().map(|entry| self.is_parsed(entry, stride)).collect();
        let lines = entries.iter().zip(&is_parsed).filter(|(_, is_parsed)| **is_parsed);
        let lines = lines.map(|(entry, _)| {
            let metadata = entry.structured_metadata().map(|(name, _)| name).collect();
            Input { labels: entry.stream(), metadata, line: entry.line() }
        });
        let lines: Vec<Input<'_>> = lines.collect();
        let mut parsed = parse(&lines)?.into_iter();
        for (entry, is_parsed) in entries.iter().zip(is_parsed) {
            let (parser, labels) = if is_parsed { parsed.next().flatten().unzip() } else { (None, None) };
            let of_query = entry.parsed().filter(|(name, _)| !label_names::is_reserved(name));
            let of_line = of_query.chain(labels.iter().flat_map(Labels::iter)).map(|pair| (pair, parser));
            let mut paths = JsonPaths::of(entry.line());
            for ((name, value), parser) in entry.structured_metadata().map(|pair| (pair, None)).chain(of_line) {
                if let Some(field) = self.found(name, parser, &mut paths) {
                    self.add(field, value);
                }
            }
        }
        Ok(())
    }

    /// Returns whether parsing `entry` can tell anything. It also names the parser of the labels that stages have made.
    pub fn may_have_fields(entry: LogEntry<'_>) -> bool {
        memchr::memchr2(b'=', b'{', entry.line()).is_some() || entry.parsed().next().is_some()
    }

    /// Registers a field that `parser` found in the line of `paths`, and returns its index.
    pub(super) fn found(&mut self, name: &str, parser: Option<&'static str>, paths: &mut JsonPaths<'_>) -> Option<u32> {
        let number = self.number(name)?;
        let field = &mut self.fields[number as usize];
        let is_new = parser.is_some_and(|parser| field.parsers.insert(parser));
        // A field that a stage made has no path in any line.
        if parser == Some(PARSERS[0]) && field.json_path.is_empty() && (is_new || self.paths_missed < CACHED_MAX) {
            field.json_path = paths.get(name);
            self.paths_missed += usize::from(field.json_path.is_empty());
        }
        Some(number)
    }

    fn is_parsed(&mut self, entry: LogEntry<'_>, stride: u64) -> bool {
        if !Self::may_have_fields(entry) {
            return false;
        }
        stride <= 1
            || self.add_keys(entry.line())
            || self.key_sets.len() < CACHED_MAX && self.key_sets.insert(keys(entry))
            || xxh3_64_with_seed(entry.line(), entry.timestamp().0 as u64).is_multiple_of(stride)
    }

    /// Notes the keys that `logfmt` may find in a line that is not JSON. Returns whether one is new. The sets of [`keys`]
    /// do not tell `/a?id=` from `/b?id=`, which are different fields.
    fn add_keys(&mut self, line: &[u8]) -> bool {
        let mut has_new = false;
        if line.first() == Some(&b'{') {
            return has_new;
        }
        for end in memchr::memchr_iter(b'=', line) {
            let before = line[..end].iter().rposition(|&byte| matches!(byte, b' ' | b'='));
            if self.keys.len() < KEYS_MAX && before.is_none_or(|at| line[at] == b' ') {
                has_new |= self.keys.insert(xxh3_64(&line[before.map_or(0, |at| at + 1)..end]));
            }
        }
        has_new
    }
}

/// A hash of the words of a line that look like keys, and of the names of its metadata, which may rename them.
fn keys(entry: LogEntry<'_>) -> u64 {
    let line = entry.line();
    let befores = memchr::memchr2_iter(b'=', b':', line).filter_map(|at| match line[at] {
        b':' => line[..at].trim_ascii_end().strip_suffix(b"\""),
        _ => Some(&line[..at]),
    });
    let keys =
        befores.filter_map(|before| before.rsplit(|byte| matches!(byte, b' ' | b'"' | b'=' | b'?' | b'&')).next());
    let names = entry.structured_metadata().map(|(name, _)| name.as_bytes());
    keys.chain(names).fold(0, |hash, key| xxh3_64_with_seed(key, hash))
}

/// Returns, for each line, the first parser that accepts it and the extracted labels.
pub(super) fn parse(lines: &[Input<'_>]) -> Result<Vec<Option<(&'static str, Labels)>>, String> {
    let mut out = vec![None; lines.len()];
    let mut bytes = 0;
    let mut reservation = Reservation::default();
    for parser in PARSERS {
        // Each line gets its index as timestamp, to map the results back.
        let mut rows = RowsBuilder::new();
        for (i, Input { labels, metadata, line }) in lines.iter().enumerate().filter(|(i, _)| out[*i].is_none()) {
            let metadata = metadata.iter().map(|name| (*name, &b"any"[..]));
            rows.push(labels, Timestamp(i as i64), i as u64, line, metadata);
        }
        if rows.is_empty() {
            break;
        }
        for entry in evaluate(&format!("| {parser}"), &rows.finish())?.iter() {
            if entry.parsed().all(|(name, _)| name != ERROR_NAME) {
                let labels_bytes: usize = entry.parsed().map(|(name, value)| name.len() + value.len()).sum();
                skald_job::spend(labels_bytes);
                bytes += labels_bytes;
                // The entries and the builder hold copies.
                reservation.grow_to(2 * bytes + labels_bytes);
                out[entry.timestamp().0 as usize] = Some((parser, Labels::from_all_pairs(entry.parsed())));
            }
        }
    }
    Ok(out)
}

/// Runs the pipeline `stages` on `rows`, as if a selector had matched them.
pub(super) fn evaluate(stages: &str, rows: &Rows) -> Result<LogEntries, String> {
    let expr =
        skald_logql::parse_log_selector(&format!("{{app=\"any\"}} {stages}")).map_err(|error| error.to_string())?;
    let params = LogParams {
        start: Timestamp(0),
        end: Timestamp::MAX,
        direction: Direction::Forward,
        limit: rows.len(),
        interval_ns: 0,
    };
    let mut evaluator = LogEvaluator::new(&expr, params).map_err(|error| error.to_string())?;
    evaluator.push(rows).map_err(|error| error.to_string())?;
    Ok(evaluator.finish())
}
