//! Queries of the fields of JSON and `logfmt`.

use std::collections::{BTreeMap, HashMap};

use skald_logql::label_names::sanitize;

use super::{
    record,
    scope::{Draft, Scope, quoted},
};
use crate::peers::peer::MESSAGE_FIELDS;

/// Limits of the census. A field that reaches the limit of values has too many for a grouping.
const FIELDS_MAX: usize = 2000;
pub(super) const VALUES_MAX: usize = 20_000;
const VALUE_BYTES_MAX: usize = 500;
/// A graph has at most this many series.
const FEW_VALUES_MAX: usize = 30;
/// A field is queried only if it is in one of this many lines, or in more.
pub(super) const LINES_PER_FIELD_MAX: usize = 10;
/// Larger numbers may be rounded.
const NUMBER_MAX: f64 = 1e15;
/// Labels that the servers add, and the names of results in LogsQL.
const TAKEN_NAMES: [&str; 4] = ["service_name", "detected_level", "value", "hits"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    Json,
    Logfmt,
}

#[derive(Default)]
struct Field {
    /// The name in LogsQL.
    key: String,
    lines: usize,
    /// Numbers of lines, by value.
    values: HashMap<String, usize>,
    has_text: bool,
    /// VictoriaLogs may store a fraction as a number, and return it with other digits.
    has_fractions: bool,
    /// True if the languages may read a line's value differently.
    is_ambiguous: bool,
}

/// The fields of a service's lines.
#[derive(Default)]
struct Census<'a> {
    /// By their names in LogQL.
    fields: BTreeMap<String, Field>,
    /// The ends of lines from the first spot on which parsers of `logfmt` may differ.
    unclear: Vec<&'a str>,
}

pub(super) fn queries(service: &Scope<'_>, format: Format) -> Vec<Draft> {
    let census = Census::of(service.lines(), format);
    let usable = census.usable(service.line_count(), format);
    // Of the fields that fit, the one in most lines, and then with most values.
    let best = |fits: fn(&Field) -> bool| {
        let fitting = usable.iter().filter(|(_, field)| fits(field));
        fitting.max_by_key(|(_, field)| (field.lines, field.values.len())).map(|&(label, field)| {
            let is_everywhere = field.lines == service.line_count();
            (Parsing { format, label, key: quoted(&field.key), is_everywhere }, field)
        })
    };
    let mut drafts = Vec::new();
    if let Some((parsing, _)) = best(|field| !field.has_fractions && (2..=FEW_VALUES_MAX).contains(&field.values.len()))
    {
        let (stages, filters) = parsing.present();
        drafts.push(service.count(&parsing.title("count by"), &stages, &filters, Some((parsing.label, &parsing.key))));
    }
    if let Some((parsing, _)) = best(|field| !field.has_fractions && field.is_many() && field.repeats()) {
        let (stages, filters) = parsing.present();
        drafts.push(service.top(&parsing.title("top values of"), &stages, &filters, (parsing.label, &parsing.key)));
    }
    if let Some((parsing, field)) = best(|field| field.has_text && field.is_many())
        && let Some(value) = field.rarest()
    {
        let (stages, filters) = parsing.equal(value);
        drafts.push(service.search(&parsing.title("a rare value of"), &stages, &filters));
    }
    if let Some((parsing, _)) = best(|field| !field.has_text && field.is_many()) {
        let (stages, filters) = parsing.present();
        drafts.push(service.quantile(&parsing.title("p99 of"), &stages, &filters, (parsing.label, &parsing.key)));
    }
    drafts
}

/// Returns a plain search for the most frequent value of a common field, and the equal stages.
pub(super) fn common_value(service: &Scope<'_>, format: Format) -> Option<(String, String)> {
    let census = Census::of(service.lines(), format);
    let is_plain = |value: &String| value.chars().all(char::is_alphanumeric);
    let fits = |field: &Field| (2..=FEW_VALUES_MAX).contains(&field.values.len()) && field.values.keys().all(is_plain);
    let usable = census.usable(service.line_count(), format).into_iter();
    // A search for a level also reads `detected_level`.
    let fitting = usable.filter(|(label, field)| fits(field) && *label != "level");
    let (label, field) = fitting.max_by_key(|(_, field)| (field.lines, field.values.len()))?;
    let (value, _) = field.values.iter().max_by_key(|&(value, lines)| (lines, value))?;
    let parsing = Parsing { format, label, key: quoted(&field.key), is_everywhere: true };
    Some((format!("{label}:={value}"), parsing.equal(value).0))
}

/// The parts of queries that read one field.
struct Parsing<'a> {
    format: Format,
    label: &'a str,
    /// The quoted name in LogsQL.
    key: String,
    is_everywhere: bool,
}

