//! All limits of a tenant, with Loki's names and defaults.
//!
//! `0`, an empty list and an empty text mean "no limit" wherever the doc does not say otherwise. In
//! the configuration file this is the `limits_config` block; the overrides file holds the same keys
//! per tenant.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    AlertmanagerConfig, ByteSize, CatchUp, DemoteLabels, IngestionRule, OtlpConfig, Period, RemoteWriteTarget,
};

/// Sharing of a tenant's ingestion rate between distributors.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum IngestionRateStrategy {
    /// Each distributor allows the whole rate.
    Local,
    /// Each distributor allows its share: the rate divided by the healthy distributors.
    #[default]
    Global,
}

/// Splitting of hot streams, so that one noisy process does not overload a single ingester.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ShardStreams {
    /// Default `true`: a stream above 1536KB per second, or half of `per_stream_rate_limit` if that is less, is split
    /// into several with a `__stream_shard__` label. Off: streams are never split.
    pub enabled: bool,
}

impl Default for ShardStreams {
    fn default() -> Self {
        Self { enabled: true }
    }
}

/// A rule of `retention_stream`: a separate retention period for some streams.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct StreamRetention {
    /// Stream selector, such as `{namespace="dev"}`.
    pub selector: String,
    /// If several rules match a stream, the highest priority wins, then the shortest period.
    pub priority: i64,
    /// Retention period; at least `24h`.
    pub period: Period,
}

/// Handling of delete requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DeletionMode {
    /// Requests are rejected.
    Disabled,
    /// Matching rows are hidden from queries but kept.
    FilterOnly,
    /// Matching rows are hidden at once and removed later.
    #[default]
    FilterAndDelete,
}

/// Compression of lines. Numbers and identifiers are extracted first and stored separately.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ChunkEncoding {
    /// A sixth smaller than the others, and read as fast.
    #[default]
    Zstd,
    /// LZ4 blocks.
    Lz4,
    /// Snappy blocks.
    Snappy,
    /// No compression: five times the size.
    None,
}

