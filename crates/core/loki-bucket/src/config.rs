//! The parts of Loki's configuration file that describe its bucket. All other keys are ignored.

mod periods;
mod stores;
#[cfg(test)]
mod tests;

use skald_limits::{Limits, LimitsTable};
use skald_model::TenantId;
use yaml_serde::{Mapping, Value};

pub use periods::{IndexKind, Period};
pub use stores::StoreSettings;

/// Keys of a tenant's limits that decide its retention.
const RETENTION_KEYS: [&str; 2] = ["retention_period", "retention_stream"];

/// Loki's default directory of index tables and delete requests.
const DEFAULT_PATH_PREFIX: &str = "index/";

/// A problem in Loki's configuration. The text names the key.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ConfigError(String);

/// Loki's configuration file.
#[derive(Clone)]
pub struct LokiConfig {
    file: Value,
    periods: Vec<Period>,
}

impl LokiConfig {
    /// Parses the text of the file, with environment variables already expanded.
    ///
    /// # Errors
    /// If it is not YAML, or has no valid `schema_config`.
    pub fn parse(text: &str) -> Result<Self, ConfigError> {
        let file = parse_yaml(text)?;
        Ok(Self { periods: periods::parse(&file)?, file })
    }

    /// The schema periods in ascending order. There is at least one.
    pub fn periods(&self) -> &[Period] {
        &self.periods
    }

    /// Settings of the store that a period names in `object_store`.
    ///
    /// # Errors
    /// If the store is of an unsupported kind.
    pub fn store(&self, name: &str) -> Result<StoreSettings, ConfigError> {
        stores::settings(&self.file, name)
    }

    /// Name of the store that holds the delete requests, and their directory in it.
    pub fn delete_requests(&self) -> (&str, String) {
        let setting = |keys: [&str; 2]| keys.into_iter().find_map(|key| text(&self.file, &["compactor", key]));
        let newest = self.periods.last().map_or("", |period| &period.object_store);
        let prefix = setting(["delete_request_store_key_prefix", "shared_store_key_prefix"]);
        let store = setting(["delete_request_store", "shared_store"]).unwrap_or(newest);
        (store, format!("{}delete_requests/", directory(prefix.unwrap_or(DEFAULT_PATH_PREFIX))))
    }

    /// Returns true if Loki's compactor applies retention.
    pub fn retention_enabled(&self) -> bool {
        at(&self.file, &["compactor", "retention_enabled"]).and_then(Value::as_bool).unwrap_or(false)
    }

    /// Paths of the files with per-tenant overrides. Later files take precedence.
    pub fn overrides_files(&self) -> Vec<&str> {
        let paths = text(&self.file, &["runtime_config", "file"])
            .or_else(|| text(&self.file, &["limits_config", "per_tenant_override_config"]));
        paths.into_iter().flat_map(|paths| paths.split(',')).collect()
    }

    /// Limits of all tenants with only the retention settings. `overrides` are the texts of the override files.
    ///
    /// # Errors
    /// If a retention setting is invalid.
    pub fn retention(&self, overrides: &[String]) -> Result<LimitsTable, ConfigError> {
        let default = self.file.get("limits_config");
        let files = overrides.iter().map(|text| parse_yaml(text)).collect::<Result<Vec<_>, _>>()?;
        let blocks: Vec<&Mapping> = files.iter().filter_map(|file| file.get("overrides")?.as_mapping()).collect();
        let mut tenants = Vec::new();
        for key in blocks.iter().flat_map(|block| block.keys()) {
            let name = key.as_str().map(str::to_owned).or_else(|| key.as_u64().map(|number| number.to_string()));
            let Some(tenant) = name.and_then(|name| TenantId::new(&name).ok()) else { continue };
            let layers = default.into_iter().chain(blocks.iter().filter_map(|block| block.get(key)));
            let limits = retention_limits(layers, &format!("overrides.{tenant}"))?;
            tenants.push((tenant, limits));
        }
        Ok(LimitsTable::with_tenants(retention_limits(default, "limits_config")?, tenants))
    }
}

/// Merges the retention keys of `layers`. Later layers take precedence.
fn retention_limits<'a>(layers: impl IntoIterator<Item = &'a Value>, block: &str) -> Result<Limits, ConfigError> {
    let mut merged = Mapping::new();
    for layer in layers {
        for key in RETENTION_KEYS {
            if let Some(value) = layer.get(key).filter(|value| !value.is_null()) {
                merged.insert(key.into(), value.clone());
            }
        }
    }
    yaml_serde::from_value(Value::Mapping(merged))
        .map_err(|error| ConfigError(format!("retention in {block}: {error}")))
}

fn parse_yaml(text: &str) -> Result<Value, ConfigError> {
    let invalid = |error: yaml_serde::Error| ConfigError(format!("invalid YAML: {error}"));
    let mut value: Value = yaml_serde::from_str(text).map_err(invalid)?;
    value.apply_merge().map_err(invalid)?;
    Ok(value)
}

fn at<'a>(value: &'a Value, path: &[&str]) -> Option<&'a Value> {
    path.iter().try_fold(value, |node, key| node.get(*key)).filter(|value| !value.is_null())
}

/// The text at `path`, unless it is empty.
fn text<'a>(value: &'a Value, path: &[&str]) -> Option<&'a str> {
    at(value, path)?.as_str().filter(|text| !text.is_empty())
}

/// Normalises a key prefix to be empty or to end in one `/`.
fn directory(prefix: &str) -> String {
    match prefix.trim_matches('/') {
        "" => String::new(),
        name => format!("{name}/"),
    }
}
