//! Templates of alert labels and annotations, rendered over one sample with Prometheus' functions.
//!
//! A template may contain queries (`{{ query "…" | first | value }}`), which this crate cannot run. Rendering stops at
//! the first query missing from [`QueryResults`](crate::QueryResults) and returns it. The caller runs the query and renders
//! again. The function `lines` works in the same way.

use std::{borrow::Cow, cell::RefCell, collections::BTreeMap, rc::Rc};

use crate::{
    ast::Tree,
    exec::Execution,
    functions::Library,
    host::{Environment, Host, Missing, Sample, text_map},
    lex, parse,
    row::{LabelId, Row},
    value::Value,
};

/// Name of the template in error messages.
const FILE: &str = "alert";

/// Prelude that defines Prometheus' four variables in every template.
const VARIABLES: &str = "{{$labels := .Labels}}{{$externalLabels := .ExternalLabels}}\
                         {{$externalURL := .ExternalURL}}{{$value := .Value}}";

/// Error from rendering an alert template.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RenderError {
    /// Something is needed first.
    Missing(Missing),
    /// Execution failed, with Go's error message.
    Failed(String),
}

/// A parsed alert template.
#[derive(Debug)]
pub struct AlertTemplate(Form);

#[derive(Debug)]
enum Form {
    /// Text without actions.
    Plain(String),
    Tree(Tree),
}

impl AlertTemplate {
    /// Parses `text`.
    ///
    /// # Errors
    /// Go's message for the syntax error.
    pub fn parse(text: &str) -> Result<Self, String> {
        if !text.contains("{{") {
            return Ok(Self(Form::Plain(text.to_owned())));
        }
        // Alerts have no row, so label ids are never looked up.
        let tree = parse::parse(FILE, &format!("{VARIABLES}{text}"), Library::Alerts, &mut |_| LabelId(0))?;
        Ok(Self(Form::Tree(tree)))
    }

    /// Returns whether the template `text` calls `function` anywhere.
    pub fn calls(text: &str, function: &str) -> bool {
        lex::tokens(text).iter().any(|token| token.kind == lex::Kind::Identifier && token.text == function)
    }

    /// Renders the template for a sample.
    ///
    /// # Errors
    /// A query result is missing, or execution failed.
    pub fn render(&self, sample: &Sample, environment: &Environment<'_>) -> Result<String, RenderError> {
        let tree = match &self.0 {
            Form::Plain(text) => return Ok(text.clone()),
            Form::Tree(tree) => tree,
        };
        let host = Host { environment, sample, unanswered: RefCell::default() };
        let mut out = Vec::new();
        match Execution::new(tree, FILE, &NoRow { now: environment.now }, &mut out)
            .run_alert(dot(sample, environment), &host)
        {
            Ok(()) => Ok(String::from_utf8_lossy_owned(out)),
            Err(message) => Err(match host.unanswered.take() {
                Some(missing) => RenderError::Missing(missing),
                None => RenderError::Failed(message),
            }),
        }
    }
}

/// The empty row that alerts run over. All their data is in the dot.
struct NoRow {
    now: i64,
}

impl Row for NoRow {
    fn label(&self, _: LabelId) -> Cow<'_, str> {
        Cow::Borrowed("")
    }

    fn label_named(&self, _: &str) -> String {
        String::new()
    }

    fn all_labels(&self) -> BTreeMap<String, String> {
        BTreeMap::new()
    }

    fn line(&self) -> &[u8] {
        b""
    }

    fn timestamp(&self) -> i64 {
        self.now
    }

    fn now(&self) -> i64 {
        self.now
    }
}

/// Builds the initial value of the dot.
fn dot<'r>(sample: &Sample, environment: &Environment<'_>) -> Value<'r> {
    let fields = [
        ("Labels", text_map(&sample.labels)),
        ("ExternalLabels", Value::TextMap(Rc::new(environment.external_labels.clone()))),
        ("ExternalURL", Value::text(environment.external_url.to_owned())),
        ("Value", Value::Float(sample.value)),
    ];
    Value::Map(Rc::new(fields.map(|(name, value)| (name.to_owned(), value)).into()))
}

#[cfg(test)]
mod tests {
    use skald_model::Labels;

    use super::*;
    use crate::host::QueryResults;

    fn render(text: &str, query_results: &QueryResults) -> Result<String, RenderError> {
        let external_labels = BTreeMap::from([("cluster".to_owned(), "eu".to_owned())]);
        let environment = Environment {
            external_labels: &external_labels,
            external_url: "http://grafana:3000/graf",
            now: 1_435_065_584_128_000_000,
            query_results,
            lines: None,
        };
        let sample = Sample { labels: Labels::from_pairs([("instance", "db-1.eu:9100")]), value: 1_234.5 };
        AlertTemplate::parse(text).map_err(RenderError::Failed)?.render(&sample, &environment)
    }