/// All limits of one tenant.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Limits {
    // --- ingestion volume
    /// Default `global`. `local` multiplies the effective rate by the number of distributors.
    pub ingestion_rate_strategy: IngestionRateStrategy,
    /// Default `4` MiB of lines per second, never `0`: use `block_ingestion_until` to block a tenant. Pushes over the
    /// limit get 429, and agents retry them.
    pub ingestion_rate_mb: f64,
    /// Default `6` MiB, never `0`. The largest push that can succeed at once; at least the largest batch of an agent.
    pub ingestion_burst_size_mb: f64,
    /// Default `3MB` per second. Lower: one stream can take less of the tenant's rate.
    pub per_stream_rate_limit: ByteSize,
    /// Default `15MB`. The largest batch of one stream that can succeed at once.
    pub per_stream_rate_limit_burst: ByteSize,
    /// Default `256KB`. Longer lines are rejected, or truncated when `max_line_size_truncate` is set.
    pub max_line_size: ByteSize,
    /// Default `false`. On: long lines are truncated to `max_line_size` instead of rejected.
    pub max_line_size_truncate: bool,
    /// Handling of old lines after an outage.
    pub catch_up: CatchUp,
    /// Default none. Rules that drop or change lines before the limits apply, in this order.
    pub ingestion_rules: Vec<IngestionRule>,

    // --- streams
    /// Default `5000` active streams in the whole cluster. More memory per ingester when raised.
    pub max_global_streams_per_user: u64,
    /// Splitting of hot streams.
    pub shard_streams: ShardStreams,
    /// Default `12` ingesters hold one tenant's rows; never fewer than the replication factor, all of them when `0`.
    /// Lower: a misbehaving tenant affects fewer ingesters, and queries contact fewer.
    pub ingestion_tenant_shard_size: u32,

    // --- labels
    /// Default `15`. Streams with more label names are rejected; `service_name` is not counted.
    pub max_label_names_per_series: u32,
    /// Default `1024` bytes.
    pub max_label_name_length: u32,
    /// Default `2048` bytes.
    pub max_label_value_length: u32,
    /// Default none. Streams that lack one of these labels are rejected.
    pub enforced_labels: Vec<String>,
    /// Labels that are stored as structured metadata.
    pub demote_labels: DemoteLabels,

    // --- time
    /// Default `true`. Off: lines of any age are accepted.
    pub reject_old_samples: bool,
    /// Default `7d`. Older lines are rejected while `reject_old_samples` is on.
    pub reject_old_samples_max_age: Period,
    /// Default `10m`. Lines further in the future are rejected; `0s` rejects all future lines.
    pub creation_grace_period: Period,
    /// Default `false`. On: a line with the same timestamp as the previous line of its stream is moved 1 ns later.
    pub increment_duplicate_timestamp: bool,

    // --- structured metadata and derived labels
    /// Default `64KB` of names and values per entry.
    pub max_structured_metadata_size: ByteSize,
    /// Default `128` pairs per entry.
    pub max_structured_metadata_entries_count: u32,
    /// Labels that may name the service, best first; empty switches `service_name` off.
    pub discover_service_name: Vec<String>,
    /// Default `true`. Off: no `detected_level` is derived.
    pub discover_log_levels: bool,
    /// Names of labels, metadata and fields that may hold the level, best first.
    pub log_level_fields: Vec<String>,
    /// Default none. Which attributes of OpenTelemetry's logs become index labels, and which are dropped.
    #[serde(with = "crate::otlp::setting")]
    pub otlp_config: OtlpConfig,

    // --- blocking a tenant
    /// Default none. Until this time (RFC 3339) every push is rejected, and agents drop its lines.
    pub block_ingestion_until: String,

    // --- storage
    /// Default `zstd`; `lz4`, `snappy` or `none`. The compression that compactors use for lines. Stored data keeps its
    /// encoding until it is merged again, and stays readable.
    pub chunk_encoding: ChunkEncoding,

    // --- retention; takes effect only while compactor.retention_enabled is true
    /// Default `0s`: for ever. Older lines are hidden from queries at once and removed by the compactor.
    pub retention_period: Period,
    /// Default none. Streams with periods of their own.
    pub retention_stream: Vec<StreamRetention>,
    /// Default `filter-and-delete`. `filter-only` hides the rows of delete requests but keeps them; `disabled` rejects
    /// delete requests.
    pub deletion_mode: DeletionMode,

    // --- size of queries
    /// Default `5000` lines. A log query that asks for more gets 400.
    pub max_entries_limit_per_query: u32,
    /// Default `500` series in the result of a metric query.
    pub max_query_series: u32,
    /// Default `721h` between start and end.
    pub max_query_length: Period,
    /// Default `0s`. The maximum age that a query can reach; older start times are silently clamped, as in Loki.
    pub max_query_lookback: Period,
    /// Default `0s`. The longest `[range]` in a metric query.
    pub max_query_range: Period,
    /// Default `1m`, never `0s`. Queries that take longer get 504.
    pub query_timeout: Period,
    /// Default `0B`. The most bytes a query may read: estimated before it runs, counted while it does.
    pub max_query_bytes_read: ByteSize,
    /// Default `512MB`. The most memory that one part of a query may use in a querier; `0B`: no bound.
    pub max_query_memory: ByteSize,
    /// Default none. Labels that every selector must match on.
    pub required_labels: Vec<String>,

    // --- query execution
    /// Default `1h`. Smaller: more parallel parts and better reuse of the results cache; `0s` switches splitting off.
    pub split_queries_by_interval: Period,
    /// Default `32` parts of one query at work at once, never `0`.
    pub max_query_parallelism: u32,
    /// Default `600MB`. A part of a query that would read more is divided among queriers into parts of this size:
    /// metric queries by streams (`0B`: never), log queries by time. Smaller: faster responses while queriers are idle,
    /// but more total work.
    pub tsdb_max_bytes_per_shard: ByteSize,
    /// Default `10` live tails at once.
    pub max_concurrent_tail_requests: u32,

    // --- rules
    /// Default `0` rules in one group. The rules API rejects larger groups.
    pub ruler_max_rules_per_rule_group: u32,
    /// Default `0` groups. The rules API rejects further ones.
    pub ruler_max_rule_groups_per_tenant: u32,
    /// Default `0s`. Rules query this far before each evaluation time, to include lines that arrive late.
    pub ruler_evaluation_delay_duration: Period,
    /// Default none: the settings of the `ruler` block. The tenant's own Alertmanagers, as a whole.
    pub ruler_alertmanager_config: Option<AlertmanagerConfig>,
    /// Default none. Receivers by name, in place of those of `ruler.remote_write.clients` with the same name.
    pub ruler_remote_write_config: BTreeMap<String, RemoteWriteTarget>,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            ingestion_rate_strategy: IngestionRateStrategy::Global,
            ingestion_rate_mb: 4.0,
            ingestion_burst_size_mb: 6.0,
            per_stream_rate_limit: ByteSize::mib(3),
            per_stream_rate_limit_burst: ByteSize::mib(15),
            max_line_size: ByteSize::kib(256),
            max_line_size_truncate: false,
            catch_up: CatchUp::default(),
            ingestion_rules: Vec::new(),
            max_global_streams_per_user: 5000,
            shard_streams: ShardStreams::default(),
            ingestion_tenant_shard_size: 12,
            max_label_names_per_series: 15,
            max_label_name_length: 1024,
            max_label_value_length: 2048,
            enforced_labels: Vec::new(),
            demote_labels: DemoteLabels::default(),
            reject_old_samples: true,
            reject_old_samples_max_age: Period::days(7),
            creation_grace_period: Period::minutes(10),
            increment_duplicate_timestamp: false,
            max_structured_metadata_size: ByteSize::kib(64),
            max_structured_metadata_entries_count: 128,
            discover_service_name: DISCOVER_SERVICE_NAME.map(str::to_owned).to_vec(),
            discover_log_levels: true,
            log_level_fields: LOG_LEVEL_FIELDS.map(str::to_owned).to_vec(),
            otlp_config: OtlpConfig::default(),
            block_ingestion_until: String::new(),
            chunk_encoding: ChunkEncoding::Zstd,
            retention_period: Period::ZERO,
            retention_stream: Vec::new(),
            deletion_mode: DeletionMode::FilterAndDelete,
            max_entries_limit_per_query: 5000,
            max_query_series: 500,
            max_query_length: Period::hours(721),
            max_query_lookback: Period::ZERO,
            max_query_range: Period::ZERO,
            query_timeout: Period::minutes(1),
            max_query_bytes_read: ByteSize(0),
            max_query_memory: ByteSize::mib(512),
            required_labels: Vec::new(),
            split_queries_by_interval: Period::hours(1),
            max_query_parallelism: 32,
            tsdb_max_bytes_per_shard: ByteSize::mib(600),
            max_concurrent_tail_requests: 10,
            ruler_max_rules_per_rule_group: 0,
            ruler_max_rule_groups_per_tenant: 0,
            ruler_evaluation_delay_duration: Period::ZERO,
            ruler_alertmanager_config: None,
            ruler_remote_write_config: BTreeMap::new(),
        }
    }
}

