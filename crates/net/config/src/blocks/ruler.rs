//! `ruler`: alerting and recording rules.

use std::{collections::BTreeMap, path::PathBuf};

use serde::{Deserialize, Serialize};
use skald_limits::{AlertmanagerConfig, Period, RemoteWriteTarget};

/// Alerting and recording rules.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RulerConfig {
    /// Default `1m`. Evaluation interval of rule groups that do not set their own.
    pub evaluation_interval: Period,
    /// Storage of the rules.
    pub storage: RulerStorageConfig,
    /// Default `true`. Enables the rules API. If off, rules cannot be read or changed over HTTP, and Grafana shows
    /// none.
    pub enable_api: bool,
    /// Default none. Tenants whose rules are evaluated. The rules of other tenants are only listed. If unset, all
    /// tenants are enabled.
    pub enabled_tenants: Vec<String>,
    /// Default none. Tenants whose rules are not evaluated, even if they are in `enabled_tenants`.
    pub disabled_tenants: Vec<String>,
    /// Default empty. URL of Grafana, for links in alerts.
    pub external_url: String,
    /// Default empty. The Grafana data source that the links in alerts open.
    pub datasource_uid: String,
    /// Default none. Labels added to every alert that is sent.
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
            enable_api: true,
            enabled_tenants: Vec::new(),
            disabled_tenants: Vec::new(),
            external_url: String::new(),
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
    /// Default empty. Directory of rules, with one subdirectory per tenant and one file per namespace. If set, the
    /// rules API is read-only. If empty, that API stores rules in the object store of `storage_config`.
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
    /// Default empty. `host:port` of the frontends' HTTP port, or a URL. `server.http_path_prefix` is appended if it
    /// has no path. If empty, the frontend in this process is used.
    pub address: String,
}

/// Destinations of recorded series.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RemoteWriteConfig {
    /// Default `false`. Sends recorded samples to `clients`. If off, recording rules are still evaluated, but their
    /// samples are dropped.
    pub enabled: bool,
    /// Default none. Receivers by name. Each one gets all samples. A tenant can override them by name.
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