impl Parsing<'_> {
    fn title(&self, start: &str) -> String {
        let parser = if self.format == Format::Json { "json" } else { "logfmt" };
        format!("`{parser}`, {start} `{}`", self.label)
    }

    /// Selects the lines that have the field.
    fn present(&self) -> (String, String) {
        self.filtered(r#"!="""#, "*", if self.is_everywhere { "" } else { &self.key })
    }

    fn equal(&self, value: &str) -> (String, String) {
        let condition = format!("={}", quoted(value));
        self.filtered(&condition, &condition, &quoted(value))
    }

    /// The `phrase` is in all selected lines, and spares LogsQL the unpacking of others.
    fn filtered(&self, logql: &str, logsql: &str, phrase: &str) -> (String, String) {
        let Self { label, key, .. } = self;
        match self.format {
            Format::Json => (format!(r#"| json | __error__="" | {label}{logql}"#), format!("{key}:{logsql}")),
            Format::Logfmt => (
                format!("| logfmt | {label}{logql}"),
                format!("{phrase} | unpack_logfmt fields ({key}) | filter {key}:{logsql}").trim_start().to_owned(),
            ),
        }
    }
}

impl Field {
    fn add(&mut self, value: &str) {
        let digits = value.strip_prefix('-').unwrap_or(value);
        let is_padded = digits.starts_with('0') && digits[1..].starts_with(|c: char| c.is_ascii_digit());
        let is_number = digits.starts_with(|c: char| c.is_ascii_digit())
            && !is_padded
            && digits.parse::<f64>().is_ok_and(|number| number < NUMBER_MAX);
        self.has_text |= !is_number;
        self.has_fractions |= is_number && value.contains('.');
        self.is_ambiguous |= value.len() > VALUE_BYTES_MAX || value.contains(char::REPLACEMENT_CHARACTER);
        self.lines += 1;
        if let Some(lines) = self.values.get_mut(value) {
            *lines += 1;
        } else if self.values.len() < VALUES_MAX && !self.is_ambiguous {
            self.values.insert(value.to_owned(), 1);
        }
    }

    fn is_many(&self) -> bool {
        self.values.len() > FEW_VALUES_MAX
    }

    /// True unless most lines have a value of their own, as they have a timestamp.
    fn repeats(&self) -> bool {
        self.values.len() < VALUES_MAX && self.values.len() * 2 <= self.lines
    }

    /// Returns the middle one of the rarest values that need no escapes.
    fn rarest(&self) -> Option<&str> {
        let is_plain = |value: &str| value.chars().all(|c| c.is_alphanumeric() || "._-:/@ ".contains(c));
        let plain = self.values.iter().filter(|(value, _)| is_plain(value) && value.parse::<f64>().is_err());
        let mut values: Vec<(usize, &str)> = plain.map(|(value, lines)| (*lines, value.as_str())).collect();
        values.sort_unstable();
        let rarest = values.chunk_by(|a, b| a.0 == b.0).next()?;
        Some(rarest[rarest.len() / 2].1)
    }
}

impl<'a> Census<'a> {
    fn of(lines: impl Iterator<Item = &'a str>, format: Format) -> Self {
        let mut census = Self::default();
        for line in lines {
            match format {
                Format::Json => census.add_json(line),
                Format::Logfmt => census.add_logfmt(line),
            }
        }
        census
    }

    fn add_json(&mut self, line: &str) {
        for (key, value) in record::json_fields(line).unwrap_or_default() {
            // LogQL skips arrays.
            let text = (!value.is_array()).then(|| record::text(value));
            self.add(&key, text.as_deref());
        }
    }

    fn add_logfmt(&mut self, line: &'a str) {
        let (pairs, unclear) = logfmt_pairs(line);
        for (index, &(key, value)) in pairs.iter().enumerate() {
            // LogQL takes the first value of a repeated key, and LogsQL may take another.
            let is_repeated = pairs[..index].iter().any(|(earlier, _)| *earlier == key);
            self.add(key, (!is_repeated).then_some(value));
        }
        self.unclear.extend(unclear.contains('=').then_some(unclear));
    }

    /// Notes a value, or `None` for an ambiguous one.
    fn add(&mut self, key: &str, value: Option<&str>) {
        let label = sanitize(key);
        if value == Some("") || (self.fields.len() == FIELDS_MAX && !self.fields.contains_key(&label)) {
            return;
        }
        let field = self.fields.entry(label).or_insert_with(|| Field { key: key.to_owned(), ..Field::default() });
        match value {
            Some(value) if field.key == key => field.add(value),
            _ => field.is_ambiguous = true,
        }
    }

    /// Returns the fields that are common in `lines` lines, and that both languages read alike.
    fn usable(&self, lines: usize, format: Format) -> Vec<(&str, &Field)> {
        let fields = self.fields.iter().map(|(label, field)| (label.as_str(), field));
        let usable = fields.filter(|&(label, field)| {
            let is_renamed = format == Format::Json && MESSAGE_FIELDS.contains(&label);
            let pair = format!("{}=", field.key);
            field.lines * LINES_PER_FIELD_MAX >= lines
                && !field.is_ambiguous
                && !is_renamed
                && is_free_name(label, &field.key)
                && !self.unclear.iter().any(|rest| rest.contains(&pair))
        });
        usable.collect()
    }
}

fn is_free_name(label: &str, key: &str) -> bool {
    // Some keywords are no names of labels.
    let query = format!(r#"max_over_time({{a="b"}} | {label}="" | unwrap {label} [1m]) by ({label})"#);
    key.starts_with(|c: char| c.is_ascii_alphabetic())
        && key.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
        && !label.starts_with("log_")
        && !TAKEN_NAMES.contains(&label)
        && skald_logql::parse(&query).is_ok()
}

/// Returns the pairs that all parsers of `logfmt` read alike, and the rest of the line from the first doubtful word.
fn logfmt_pairs(line: &str) -> (Vec<(&str, &str)>, &str) {
    let is_doubtful = |text: &str| text.contains(|c: char| c.is_control() || "\"'`\\=".contains(c));
    let mut pairs = Vec::new();
    let mut rest = line.trim_start_matches(' ');
    // VictoriaLogs does not keep the text of JSON.
    while !rest.is_empty() && !line.trim_start().starts_with('{') {
        let (word, mut after) = rest.split_once(' ').unwrap_or((rest, ""));
        if let Some((key, mut value)) = word.split_once('=') {
            let mut is_clear = !key.is_empty() && !is_doubtful(key);
            if value.starts_with('"') {
                let Some(parts) = rest[key.len() + 2..].split_once('"') else { break };
                (value, after) = parts;
                is_clear &= !value.contains('\\') && (after.is_empty() || after.starts_with(' '));
            } else {
                is_clear &= !is_doubtful(value);
            }
            if !is_clear {
                break;
            }
            pairs.push((key, value));
        }
        rest = after.trim_start_matches(' ');
    }
    (pairs, rest)
}

#[cfg(test)]
mod tests {
    use super::{super::tests::log, *};

    #[test]
    fn logfmt_is_read_up_to_the_first_doubt() {
        let cases = [
            (r#"May 8 [x] a=1  b="c d=e" f= g"#, "a:1 b:c d=e f:", ""),
            (r#"a=1 b="c\" d=2" e=3"#, "a:1", r#"b="c\" d=2" e=3"#),
            (r#"a=1 b="open c=2"#, "a:1", r#"b="open c=2"#),
            (r#"a="1", b=2"#, "", r#"a="1", b=2"#),
            ("a='1 b=2'", "", "a='1 b=2'"),
            ("a=1\tb=2", "", "a=1\tb=2"),
            ("url=/?q=1 é=ü", "", "url=/?q=1 é=ü"),
            (r#"{"msg": "x a=1 y"}"#, "", r#"{"msg": "x a=1 y"}"#),
        ];
        for (line, expected, expected_rest) in cases {
            let (pairs, rest) = logfmt_pairs(line);
            let pairs: Vec<String> = pairs.iter().map(|(key, value)| format!("{key}:{value}")).collect();
            assert_eq!((pairs.join(" ").as_str(), rest), (expected, expected_rest));
        }
    }

    #[test]
    fn only_fields_with_one_meaning_are_usable() {
        let cases: [(Format, &[&str], &[&str]); 6] = [
            (Format::Json, &[r#"{"a":{"b":1},"msg":"x","@t":1,"value":1,"log_kind":1}"#, "text"], &["a_b"]),
            (Format::Json, &[r#"{"a":1,"b":1}"#, r#"{"a":[1]}"#], &["b"]),
            (Format::Json, &[r#"{"a.b":1,"c":""}"#, r#"{"a_b":1}"#], &[]),
            (Format::Logfmt, &["msg=x a=1 a=2"], &["msg"]),
            (Format::Logfmt, &["a=1 b=2", "a=1 c='x' b=3"], &["a"]),
            (Format::Logfmt, &["a=1", "b=1", "b=1", "b=1", "b=1", "b=1", "b=1", "b=1", "b=1", "b=1", "b=1"], &["b"]),
        ];
        for (format, lines, expected) in cases {
            let census = Census::of(lines.iter().copied(), format);
            let labels: Vec<&str> = census.usable(lines.len(), format).iter().map(|(label, _)| *label).collect();
            assert_eq!(labels, expected, "{lines:?}");
        }
    }

    #[test]
    fn each_query_takes_the_field_that_suits_it() {
        let line = |n: usize| format!(r#"{{"h":{{"code":{}}},"path":"/p{}","id":"i{n}","took":{n}.5}}"#, n % 3, n % 40);
        let logs = [log("a", (0..100).map(line))];
        let drafts = queries(&Scope::all(&logs), Format::Json);
        let expected = [
            r#""h.code":* | stats by (_time:5m, "h.code") count() value"#,
            r#""path":* | top 10 by ("path")"#,
            r#""id":="i54""#,
            r#""took":* | stats by (_time:5m, log_kind) quantile(0.99, "took") value"#,
        ];
        assert_eq!(drafts.iter().map(|draft| draft.logsql.as_str()).collect::<Vec<_>>(), expected);
    }
}
