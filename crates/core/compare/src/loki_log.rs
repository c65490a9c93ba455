//! The queries in Loki's own log.
//!
//! Loki logs a query when it begins (`executing query`) and when it ends (the line of `metrics.go`), in logfmt or JSON.
//! Collectors put text in front of such a line, or wrap it in JSON.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashMap},
    ops::Range,
};

use serde_json::Value;
use skald_go_compat::{duration::parse_go, literal::unquote};

use crate::query::{LIMIT_DEFAULT, POINTS_DEFAULT, Query, round_step_ns};

/// Limit on the distinct queries that are kept.
const QUERIES_MAX: usize = 100_000;

/// Fields that hold the line in the JSON of Docker, `logcli`, the journal and shippers.
const WRAPPERS: [&str; 4] = ["log", "line", "MESSAGE", "message"];

type Fields = BTreeMap<String, String>;

/// Collects the distinct queries of a log.
pub struct LokiLog {
    /// The range of queries whose own is unknown or unwanted.
    range: Range<i64>,
    keeps_times: bool,
    found: HashMap<Key, Found>,
    has_frontend: bool,
    lines_read: usize,
    /// Lines about a query that lack its text, or that came after the limit on distinct queries.
    pub lines_left_out: usize,
}

#[derive(PartialEq, Eq, Hash)]
struct Key {
    tenant: Option<String>,
    is_instant: bool,
    is_of_querier: bool,
    /// The query in its canonical spelling, since Loki logs some in two.
    text: String,
}

struct Found {
    /// The query as it was last seen.
    query: Query,
    lines: usize,
    first_seen: usize,
}

impl LokiLog {
    /// If `keeps_times`, `range` applies only to queries whose times are not logged.
    pub fn new(range: Range<i64>, keeps_times: bool) -> Self {
        Self { range, keeps_times, found: HashMap::new(), has_frontend: false, lines_read: 0, lines_left_out: 0 }
    }

    /// Reads the line `number` of `file`. Returns whether it has a log query or a metric query.
    pub fn add(&mut self, line: &str, file: &str, number: usize) -> bool {
        if !line.contains("range_type") && !line.contains("executing query") {
            return false;
        }
        let fields = fields(line);
        let text = |name: &str| fields.get(name).map_or("", String::as_str);
        let kind = if text("msg") == "executing query" { text("type") } else { text("range_type") };
        // Requests such as `detected_labels` have a range too.
        if !matches!(kind, "range" | "instant") || !text("api").is_empty() {
            return false;
        }
        if text("query").trim().is_empty() {
            self.lines_left_out += 1;
            return false;
        }
        let query = self.query(&fields, kind == "instant", format!("{file}:{number}"));
        let is_of_frontend = text("component") == "frontend" || text("caller").starts_with("roundtrip.go");
        self.has_frontend |= is_of_frontend;
        let is_of_querier = text("component") == "querier";
        let canonical = skald_logql::parse(&query.text).map_or_else(|_| query.text.clone(), |expr| expr.to_string());
        self.keep(
            Key { tenant: query.tenant.clone(), is_instant: query.is_instant, is_of_querier, text: canonical },
            query,
        );
        true
    }

    fn keep(&mut self, key: Key, query: Query) {
        self.lines_read += 1;
        if let Some(found) = self.found.get_mut(&key) {
            found.query = query;
            found.lines += 1;
        } else if self.found.len() < QUERIES_MAX {
            self.found.insert(key, Found { query, lines: 1, first_seen: self.lines_read });
        } else {
            self.lines_left_out += 1;
        }
    }

    fn query(&self, fields: &Fields, is_instant: bool, origin: String) -> Query {
        let logged_range = if self.keeps_times { logged_range(fields, is_instant) } else { None };
        // The frontend logs the step as a number of milliseconds.
        let step = fields.get("step").and_then(|text| match text.parse::<i64>() {
            Ok(millis) => millis.checked_mul(1_000_000),
            Err(_) => parse_go(text),
        });
        let step_ns = match (&logged_range, step.filter(|step_ns| *step_ns > 0)) {
            (Some(_), Some(step_ns)) => step_ns,
            // The logged step may be too fine for another range.
            (range, step) => {
                round_step_ns(range.as_ref().unwrap_or(&self.range), POINTS_DEFAULT).max(step.unwrap_or(0))
            }
        };
        let limit = fields.get("limit").and_then(|text| text.parse().ok()).filter(|limit| *limit > 0);
        Query {
            text: fields.get("query").cloned().unwrap_or_default(),
            origin,
            tenant: fields.get("org_id").filter(|tenant| !tenant.is_empty()).cloned(),
            is_instant,
            range: logged_range.unwrap_or_else(|| self.range.clone()),
            step_ns,
            limit: limit.unwrap_or(LIMIT_DEFAULT),
            is_forward: false,
        }
    }

    /// The queries, most frequent first. Queriers log the pieces of a query, so theirs count only without a frontend.
    pub fn finish(self) -> Vec<Query> {
        let whole = self.found.into_iter().filter(|(key, _)| !(key.is_of_querier && self.has_frontend));
        let mut found: Vec<Found> = whole.map(|(_, found)| found).collect();
        found.sort_by_key(|found| (Reverse(found.lines), found.first_seen));
        found.into_iter().map(|found| found.query).collect()
    }
}

