//! Settings of ingestion rules, label demotion and catch-up, as written in a file.
//!
//! `skald-ingestion` validates and compiles the rules, because their selectors are LogQL.

use serde::{Deserialize, Serialize};
use skald_model::{SERVICE_NAME_LABEL, is_label_name};

use crate::{Period, Relabeling};

/// A rule of `ingestion_rules`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IngestionRule {
    /// Required, and unique in the list. The `rule` label of the metrics: letters, digits, `_`, `-` and `.`.
    pub name: String,
    /// Required: `drop`, `sample`, `throttle`, `replace`, `rename` or `relabel`.
    pub action: RuleAction,
    /// Default none: all lines. A LogQL selector with optional filters, such as `{app="api"} |= "/healthz"`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub selector: Option<String>,
    /// For `sample`: the fraction of lines to keep, from `0` to `1`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ratio: Option<f64>,
    /// For `throttle`: the number of lines to keep of each stream and second, at most `100000`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lines_per_second: Option<u32>,
    /// For `replace`: the text to replace, as a regular expression. With `fields`, the default is the whole value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub regex: Option<String>,
    /// Default `<redacted>`. For `replace`: the new text, in which `$1` and `${name}` are groups of `regex`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replacement: Option<String>,
    /// Default none: lines and all values. For `replace`: only the values of these labels and structured metadata.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<String>,
    /// For `rename`: the old name of a label or of structured metadata.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// For `rename`: the new name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// For `relabel`: Prometheus' relabelling steps, applied to the labels of a stream.
    #[serde(default, skip_serializing_if = "Relabeling::is_empty")]
    pub relabel_configs: Relabeling,
}

/// The effect of a rule on the lines that it selects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RuleAction {
    /// Drops them.
    #[default]
    Drop,
    /// Keeps a fraction.
    Sample,
    /// Keeps the first lines of each stream and second.
    Throttle,
    /// Replaces text.
    Replace,
    /// Renames a label or structured metadata.
    Rename,
    /// Relabels their streams.
    Relabel,
}

/// Labels that are stored as structured metadata, so that their values do not create streams.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DemoteLabels {
    /// Default none. Labels that are always demoted.
    pub names: Vec<String>,
    /// Default `false`. On: labels beyond `max_label_names_per_series` or `max_label_value_length` are demoted, and
    /// their stream is accepted.
    pub over_limit: bool,
    /// Default `0`: off. A label with more distinct values in an hour is demoted. So is the label with the most values
    /// when the streams approach `max_global_streams_per_user`.
    pub max_values: u32,
}

impl DemoteLabels {
    /// Returns whether the label `name` may be demoted, for a tenant with these `enforced` labels.
    pub fn is_demotable(name: &str, enforced: &[String]) -> bool {
        let is_internal = name.starts_with("__") || name == "detected_level";
        !is_internal && name != SERVICE_NAME_LABEL && !enforced.iter().any(|label| label == name)
    }

    pub(crate) fn problems(&self, enforced: &[String]) -> impl Iterator<Item = String> {
        self.names.iter().filter_map(move |name| {
            let problem = match is_label_name(name) {
                true if Self::is_demotable(name, enforced) => return None,
                true => "cannot be demoted: service_name, enforced labels and internal labels always stay labels",
                false => "is not a valid label name",
            };
            Some(format!("demote_labels.names: '{name}' {problem}"))
        })
    }
}

/// Handling of backlog: old lines that a source sends after an outage.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct CatchUp {
    /// Default `true`: backlog has its own rate limit, and waits instead of getting 429. Off: old and fresh lines share
    /// the same limits.
    pub enabled: bool,
    /// Default `1m`, never `0s`. The lines of a stream in a push are backlog if all of them are older than this.
    pub min_age: Period,
    /// Default `1`, never `0`. The highest rate of backlog, as a multiple of `ingestion_rate_mb`. Fresh lines keep the
    /// whole `ingestion_rate_mb`.
    pub rate_factor: f64,
}

impl Default for CatchUp {
    fn default() -> Self {
        Self { enabled: true, min_age: Period::minutes(1), rate_factor: 1.0 }
    }
}
