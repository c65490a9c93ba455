//! Unit tests of rules in the style of `promtool test rules`. A test gives log lines and the expected alerts and
//! recorded series. Time starts at 0, and groups are evaluated at the multiples of their intervals.
//!
//! ```yaml
//! rule_files: [web.yaml]
//! evaluation_interval: 1m
//! tests:
//!   - name: errors page after five minutes
//!     input_streams:
//!       - stream: '{app="web"}'
//!         entries:
//!           - {line: level=error msg=boom, at: 10s, every: 15s, count: 60}
//!     alert_rule_test:
//!       - eval_time: 6m
//!         alertname: ManyErrors
//!         exp_alerts:
//!           - exp_labels: {severity: page}
//!             exp_annotations: {summary: 4 errors a minute}
//!     logql_expr_test:
//!       - expr: sum(count_over_time({app="web"}[1m]))
//!         eval_time: 5m
//!         exp_samples: [{labels: '{}', value: 4}]
//! ```

mod evaluate;
mod run;

use std::collections::BTreeMap;

use serde::Deserialize;
use skald_limits::Period;

/// A file of tests.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TestFile {
    /// Rule files, relative to this one.
    pub rule_files: Vec<String>,
    /// Default evaluation interval of groups.
    #[serde(default = "one_minute")]
    pub evaluation_interval: Period,
    /// The tests.
    pub tests: Vec<UnitTest>,
}

/// Input lines and the expected results.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct UnitTest {
    /// Name in failure reports. If empty, the test's number is used.
    pub name: String,
    /// Input lines.
    pub input_streams: Vec<InputStream>,
    /// `$externalLabels`
    pub external_labels: BTreeMap<String, String>,
    /// `$externalURL`
    pub external_url: String,
    /// Expected firing alerts.
    pub alert_rule_test: Vec<AlertTest>,
    /// Expected recorded series.
    pub recording_rule_test: Vec<RecordingTest>,
    /// Expected query results.
    pub logql_expr_test: Vec<QueryTest>,
}

/// Lines of one stream.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct InputStream {
    /// Its labels as `{app="web"}`.
    pub stream: String,
    /// Its lines.
    pub entries: Vec<Entry>,
}

/// A line, optionally repeated.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Entry {
    /// The line.
    pub line: String,
    /// Structured metadata.
    #[serde(default)]
    pub metadata: BTreeMap<String, String>,
    /// Time of the first occurrence.
    #[serde(default)]
    pub at: Period,
    /// Interval between occurrences.
    #[serde(default)]
    pub every: Period,
    /// Number of occurrences.
    #[serde(default = "once")]
    pub count: u32,
}

/// The alerts of one name that are expected to fire at a given time.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AlertTest {
    /// Evaluation time.
    pub eval_time: Period,
    /// Name of the alert.
    pub alertname: String,
    /// All firing alerts, in any order.
    #[serde(default)]
    pub exp_alerts: Vec<ExpectedAlert>,
}

/// An expected alert.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ExpectedAlert {
    /// All labels except the name.
    pub exp_labels: BTreeMap<String, String>,
    /// All annotations.
    pub exp_annotations: BTreeMap<String, String>,
}

/// The samples that a recording rule is expected to record at a given time.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordingTest {
    /// Evaluation time, a multiple of the group's interval.
    pub eval_time: Period,
    /// Name of the series.
    pub record: String,
    /// All samples, without the name label, in any order.
    #[serde(default)]
    pub exp_samples: Vec<ExpectedSample>,
}

/// The expected result of a query at a given time.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct QueryTest {
    /// The query.
    pub expr: String,
    /// Evaluation time.
    pub eval_time: Period,
    /// The complete result, in any order.
    #[serde(default)]
    pub exp_samples: Vec<ExpectedSample>,
}

/// An expected sample.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExpectedSample {
    /// Its labels as `{app="web"}`.
    #[serde(default = "no_labels")]
    pub labels: String,
    /// Its value.
    pub value: f64,
}

fn one_minute() -> Period {
    Period::minutes(1)
}

fn once() -> u32 {
    1
}

fn no_labels() -> String {
    "{}".to_owned()
}

impl TestFile {
    /// Parses a test file.
    ///
    /// # Errors
    /// The text is not a valid test file.
    pub fn parse(text: &str) -> Result<Self, String> {
        yaml_serde::from_str(text).map_err(|error| error.to_string())
    }
}