/// The default of [`Limits::discover_service_name`].
const DISCOVER_SERVICE_NAME: [&str; 13] = [
    "service",
    "app",
    "application",
    "app_name",
    "name",
    "app_kubernetes_io_name",
    "container",
    "container_name",
    "k8s_container_name",
    "component",
    "workload",
    "job",
    "k8s_job_name",
];

/// The default of [`Limits::log_level_fields`].
const LOG_LEVEL_FIELDS: [&str; 14] = [
    "level",
    "LEVEL",
    "Level",
    "log.level",
    "severity",
    "SEVERITY",
    "Severity",
    "SeverityText",
    "lvl",
    "LVL",
    "Lvl",
    "severity_text",
    "Severity_Text",
    "SEVERITY_TEXT",
];

impl Limits {
    /// Limits for a start without a configuration file. They suit one user on one machine, where Loki's protections for
    /// a shared cluster would only get in the way.
    pub fn unconfigured() -> Self {
        Self {
            ingestion_rate_mb: 64.0,
            ingestion_burst_size_mb: 128.0,
            per_stream_rate_limit: ByteSize::mib(64),
            per_stream_rate_limit_burst: ByteSize::mib(128),
            max_global_streams_per_user: 200_000,
            ..Self::default()
        }
    }

    /// The tenant's ingestion rate in bytes per second.
    pub fn ingestion_rate_bytes(&self) -> f64 {
        self.ingestion_rate_mb * 1_048_576.0
    }

    /// The tenant's ingestion burst in bytes.
    pub fn ingestion_burst_bytes(&self) -> f64 {
        self.ingestion_burst_size_mb * 1_048_576.0
    }

