//! The lines that made an alert fire: the rule's own selectors and stages, narrowed to the labels of one sample.

use std::collections::BTreeMap;

use skald_logql::{
    Expr, LogExpr, MatchOp, Matcher, MetricExpr, field_names, line_fields, nameable, parse,
    syntax::ast::{Binary, BinaryOp, Grouping, LabelFilter, NameOrMatcher, RangeAggregation, RangeOp, Stage},
};
use skald_model::Labels;
use skald_template::{LineResults, LogLine, Sample};

use crate::TEMPLATE_QUERIES_MAX;

/// Maximum number of lines of one alert.
pub const ALERT_LINES_MAX: usize = 20;

/// Longer lines and label values are cut. Chat services limit a whole message to a few kilobytes.
const TEXT_BYTES_MAX: usize = 1024;

/// Limit on each value in the summary of a line.
const VALUE_BYTES_MAX: usize = 300;

/// Fields that only some loggers use for the message, in lower case.
const OTHER_MESSAGE_FIELDS: [&str; 3] = ["event", "body", "fields_message"];

/// Fields that say where a message comes from, in lower case.
const CONTEXT_FIELDS: [&str; 5] = ["method", "path", "uri", "url", "status"];

/// Number of fields in the summary of a line.
const SUMMARY_FIELDS_MAX: usize = 16;

/// A log query for the latest [`ALERT_LINES_MAX`] lines of a sample.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LineQuery {
    /// The labels of the sample.
    pub sample: Labels,
    /// The query in LogQL.
    pub text: String,
    /// Start of the time range in nanoseconds since the epoch, inclusive.
    pub start: i64,
    /// End of the time range, exclusive.
    pub end: i64,
}

/// Returns the queries for the `samples` that `query` gave at `time`. Samples beyond [`TEMPLATE_QUERIES_MAX`] get none.
pub fn line_queries(query: &str, samples: &[Sample], time: i64) -> Vec<LineQuery> {
    let Ok(Expr::Metric(expr)) = parse(query) else { return Vec::new() };
    let queries = samples.iter().flat_map(|sample| {
        let series = Series { labels: sample.labels.iter().collect(), is_complete: true };
        sources(&expr, series).into_iter().map(move |(range, series)| {
            // A range includes its end and excludes its start.
            let end = time.saturating_sub(range.range.offset_ns).saturating_add(1);
            let start = end.saturating_sub(range.range.range_ns);
            LineQuery { sample: sample.labels.clone(), text: log_query(range, &series).to_string(), start, end }
        })
    });
    queries.take(TEMPLATE_QUERIES_MAX).collect()
}

/// Returns a line of a result, within the limit on length.
pub fn log_line<'a>(timestamp: i64, line: &str, labels: impl Iterator<Item = (&'a str, &'a str)>) -> LogLine {
    LogLine {
        timestamp,
        line: cut(line),
        summary: cut(summary(line).as_deref().unwrap_or(line)),
        labels: Labels::from_pairs(labels.map(|(name, value)| (name.to_owned(), cut(value)))),
    }
}

/// Returns the message and the error of a long line of JSON, whose first kilobyte may have neither.
fn summary(line: &str) -> Option<String> {
    const CONTEXT: u8 = 2;
    if line.len() <= TEXT_BYTES_MAX || !line.trim_start().starts_with('{') {
        return None;
    }
    // The message comes first, then the error.
    let mut found: BTreeMap<(u8, String), String> = BTreeMap::new();
    line_fields(line.as_bytes(), &mut |field| {
        let is_in = |names: &[&str]| names.iter().any(|name| name.eq_ignore_ascii_case(field.name));
        let is_counter = || field.value.iter().all(u8::is_ascii_digit) && !field.name.to_lowercase().ends_with("code");
        let rank = match field.value {
            b"" | b"false" | b"0" => return,
            _ if field_names::is_of_message(field.name) || is_in(&OTHER_MESSAGE_FIELDS) => 0,
            _ if field_names::is_of_error(field.name) && !is_counter() => 1,
            _ if is_in(&CONTEXT_FIELDS) => CONTEXT,
            _ => return,
        };
        let value = String::from_utf8_lossy(&field.value[..field.value.len().min(VALUE_BYTES_MAX)]);
        found.entry((rank, field.name.to_owned())).or_insert(Vec::from_iter(value.split_whitespace()).join(" "));
        if found.len() > SUMMARY_FIELDS_MAX {
            found.pop_last();
        }
    });
    found.keys().next().filter(|(rank, _)| *rank < CONTEXT)?;
    Some(Vec::from_iter(found.iter().map(|((_, name), value)| format!("{name}={value:?}"))).join(" "))
}

