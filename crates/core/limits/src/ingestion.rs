//! Settings of ingestion rules, label demotion and catch-up, as written in a file.
//!
//! `skald-ingestion` validates and compiles the rules, because their selectors are LogQL.

use serde::{Deserialize, Serialize};
use skald_model::{DETECTED_LEVEL, SERVICE_NAME_LABEL, is_label_name};

use crate::{ByteSize, LevelMapping, Period, Relabeling};

/// Each rule drops or changes some of the pushed lines.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IngestionRule {
    /// Required. This name identifies the rule in metrics. It must be unique in the list, and consist of letters,
    /// digits, `_`, `-` and `.`.
    pub name: String,
    /// Required. The rule takes this [action](ingestion.md#rules): `drop`, `sample`, `throttle`, `replace`, `rename`,
    /// `relabel` or `set_level`.
    pub action: RuleAction,
    /// Default none. The rule applies to the lines that match this LogQL selector and its filters, such as
    /// `{app="api"} |= "/healthz"`. If unset, it applies to all lines, which `drop` and a constant `level` do not
    /// allow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub selector: Option<String>,
    /// `sample` keeps this fraction of the lines, from `0` to `1`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ratio: Option<f64>,
    /// `throttle` keeps this many lines of each stream per second, at most `100000`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lines_per_second: Option<u32>,
    /// `throttle` keeps this many bytes of lines and structured metadata of each stream per second, such as `1MB`. It
    /// always keeps the first line of a second.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes_per_second: Option<ByteSize>,
    /// Default none. `throttle` counts the lines of all streams together that have the same values of these labels.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub by: Vec<String>,
    /// `replace` replaces every match of this regular expression. With `fields`, omit it to replace whole values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub regex: Option<String>,
    /// Default `<redacted>`. `replace` inserts this text, in which `$1` and `${name}` stand for groups of `regex`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replacement: Option<String>,
    /// Default none. `replace` changes only the values with these [names](ingestion.md#secrets): labels, structured
    /// metadata, and fields in JSON and `logfmt`. Case is ignored, and `*` stands for any text. If unset, it searches
    /// lines and all values.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<String>,
    /// `rename` renames the label or structured metadata with this name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// `rename` gives the label or structured metadata this new name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// `relabel` applies these Prometheus relabelling steps to the labels of a stream.
    #[serde(default, skip_serializing_if = "Relabeling::is_empty")]
    pub relabel_configs: Relabeling,
    /// `set_level` gives the lines this [level](ingestion.md#set-the-level): `trace`, `debug`, `info`, `warn`, `error`,
    /// `critical`, `fatal` or `unknown`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub level: Option<String>,
    /// `set_level` takes the level from the label, structured metadata or [field of the line](search.md#fields) with this
    /// name, in place of `level`. The first value that is not empty counts. Without `mapping`, it must spell a level.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    /// Default none. `set_level` maps these values of `field` to levels, as in `{5xx: error, 4xx: warn, 404: info}`. An `x`
    /// at the end of a number stands for any digit, and the most exact entry wins. The case of ASCII letters is ignored.
    /// Other values change nothing.
    #[serde(default, skip_serializing_if = "LevelMapping::is_empty")]
    pub mapping: LevelMapping,
}

/// The effect of a rule on the lines that it selects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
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
    /// Sets their level.
    SetLevel,
}

/// Labels that are stored as structured metadata, so that their values do not create streams.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DemoteLabels {
    /// Default none. These labels are always [demoted](ingestion.md#demoted-labels): they are stored with each line, so
    /// that their values create no streams.
    pub names: Vec<String>,
    /// Default none. For these names, such as `pod`, a matcher
    /// [tests the structured metadata](ingestion.md#use-metadata-in-selectors) of lines whose stream has no such label, as
    /// it does for `detected_level`. This includes the lines that are already stored.
    pub metadata: Vec<String>,
    /// Default `true`. If true, labels beyond `max_label_names_per_series` or `max_label_value_length` are demoted.
    /// If false, their stream is rejected, as in Loki.
    pub over_limit: bool,
    /// Default `0`. A label with more distinct values than this in an hour is demoted. So is the label with the most
    /// values when the streams approach `max_global_streams_per_user`. `0` disables both.
    pub max_values: u32,
}

impl Default for DemoteLabels {
    fn default() -> Self {
        Self { names: Vec::new(), metadata: Vec::new(), over_limit: true, max_values: 0 }
    }
}

impl DemoteLabels {
    /// Returns whether the label `name` may be demoted, for a tenant with these `enforced` labels.
    pub fn is_demotable(name: &str, enforced: &[String]) -> bool {
        let is_internal = name.starts_with("__") || name == DETECTED_LEVEL;
        !is_internal && name != SERVICE_NAME_LABEL && !enforced.iter().any(|label| label == name)
    }

    /// Returns whether a matcher on `name` tests the structured metadata of lines whose stream has no such label.
    pub fn tests_metadata(&self, name: &str) -> bool {
        name == DETECTED_LEVEL || self.lists_metadata(name)
    }

    /// Returns whether the setting `metadata` has `name`.
    pub fn lists_metadata(&self, name: &str) -> bool {
        self.metadata.iter().any(|listed| listed == name)
    }

    pub(crate) fn problems(&self, enforced: &[String]) -> impl Iterator<Item = String> {
        let names = self.names.iter().map(|name| ("names", name));
        names.chain(self.metadata.iter().map(|name| ("metadata", name))).filter_map(move |(key, name)| {
            let is_level = key == "metadata" && name == DETECTED_LEVEL && !enforced.contains(name);
            let problem = match is_label_name(name) {
                true if is_level || Self::is_demotable(name, enforced) => return None,
                true => "cannot be demoted: service_name, enforced labels and internal labels always stay labels",
                false => "is not a valid label name",
            };
            Some(format!("demote_labels.{key}: '{name}' {problem}"))
        })
    }
}

/// Handling of backlog: old lines that a source sends after an outage.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct CatchUp {
    /// Default `true`. If true, the old lines that an agent sends after an outage ([backlog](ingestion.md#catch-up))
    /// have their own rate limit, and wait instead of getting 429. If false, old and fresh lines share the same limits.
    pub enabled: bool,
    /// Default `1m`. The lines of a stream in a push are backlog if all of them are older than this. It cannot be `0s`.
    pub min_age: Period,
    /// Default `1`. Backlog may arrive at this multiple of `ingestion_rate_mb`, while fresh lines keep their whole
    /// rate. It cannot be `0`.
    pub rate_factor: f64,
}

impl Default for CatchUp {
    fn default() -> Self {
        Self { enabled: true, min_age: Period::minutes(1), rate_factor: 1.0 }
    }
}
