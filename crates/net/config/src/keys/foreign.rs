//! Loki's keys that have no effect here, each with an explanation and a severity.
//!
//! There is one table per block. An entry covers its key and everything below it. An entry that ends in `*` covers
//! every key with that prefix. The longest match wins. Paths are canonical, with [`super::aliases`] resolved.

mod azure;
mod blocks;
mod compactor;
mod gcs;
mod limits;
mod memcached;
mod read;
mod ring;
mod ruler;
mod s3;
mod server;
mod storage;
mod write;

use skald_limits::AlertmanagerConfig;
use yaml_serde::Value;

/// A Loki key without effect.
#[derive(Debug)]
pub(crate) struct Foreign {
    pub(crate) path: &'static str,
    /// Describes Skald's behaviour, or names the setting to use instead.
    pub(crate) text: &'static str,
    pub(crate) weight: Severity,
    /// Values that match Skald's behaviour anyway.
    supported_values: &'static [&'static str],
}

/// The severity of ignoring a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// Skald does not need the key: no answer, stored line, alert, limit, port or protection changes without it.
    Harmless,
    /// The feature is missing, or another setting controls it.
    Replaced,
    /// Ignoring the key could misplace data, keep it too long, allow unauthorized access or split the cluster.
    Dangerous(Condition),
}

/// The condition under which a dangerous key prevents startup. Otherwise the key is harmless.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    /// Regardless of other settings.
    Always,
    /// No other setting selects a store, so lines would go to the local disk.
    NoStore,
    /// There are neither members to join nor a ring store, and this process lacks some roles.
    Incomplete,
    /// `memberlist.keys_file` is not set.
    ClearGossip,
}

const fn entry(
    path: &'static str,
    text: &'static str,
    weight: Severity,
    supported_values: &'static [&'static str],
) -> Foreign {
    Foreign { path, text, weight, supported_values }
}

const fn harmless(path: &'static str, text: &'static str) -> Foreign {
    entry(path, text, Severity::Harmless, &[])
}

const fn replaced(path: &'static str, text: &'static str) -> Foreign {
    entry(path, text, Severity::Replaced, &[])
}

/// A dangerous key. The values `false` and `""` request nothing and are accepted.
const fn dangerous(path: &'static str, when: Condition, text: &'static str) -> Foreign {
    entry(path, text, Severity::Dangerous(when), &["false"])
}

impl Foreign {
    /// Sets the values that match Skald's behaviour.
    const fn unless(self, supported_values: &'static [&'static str]) -> Self {
        Self { supported_values, ..self }
    }

    /// Whether `value` requests behaviour that Skald lacks.
    pub(crate) fn is_unsupported(&self, value: &Value) -> bool {
        let text = match value {
            Value::Null => return false,
            Value::String(text) => text.clone(),
            Value::Bool(value) => value.to_string(),
            Value::Number(number) => number.to_string(),
            Value::Sequence(values) => return values.iter().any(|value| self.is_unsupported(value)),
            Value::Mapping(mapping) => return mapping.values().any(|value| self.is_unsupported(value)),
            Value::Tagged(tagged) => return self.is_unsupported(&tagged.value),
        };
        !text.is_empty() && !self.supported_values.contains(&text.as_str())
    }

    /// Whether the key configures an unsupported object store.
    pub(crate) fn is_store(&self) -> bool {
        self.weight == Severity::Dangerous(Condition::NoStore)
    }

    /// Whether this entry covers the key at `path`.
    fn covers(&self, path: &str) -> bool {
        match self.path.strip_suffix('*') {
            Some(prefix) => path.starts_with(prefix),
            None => path.strip_prefix(self.path).is_some_and(|rest| rest.is_empty() || rest.starts_with('.')),
        }
    }
}

/// The entry for a backend's regular block when `schema_config` selects a named store instead.
pub(crate) static UNNAMED_STORE: Foreign = replaced(
    "storage_config",
    "the store that schema_config names in storage_config.named_stores is used; earlier versions of Skald used this \
     block, and the lines that they stored are still in its store",
);

/// Every entry, in the order of the file.
pub(crate) fn all() -> impl Iterator<Item = &'static Foreign> {
    let tables: [&'static [Foreign]; 13] = [
        blocks::KEYS,
        server::KEYS,
        ring::KEYS,
        write::KEYS,
        read::KEYS,
        memcached::KEYS,
        storage::KEYS,
        s3::KEYS,
        gcs::KEYS,
        azure::KEYS,
        compactor::KEYS,
        ruler::KEYS,
        limits::KEYS,
    ];
    tables.into_iter().flatten()
}