/// Merges the results of [`line_queries`] by sample.
pub fn latest_lines(results: impl IntoIterator<Item = (Labels, Vec<LogLine>)>) -> LineResults {
    let mut merged = LineResults::new();
    for (sample, more) in results {
        let lines = merged.entry(sample).or_default();
        lines.extend(more);
        lines.sort_by(|a, b| b.timestamp.cmp(&a.timestamp).then_with(|| a.line.cmp(&b.line)));
        lines.dedup();
        lines.truncate(ALERT_LINES_MAX);
    }
    merged
}

fn cut(text: &str) -> String {
    if text.len() <= TEXT_BYTES_MAX {
        return text.to_owned();
    }
    format!("{}…", &text[..text.floor_char_boundary(TEXT_BYTES_MAX)])
}

/// What is known about the series that went into a sample.
#[derive(Clone)]
struct Series<'a> {
    labels: BTreeMap<&'a str, &'a str>,
    /// Whether the series has no other labels.
    is_complete: bool,
}

impl<'a> Series<'a> {
    /// The inputs of an aggregation. If its result lacks a label of `by`, they lack it too.
    fn before(mut self, grouping: Option<&'a Grouping>) -> Self {
        if let Some(grouping) = grouping.filter(|grouping| self.is_complete && !grouping.without) {
            for name in &grouping.labels {
                self.labels.entry(name).or_default();
            }
        }
        Self { is_complete: false, ..self }
    }

    /// The input of an operation that may set the labels `names`.
    fn without(mut self, names: &[String]) -> Self {
        self.labels.retain(|label, _| !names.iter().any(|name| name == label));
        Self { is_complete: false, ..self }
    }
}

/// The range aggregations whose lines give `series` its value.
fn sources<'a>(expr: &'a MetricExpr, series: Series<'a>) -> Vec<(&'a RangeAggregation, Series<'a>)> {
    match expr {
        MetricExpr::Range(range) if range.op == RangeOp::AbsentOverTime => Vec::new(),
        MetricExpr::Range(range) => vec![(&**range, series.before(range.grouping.as_ref()))],
        MetricExpr::Vector(top) if top.k.is_some() => sources(&top.inner, series),
        MetricExpr::Vector(vector) => sources(&vector.inner, series.before(vector.grouping.as_ref())),
        MetricExpr::LabelReplace(replace) => {
            sources(&replace.inner, series.without(std::slice::from_ref(&replace.dst)))
        }
        MetricExpr::Binary(binary) => operands(binary, series),
        MetricExpr::Literal(_) | MetricExpr::VectorLiteral(_) => Vec::new(),
    }
}

/// The right side is usually a total, a threshold or a condition, whose lines would hide those of the left.
fn operands<'a>(binary: &'a Binary, mut series: Series<'a>) -> Vec<(&'a RangeAggregation, Series<'a>)> {
    let group = binary.matching.as_ref().and_then(|matching| matching.group.as_ref());
    if let Some(group) = group {
        return sources(if group.left { &binary.left } else { &binary.right }, series.without(&group.include));
    }
    series.is_complete &= binary.matching.is_none();
    let mut found = sources(&binary.left, series.clone());
    if found.is_empty() || matches!(binary.op, BinaryOp::Or | BinaryOp::Add) {
        found.extend(sources(&binary.right, series));
    }
    found
}

fn log_query(range: &RangeAggregation, series: &Series<'_>) -> LogExpr {
    let mut query = range.range.selector.clone();
    let mut tests: Vec<_> = series.labels.iter().map(|(name, value)| (*name, MatchOp::Eq, *value)).collect();
    if let Some(unwrap) = &range.range.unwrap {
        query.stages.extend(unwrap.filters.iter().cloned().map(Stage::LabelFilter));
        tests.push((&unwrap.label, MatchOp::Ne, ""));
    }
    query.stages.extend(tests.into_iter().flat_map(|(name, op, value)| stages_of_test(name, op, value)));
    query
}