fn logged_range(fields: &Fields, is_instant: bool) -> Option<Range<i64>> {
    let time = |name: &str| i64::try_from(fields.get(name)?.parse::<jiff::Timestamp>().ok()?.as_nanosecond()).ok();
    let duration = |name: &str| parse_go(fields.get(name)?);
    let end = time("end").or_else(|| time("ts")?.checked_sub(duration("end_delta").unwrap_or(0)))?;
    let length_ns = if is_instant { 0 } else { duration("length").filter(|length_ns| *length_ns >= 0)? };
    Some(end.checked_sub(length_ns)?..end)
}

/// The fields of a line in logfmt or JSON, which may be wrapped.
fn fields(line: &str) -> Fields {
    let json = line.find("{\"").and_then(|start| serde_json::from_str::<BTreeMap<String, Value>>(&line[start..]).ok());
    let Some(object) = json else { return logfmt(line) };
    let wrapped = WRAPPERS.iter().find_map(|name| object.get(*name)?.as_str());
    if let Some(inner) = wrapped
        && !object.contains_key("query")
    {
        return fields(inner);
    }
    let text = |value: Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    object.into_iter().map(|(name, value)| (name, text(value))).collect()
}

/// Skips words without `=`, and stops at a value that is cut off.
fn logfmt(line: &str) -> Fields {
    let mut fields = Fields::new();
    let mut rest = line;
    while let Some((before, after)) = rest.split_once('=') {
        let name = before.rsplit(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default();
        let value;
        (value, rest) = match after.strip_prefix('"') {
            Some(quoted) => {
                let Some(end) = closing_quote(quoted) else { break };
                (unquote(&quoted[..end]).unwrap_or_default(), &quoted[end + 1..])
            }
            None => {
                let (word, rest) = after.split_once(char::is_whitespace).unwrap_or((after, ""));
                (word.to_owned(), rest)
            }
        };
        fields.insert(name.to_owned(), value);
    }
    fields
}

fn closing_quote(text: &str) -> Option<usize> {
    let mut is_escaped = false;
    text.bytes().position(|byte| {
        let is_end = byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        is_end
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const SECOND: i64 = 1_000_000_000;
    const TEXT: &str = "{app=\"é\"}\n |= \"a=\\\\\"";
    const LINE: &str = r#"level=info ts=1970-01-01T01:00:10Z caller=metrics.go:1 component=frontend org_id=shop query="{app=\"é\"}\n |= \"a=\\\\\"" query_type=filter range_type=range length=10m0s start_delta=10m10s end_delta=10s step=2s status=200 limit=50"#;

    fn read(lines: &[&str], keeps_times: bool) -> Vec<Query> {
        let mut log = LokiLog::new(0..36_000 * SECOND, keeps_times);
        for (index, line) in lines.iter().enumerate() {
            log.add(line, "f", index + 1);
        }
        log.finish()
    }

    #[test]
    fn a_line_is_read_in_every_wrapping() {
        let as_json = json!({"ts": "1970-01-01T01:00:10Z", "org_id": "shop", "query": TEXT, "range_type": "range",
            "length": "10m0s", "end_delta": "10s", "step": "2s", "limit": 50});
        let expect = Query {
            text: TEXT.to_owned(),
            origin: "f:1".to_owned(),
            tenant: Some("shop".to_owned()),
            is_instant: false,
            range: 3000 * SECOND..3600 * SECOND,
            step_ns: 2 * SECOND,
            limit: 50,
            is_forward: false,
        };
        for line in [
            LINE.to_owned(),
            format!("{LINE}\r\n"),
            format!("[pod/loki-0/loki] 2026-01-01T00:00:00Z stderr F {LINE}"),
            format!("\x1b[36mloki-1  | \x1b[0m{LINE}"),
            format!("Jan 01 00:00:00 host loki[7]: {LINE}"),
            json!({"log": format!("{LINE}\n"), "stream": "stderr"}).to_string(),
            json!({"labels": {"app": "loki"}, "line": LINE}).to_string(),
            as_json.to_string(),
            format!("loki-1  | {as_json}\r\n"),
            json!({"MESSAGE": as_json.to_string()}).to_string(),
        ] {
            assert_eq!(read(&[&line], true), std::slice::from_ref(&expect), "{line}");
        }
        assert_eq!(read(&[LINE], false), [Query { range: 0..36_000 * SECOND, step_ns: 60 * SECOND, ..expect }]);
    }

    #[test]
    fn each_whole_query_counts_once() {
        let piece = r#"component=querier query="sum(rate({a=\"piece\"}[1m]))" range_type=range"#;
        let lines = [
            r#"component=ruler ts=1970-01-01T00:01:00Z query="vector(1)" range_type=instant length=0s"#,
            r#"caller=roundtrip.go:1 msg="executing query" type=range query="rate( {a=`b`} [1m])" end=1970-01-01T00:02:00Z length=1m step=3000"#,
            r#"caller=roundtrip.go:1 msg="executing query" type=range query="rate({a=\"b\"}[1m])" end=1970-01-01T00:03:00Z length=1m step=3000"#,
            piece,
            r#"caller=roundtrip.go:1 msg="executing query" type=labels query="{a=\"b\"}""#,
            r#"component=frontend range_type=range query="{a=\"cut"#,
            "msg=other",
            "component=frontend api=detected_labels range_type=range query=",
        ];
        let short =
            |query: &Query| (query.origin.clone(), query.range.end / SECOND, query.is_instant, query.step_ns / SECOND);
        let got: Vec<_> = read(&lines, true).iter().map(short).collect();
        assert_eq!(got, [("f:3".to_owned(), 180, false, 3), ("f:1".to_owned(), 60, true, 1)]);
        assert_eq!(read(&[piece], true).len(), 1);
    }
}
