//! `ruler`: alerting and recording rules.

use std::{collections::BTreeMap, path::PathBuf};

use serde::{Deserialize, Serialize};
use skald_limits::{AlertmanagerConfig, Period, RemoteWriteTarget};

/// Alerting and recording rules.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RulerConfig {
    /// Default `1m`. Rule groups without an interval of their own are evaluated at this one.
    pub evaluation_interval: Period,
    /// Storage of the rules.
    pub storage: RulerStorageConfig,
    /// Default empty. Rules are also [read from files](rules.md#load-rules-from-files) in this directory, while the
    /// rules API stays writable. It is Loki's `common.storage.filesystem.rules_directory`.
    pub rules_directory: PathBuf,
    /// Default `true`. If false, rules cannot be read or changed over HTTP.
    pub enable_api: bool,
    /// Default none. Only the rules of these tenants are evaluated. The rules of other tenants are only listed. If
    /// unset, all tenants are enabled.
    pub enabled_tenants: Vec<String>,
    /// Default none. The rules of these tenants are not evaluated, even if the tenants are in `enabled_tenants`.
    pub disabled_tenants: Vec<String>,
    /// Default empty. Each alert links to its query in the Grafana at this URL. If it is empty or no URL, the
    /// alert links to the web UI.
    pub external_url: String,
    /// Default empty. The links in alerts open the web UI at this URL. If empty, they use the address at which the
    /// ruler reaches the query frontends.
    pub search_page_url: String,
    /// Default empty. The links in alerts open the Grafana data source with this UID.
    pub datasource_uid: String,
    /// Default none. These labels are added to every alert that is sent.
    pub external_labels: BTreeMap<String, String>,
    /// Default Alertmanagers, for tenants without their own.
    #[serde(flatten)]
    pub alertmanager: AlertmanagerConfig,
    /// Execution of the rules' queries.
    pub evaluation: RulerEvaluationConfig,
    /// Destinations of recorded series.
    pub remote_write: RemoteWriteConfig,
}

impl Default for RulerConfig {
    fn default() -> Self {
        Self {
            evaluation_interval: Period::minutes(1),
            storage: RulerStorageConfig::default(),
            rules_directory: PathBuf::new(),
            enable_api: true,
            enabled_tenants: Vec::new(),
            disabled_tenants: Vec::new(),
            external_url: String::new(),
            search_page_url: String::new(),
            datasource_uid: String::new(),
            external_labels: BTreeMap::new(),
            alertmanager: AlertmanagerConfig::default(),
            evaluation: RulerEvaluationConfig::default(),
            remote_write: RemoteWriteConfig::default(),
        }
    }
}

impl RulerConfig {
    /// Whether the rules of `tenant` are evaluated.
    pub fn evaluates(&self, tenant: &str) -> bool {
        let names = |tenants: &[String]| tenants.iter().any(|name| name == tenant);
        (self.enabled_tenants.is_empty() || names(&self.enabled_tenants)) && !names(&self.disabled_tenants)
    }
}

/// Storage of the rules.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RulerStorageConfig {
    /// Rules in files.
    pub local: LocalRulesConfig,
}

/// Rules in files.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct LocalRulesConfig {
    /// Default empty. Rules are read from this directory, with one subdirectory per tenant and one file per namespace.
    /// If set, the rules API is read-only. If empty, that API stores rules in the object store of `storage_config`.
    pub directory: PathBuf,
}

/// Execution of the rules' queries.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RulerEvaluationConfig {
    /// The query frontends.
    pub query_frontend: RulerFrontendConfig,
}

/// The query frontends.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RulerFrontendConfig {
    /// Default empty. Rulers send their queries to this `host:port` or URL of the frontends' HTTP port.
    /// `server.http_path_prefix` is appended if it has no path. If empty, the frontend in this process is used.
    pub address: String,
}

/// Destinations of recorded series.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RemoteWriteConfig {
    /// Default `false`. If true, the samples of recording rules are sent to `clients`. If false, recording rules are
    /// still evaluated, but their samples are dropped.
    pub enabled: bool,
    /// Default none. Each receiver in this map, under a name of your choice, gets all recorded samples. A tenant can
    /// override receivers by name.
    pub clients: BTreeMap<String, RemoteWriteTarget>,
}

#[cfg(test)]
mod tests {
    use super::RulerConfig;

    #[test]
    fn enabled_and_disabled_tenants() {
        for (enabled, disabled, expect) in [("", "", "ab"), ("a", "", "a"), ("", "a", "b"), ("ab", "b", "a")] {
            let names = |text: &str| text.chars().map(String::from).collect();
            let config = RulerConfig {
                enabled_tenants: names(enabled),
                disabled_tenants: names(disabled),
                ..Default::default()
            };
            let evaluated: String = ["a", "b"].into_iter().filter(|tenant| config.evaluates(tenant)).collect();
            assert_eq!(evaluated, expect, "{enabled:?} without {disabled:?}");
        }
    }
}