/// The entry that covers `path`.
pub(crate) fn find(path: &[String]) -> Option<&'static Foreign> {
    let path = path.join(".");
    all().filter(|entry| entry.covers(&path)).max_by_key(|entry| entry.path.len())
}

/// The entry for `key` in a tenant's `ruler_alertmanager_config`, unless that has an effect. Loki's keys there are those
/// of the block `ruler`.
pub(crate) fn of_tenants_receivers(key: &str) -> Option<&'static Foreign> {
    static UNKNOWN: Foreign = replaced("limits_config.ruler_alertmanager_config", NO_SUCH_SETTING);
    let settings = yaml_serde::to_value(AlertmanagerConfig::default()).unwrap_or_default();
    settings.get(key).is_none().then(|| find(&["ruler".to_owned(), key.to_owned()]).unwrap_or(&UNKNOWN))
}

/// Whether there is an entry below `path`.
pub(crate) fn has_children(path: &[String]) -> bool {
    let prefix = format!("{}.", path.join("."));
    all().any(|entry| entry.path.starts_with(&prefix))
}

/// Names of entries directly below `path`, for suggestions.
pub(crate) fn children(path: &[String]) -> impl Iterator<Item = &'static str> {
    let prefix = if path.is_empty() { String::new() } else { format!("{}.", path.join(".")) };
    all().filter_map(move |entry| entry.path.strip_prefix(prefix.as_str())?.split('.').next())
}

/// All of Loki's keys that have no effect, as path, severity and explanation. Each also covers the keys below it.
pub fn foreign_keys() -> impl Iterator<Item = (&'static str, Severity, &'static str)> {
    all().map(|entry| (entry.path, entry.weight, entry.text))
}

const SEGMENTS: &str = "there are no chunks: memtables are flushed whole, see ingester.memtable_size and memtable_age";
const ONE_RING: &str = "all components share one ring, see common.ring and memberlist";
const CACHE: &str = "all caches are configured in the cache block";
const NO_SUCH_SETTING: &str = "the block has no such setting";
const VERIFIED: &str = "certificates are always verified, see tls_ca_path and tls_server_name in the same block";
const LATER: &str = "this version of Skald does not support the feature";
const CONSTANT: &str = "not configurable: Skald's behaviour here is fixed";
const NO_KAFKA: &str = "Kafka is not used between components; to consume topics, see the kafka block";
const AGGREGATES: &str = "there are no __aggregated_metric__ streams: query the lines themselves";
const CIPHERS: &str = "only suites with forward secrecy and authenticated encryption are offered";
const TLS_VERSIONS: &str = "TLS 1.2 and 1.3 are always supported";
const PORT: &str = "the advertised port is always server.grpc_listen_port";
const REQUEST_LOG: &str = "the fields of Skald's request log are fixed";
const PATTERNS: &str = "patterns are detected at query time";
const PARALLEL: &str = "see limits_config.max_query_parallelism";
const OVERRIDES: &str = "a changed runtime_config.file takes effect within ten seconds";
const MESSAGES: &str = "gRPC messages between components have a fixed limit of 128MB";
const VARIANTS: &str = "queries with variants() are rejected";
const ONE_ENGINE: &str = "Skald has only one query engine";
const FILTERS: &str = "every segment has built-in text filters, so no bloom filters need to be built";
const FULL_TEXT: &str = "every segment has built-in text filters, so no separate full-text index is needed";
const RECORDED: &str = "recorded samples wait in ruler-wal below common.path_prefix, up to 256MB for each receiver";
const GOSSIP: &str = "processes find each other in the ring, see memberlist.join_members and common.ring.kvstore";

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::all;
    use crate::{
        Config,
        keys::{aliases, schema},
    };

    #[test]
    fn no_entry_hides_a_setting_or_another_entry() {
        let schema = schema::of(&Config::default());
        let mut paths = HashSet::new();
        for entry in all() {
            let path: Vec<String> = entry.path.split('.').map(str::to_owned).collect();
            assert!(schema::node(&schema, &path).is_none(), "{} is ours", entry.path);
            assert!(paths.insert(entry.path), "{} stands twice", entry.path);
            assert_eq!(aliases::resolve(&path).0, path, "{} is an alias", entry.path);
        }
    }
}