/// The stages that test a label, which may be named like a keyword.
fn stages_of_test(name: &str, op: MatchOp, value: &str) -> Vec<Stage> {
    let (label, copy) = nameable(name);
    // Only regular expressions can be invalid.
    let filter = Matcher::new(&label, op, value).ok().map(LabelFilter::Matcher).map(Stage::LabelFilter);
    let removal = copy.is_some().then(|| Stage::Drop(vec![NameOrMatcher::Name(label)]));
    [copy, filter, removal].into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: i64 = 60_000_000_000;

    fn sample(pod: &str) -> Sample {
        Sample { labels: Labels::from_pairs([("pod", pod)]), value: 1.0 }
    }

    #[test]
    fn queries_follow_the_rule_and_the_sample() {
        // `A` and `B` stand for selectors, and `P` for the filter on the sample's label.
        let cases: &[(&str, &[&str])] = &[
            ("sum by (pod) (rate(A |= `x` [1m])) > 1", &["A |= `x` P"]),
            ("1 < topk(3, sum by (pod, zone) (rate(A | json [1m])))", &["A | json P | zone=``"]),
            ("sum by (pod) (max by (pod, zone) (rate(A[1m])))", &["A P"]),
            ("rate(A[1m]) / rate(B[1m]) > 0.1 and rate(B[1m]) > 5", &["A P"]),
            ("rate(A[1m]) or rate(B[1m])", &["A P", "B P"]),
            ("rate(A[1m]) * on (x) group_right (pod) rate(B[1m])", &["B"]),
            ("label_replace(rate(A[1m]), `pod`, `$1`, `x`, `(.*)`)", &["A"]),
            ("max_over_time(A | json | unwrap t | __error__=`` [1m]) by (pod)", &["A | json | __error__=`` P | t!=``"]),
            ("rate(A | drop x | last 1 != `y` [1m])", &["A | drop x |= `` != `y` P"]),
            ("absent_over_time(A[1m]) or vector(1)", &[]),
        ];
        let expand =
            |text: &str| text.replace('A', "{app=`a`}").replace('B', "{app=`b`}").replace('P', r#"| pod=`"} \`"#);
        for (rule, expect) in cases {
            let queries = line_queries(&expand(rule), &[sample(r#""} \"#)], 0);
            let got: Vec<_> = queries.iter().map(|query| parse(&query.text).unwrap()).collect();
            let expect: Vec<_> = expect.iter().map(|text| parse(&expand(text)).unwrap()).collect();
            assert_eq!(got, expect, "{rule}");
        }
    }

    #[test]
    fn a_label_of_the_sample_may_be_a_keyword() {
        let sample = Sample { labels: Labels::from_pairs([("offset", "7")]), value: 1.0 };
        let queries = line_queries("rate({a=`b`} | json [1m])", &[sample], 0);
        let expect = "{a=`b`} | json | label_format offset_=`{{.offset}}` | offset_=`7` | drop offset_";
        assert_eq!(parse(&queries[0].text).unwrap(), parse(expect).unwrap());
    }

    #[test]
    fn the_summary_of_wide_json_has_its_message_and_its_error() {
        let counters: String = (0..100).map(|n| format!(r#""db_count_{n}":7,"#)).collect();
        let wide = format!(
            r#"{{"msg":"failed",{counters}"exception":{{"class":"Timeout","trace":["a\nb","c"]}},"errors":0}}"#
        );
        let expect = r#"msg="failed" exception_class="Timeout" exception_trace="a b""#;
        for (line, expect) in [(&*wide, expect), (r#"{"msg":"short","a":1}"#, r#"{"msg":"short","a":1}"#)] {
            assert_eq!(log_line(0, line, std::iter::empty()).summary, expect);
        }
    }

    #[test]
    fn times_and_bounds() {
        let queries = line_queries("rate({a=`b`}[5m] offset 1m)", &vec![sample("p"); 1000], 10 * MINUTE);
        assert_eq!((queries.len(), queries[0].start, queries[0].end), (100, 4 * MINUTE + 1, 9 * MINUTE + 1));

        let lines: Vec<_> = (0..30).map(|time| log_line(time, &"€".repeat(1000), std::iter::empty())).collect();
        let merged = latest_lines(vec![(Labels::empty(), lines); 2]);
        let merged = &merged[&Labels::empty()];
        assert!(merged.iter().map(|line| line.timestamp).eq((10..30).rev()));
        assert_eq!(merged[0].line, "€".repeat(341) + "…");
    }

    #[test]
    fn only_a_line_that_would_be_cut_is_summarised() {
        let padded = |rest: &str| format!(r#"{{"pad":"{}",{rest}}}"#, "x".repeat(TEXT_BYTES_MAX));
        let wide = padded(r#""status":502,"errors":3,"error":"reset\n by peer","msg":"failed""#);
        assert_eq!(summary(&wide).unwrap(), r#"msg="failed" error="reset by peer" status="502""#);
        assert_eq!(summary(&padded(r#""status":502"#)), None);
        assert_eq!(summary(r#"{"msg":"short"}"#), None);
    }
}