    #[test]
    fn texts() {
        let samples = ["b", "a"].map(|app| Sample { labels: Labels::from_pairs([("app", app)]), value: 11.0 });
        let query_results = QueryResults::from([
            ("q".to_owned(), Ok(samples.to_vec())),
            ("none".to_owned(), Ok(Vec::new())),
            ("bad".to_owned(), Err("parse error".to_owned())),
        ]);
        for (text, expect) in [
            ("plain", "plain"),
            ("{{ $labels.instance }} {{ .Value }} {{ $value | humanize }}", "db-1.eu:9100 1234.5 1.234k"),
            ("[{{ $labels.absent }}]", "[]"),
            ("{{ $externalLabels.cluster }} {{ externalURL }} {{ pathPrefix }}", "eu http://grafana:3000/graf /graf"),
            ("{{ printf \"%.1f\" $value }}", "1234.5"),
            ("{{ range query \"q\" }}{{ .Labels.app }}={{ .Value }},{{ end }}", "b=11,a=11,"),
            ("{{ with query \"q\" }}{{ . | first | value }} {{ . | first | label \"app\" }}{{ end }}", "11 b"),
            ("{{ range query \"q\" | sortByLabel \"app\" }}{{ .Labels.app }}{{ end }}", "ab"),
            ("{{ stripPort $labels.instance }} {{ stripDomain $labels.instance }}", "db-1.eu db-1:9100"),
            (
                "{{ stripDomain \"10.1.2.3:80\" }} {{ stripPort \"[::1]:80\" }} {{ stripPort \"x\" }}",
                "10.1.2.3:80 ::1 x",
            ),
            ("{{ reReplaceAll \"d(b)\" \"$1-\" $labels.instance }}", "b--1.eu:9100"),
            ("{{ if match \"^db\" $labels.instance }}yes{{ end }}", "yes"),
            ("{{ \"aB c\" | toUpper }} {{ \"aB\" | toLower }} {{ title \"a b\" }}", "AB C ab A B"),
            (
                "{{ humanize 0.0 }} {{ humanize 0.0000345 }} {{ humanize 1500000 }} {{ humanize \"1e30\" }}",
                "0 34.5u 1.5M 1e+06Y",
            ),
            ("{{ humanize1024 1536 }} {{ humanize1024 0.5 }} {{ humanize1024 1048576 }}", "1.5ki 0.5 1Mi"),
            (
                "{{ humanizeDuration 0 }} {{ humanizeDuration 59.5 }} {{ humanizeDuration 90 }} {{ humanizeDuration 93784 }} \
                 {{ humanizeDuration -3600 }} {{ humanizeDuration 0.0015 }}",
                "0s 59.5s 1m 30s 1d 2h 3m 4s -1h 0m 0s 1.5ms",
            ),
            ("{{ humanizePercentage 0.1234567 }}", "12.35%"),
            ("{{ humanizeTimestamp 1435065584.128 }}", "2015-06-23 13:19:44.128 +0000 UTC"),
            ("{{ (toTime 1435065584).Year }}", "2015"),
            ("{{ parseDuration \"1h30m\" }}", "5400"),
            ("{{ graphLink \"a b\" }} {{ tableLink \"a\" }}", "/graph?g0.expr=a+b&g0.tab=0 /graph?g0.expr=a&g0.tab=1"),
            ("{{ with args 1 \"x\" }}{{ .arg0 }}{{ .arg1 }}{{ end }}", "1x"),
            ("{{ define \"t\" }}<{{ .Value }}>{{ end }}{{ template \"t\" . }}", "<1234.5>"),
        ] {
            assert_eq!(render(text, &query_results).as_deref(), Ok(expect), "{text}");
        }
        for (text, expect) in [
            ("{{ first (query \"none\") }}", "first() called on vector with no elements"),
            ("{{ query \"bad\" }}", "error calling query: parse error"),
            ("{{ humanize \"x\" }}", "error calling humanize: strconv.ParseFloat: parsing \"x\": invalid syntax"),
            ("{{ alignLeft 5 \"x\" }}", "function \"alignLeft\" not defined"),
            ("{{ $nothing }}", "undefined variable \"$nothing\""),
        ] {
            match render(text, &query_results) {
                Err(RenderError::Failed(message)) => assert!(message.contains(expect), "{text}: {message}"),
                got => panic!("{text}: {got:?}"),
            }
        }
    }

    #[test]
    fn missing_query_result_is_reported() {
        let text = "{{ range query \"a\" }}x{{ end }}{{ query \"b\" }}";
        let mut query_results = QueryResults::new();
        for query in ["a", "b"] {
            assert_eq!(render(text, &query_results), Err(RenderError::Missing(Missing::Query(query.to_owned()))));
            query_results.insert(query.to_owned(), Ok(Vec::new()));
        }
        assert_eq!(render(text, &query_results).as_deref(), Ok("[]"));
    }
}