    /// Returns Loki's error message if a query that reads `bytes` exceeds the limit.
    pub fn query_bytes_error(&self, bytes: u64) -> Option<String> {
        let max = self.max_query_bytes_read.bytes();
        (max > 0 && bytes > max).then(|| {
            format!(
                "the query would read too many bytes (query: {}, limit: {}); consider adding more specific stream \
                 selectors or reduce the time range of the query; the limit is limits_config.max_query_bytes_read",
                human(bytes),
                human(max),
            )
        })
    }

    /// Validates the limits. Returns one message per problem, each naming its key.
    pub fn problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        let mut check = |ok: bool, text: &str| {
            if !ok {
                problems.push(text.to_owned());
            }
        };
        check(
            self.ingestion_rate_mb.is_finite() && self.ingestion_rate_mb > 0.0,
            "ingestion_rate_mb must be greater than 0, block_ingestion_until keeps a tenant out",
        );
        check(
            self.ingestion_burst_size_mb.is_finite() && self.ingestion_burst_size_mb > 0.0,
            "ingestion_burst_size_mb must be greater than 0",
        );
        check(
            self.catch_up.rate_factor.is_finite() && self.catch_up.rate_factor > 0.0,
            "catch_up.rate_factor must be greater than 0, catch_up.enabled switches catch-up off",
        );
        check(!self.catch_up.min_age.is_zero(), "catch_up.min_age must be greater than 0");
        check(self.max_query_parallelism > 0, "max_query_parallelism must be greater than 0");
        check(!self.query_timeout.is_zero(), "query_timeout must be greater than 0");
        for (i, stream) in self.retention_stream.iter().enumerate() {
            check(
                stream.period >= STREAM_PERIOD_MIN,
                &format!("retention_stream[{i}].period must be at least 24h, was {}", stream.period),
            );
        }
        let alertmanager = self.ruler_alertmanager_config.as_ref();
        check(
            !alertmanager.is_some_and(AlertmanagerConfig::has_foreign_server_name),
            "ruler_alertmanager_config.alertmanager_client.tls_server_name must be the host of alertmanager_url",
        );
        problems.extend(self.demote_labels.problems(&self.enforced_labels));
        problems.extend(self.otlp_config.problems());
        problems
    }
}

/// Minimum period of a `retention_stream` rule, as in Loki, so that a mistyped unit cannot empty a stream.
const STREAM_PERIOD_MIN: Period = Period::hours(24);

/// Bytes with one decimal and a unit of 1024, as `1.5GiB`.
fn human(bytes: u64) -> String {
    const UNITS: [&str; 6] = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
    let mut value = bytes as f64;
    let mut unit = 0;
    while value >= 1024.0 && unit + 1 < UNITS.len() {
        value /= 1024.0;
        unit += 1;
    }
    if unit == 0 { format!("{bytes}B") } else { format!("{value:.1}{}", UNITS[unit]) }
}

#[cfg(test)]
mod tests {
    use super::{ByteSize, Limits, Period, StreamRetention};

    #[test]
    fn both_sets_of_defaults_are_sound() {
        assert!(Limits::default().problems().is_empty());
        assert!(Limits::unconfigured().problems().is_empty());
        assert_eq!(Limits::default().ingestion_rate_bytes(), 4_194_304.0);
    }

    #[test]
    fn every_problem_is_named_at_once() {
        let limits = Limits {
            ingestion_rate_mb: f64::NAN,
            max_query_parallelism: 0,
            retention_stream: vec![StreamRetention { period: Period::hours(23), ..StreamRetention::default() }],
            ..Limits::default()
        };
        let problems = limits.problems();
        assert_eq!(problems.len(), 3, "{problems:?}");
        for key in
            ["ingestion_rate_mb", "max_query_parallelism", "retention_stream[0].period must be at least 24h, was 23h"]
        {
            assert!(problems.iter().any(|p| p.contains(key)), "{key}");
        }
    }

    #[test]
    fn too_many_bytes() {
        let limits = Limits { max_query_bytes_read: ByteSize::mib(1), ..Limits::default() };
        assert_eq!(limits.query_bytes_error(1 << 20), None);
        let text = limits.query_bytes_error(3 << 19).unwrap();
        assert!(text.starts_with("the query would read too many bytes (query: 1.5MiB, limit: 1.0MiB);"), "{text}");
        assert_eq!(Limits::default().query_bytes_error(u64::MAX), None);
    }
}
