//! All limits of a tenant, with Loki's names and defaults.
//!
//! In the configuration file this is the `limits_config` block. The overrides file holds the same keys.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    AlertmanagerConfig, BlockedQuery, ByteSize, CatchUp, DemoteLabels, IngestionRule, OtlpConfig, Period,
    RemoteWriteTarget,
};

/// Sharing of a tenant's ingestion rate between distributors.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum IngestionRateStrategy {
    /// Each distributor allows the whole rate.
    Local,
    /// Each distributor allows its share: an even one, or more if the others leave some of theirs unused.
    #[default]
    Global,
}

/// Splitting of hot streams, so that one noisy process does not overload a single ingester.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ShardStreams {
    /// Default `true`. If true, a fast stream is spread over more ingesters, and keeps its labels. This begins when one
    /// distributor receives 1536KB of it per second, or half of `per_stream_rate_limit` if that is less.
    pub enabled: bool,
}

impl Default for ShardStreams {
    fn default() -> Self {
        Self { enabled: true }
    }
}

/// Each rule gives some streams a retention period of their own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct StreamRetention {
    /// Required. The rule applies to the streams that match this selector, such as `{namespace="dev"}`.
    pub selector: String,
    /// Default `0`. If several rules match a stream, the highest priority wins, then the shortest period.
    pub priority: i64,
    /// Required. The lines of these streams are kept for this long, at least `24h`.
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
    /// Default `global`. With `global`, the distributors divide `ingestion_rate_mb` among themselves. With `local`,
    /// each of them allows the whole rate.
    pub ingestion_rate_strategy: IngestionRateStrategy,
    /// Default `4`. A tenant may push this many MiB of lines per second. Pushes over the limit get 429, and agents
    /// retry them. It cannot be `0`: use `block_ingestion_until` to block a tenant.
    pub ingestion_rate_mb: f64,
    /// Default `32`. A tenant may push this many MiB at once. A [larger push](ingestion.md#large-batches) needs the
    /// whole burst to be unused, and delays the tenant's next pushes. It cannot be `0`.
    pub ingestion_burst_size_mb: f64,
    /// Default `3MB`. One stream, or each shard of a split stream, may receive this much per second. Pushes over the
    /// limit get 429. `0` means no limit.
    pub per_stream_rate_limit: ByteSize,
    /// Default `15MB`. One stream, or each shard of a split stream, may receive this much at once. A larger push needs
    /// the whole burst to be unused. `0` disables both this limit and `per_stream_rate_limit`.
    pub per_stream_rate_limit_burst: ByteSize,
    /// Default `1MB`. Lines longer than this are rejected, unless `max_line_size_truncate` is true. Those of OTLP
    /// records and JSON documents are [truncated](ingestion.md#large-records). `0` means no limit.
    pub max_line_size: ByteSize,
    /// Default `false`. If true, long lines are truncated to `max_line_size` instead of rejected.
    pub max_line_size_truncate: bool,
    /// Handling of old lines after an outage.
    pub catch_up: CatchUp,
    /// Default none. These [rules](ingestion.md#rules) drop or change pushed lines. They run in order, before the
    /// limits apply. A tenant with its own list keeps the common `replace` rules, and must repeat each other common rule
    /// or opt out of it.
    pub ingestion_rules: Vec<IngestionRule>,

    // --- streams
    /// Default `5000`. This limit bounds cardinality: a tenant may have this many active streams in the whole cluster,
    /// and pushes to further streams get 429. More streams take more memory in the ingesters. `0` means no limit.
    pub max_global_streams_per_user: u64,
    /// Splitting of hot streams.
    pub shard_streams: ShardStreams,
    /// Default `12`. A tenant's streams are spread over this many ingesters (shuffle sharding), but never fewer than
    /// the replication factor. With fewer, a misbehaving tenant affects less of the cluster, and queries contact fewer
    /// ingesters. `0` means all of them.
    pub ingestion_tenant_shard_size: u32,

    // --- labels
    /// Default `15`. A stream's further labels are [demoted](ingestion.md#demoted-labels). Without
    /// `demote_labels.over_limit`, the stream is rejected. `service_name` is not counted. `0` means no limit.
    pub max_label_names_per_series: u32,
    /// Default `1024`. A stream is rejected if the name of a label has more bytes than this. `0` means no limit.
    pub max_label_name_length: u32,
    /// Default `2048`. A label whose value has more bytes is demoted. Without `demote_labels.over_limit`, its stream is
    /// rejected. `0` means no limit.
    pub max_label_value_length: u32,
    /// Default none. Streams that lack one of these labels are rejected.
    pub enforced_labels: Vec<String>,
    /// Labels that are stored as structured metadata.
    pub demote_labels: DemoteLabels,

    // --- time
    /// Default `true`. If true, lines older than `reject_old_samples_max_age` are rejected. If false, lines of any age
    /// are accepted.
    pub reject_old_samples: bool,
    /// Default `7d`. Lines older than this are rejected if `reject_old_samples` is true. `0s` means no limit.
    pub reject_old_samples_max_age: Period,
    /// Default `10m`. Lines whose timestamp is further in the future than this are rejected. `0s` rejects all future
    /// lines.
    pub creation_grace_period: Period,
    /// Default `false`. If true, a line with the same timestamp as the previous line of its stream in a push is stored
    /// 1 ns later, which keeps their order.
    pub increment_duplicate_timestamp: bool,

    // --- structured metadata and derived labels
    /// Default `64KB`. A line is rejected if the names and values of its structured metadata are together larger than
    /// this. OTLP records and JSON documents are [truncated](ingestion.md#large-records) instead. `0` means no limit.
    pub max_structured_metadata_size: ByteSize,
    /// Default `128`. A line is rejected if it has more pairs of structured metadata than this. In OTLP records and
    /// JSON documents, the excess is [merged into one pair](ingestion.md#large-records). `0` means no limit.
    pub max_structured_metadata_entries_count: u32,
    /// A stream without the label `service_name` gets it from the first of these labels that it has, or else as
    /// `unknown_service`. With an empty list, the label is not added.
    pub discover_service_name: Vec<String>,
    /// Default `true`. If true, each line gets the structured metadata `detected_level`, such as `info` or `error`.
    pub discover_log_levels: bool,
    /// `detected_level` is looked for in the labels, structured metadata and fields with these names, in order of
    /// preference.
    pub log_level_fields: Vec<String>,
    /// Default none. Which attributes of OpenTelemetry's logs become index labels, and which are dropped.
    #[serde(with = "crate::otlp::setting")]
    pub otlp_config: OtlpConfig,

    // --- blocking a tenant
    /// Default empty. Until this time (RFC 3339), every push is rejected, and agents drop its lines. If empty, the
    /// tenant is not blocked.
    pub block_ingestion_until: String,

    // --- storage
    /// Default `zstd`. Ingesters and compactors compress lines with this codec: `zstd`, `lz4`, `snappy` or `none`.
    /// Stored data keeps its codec until it is merged again, and stays readable.
    pub chunk_encoding: ChunkEncoding,

    // --- retention; takes effect only while compactor.retention_enabled is true
    /// Default `0s`. Lines older than this are hidden from queries, and later removed from the bucket. This needs
    /// `compactor.retention_enabled`. `0s` keeps lines forever. A period below a day gets a warning. A shorter period removes
    /// lines only [a day after the change](retention-and-deletes.md#undo-a-mistake).
    pub retention_period: Period,
    /// Default none. These rules give some lines a period other than `retention_period`. A rule tests the labels of a
    /// stream, or else a line's [level and structured metadata](retention-and-deletes.md#by-level-or-metadata). Where
    /// none of a tenant's own rules matches, a common rule can still lengthen its period, unless its list is `[]`.
    pub retention_stream: Vec<StreamRetention>,
    /// Default `0`. When the tenant's stored, compressed lines exceed this size, the oldest are hidden and removed. This
    /// needs `compactor.retention_enabled`. `0` sets no limit.
    pub retention_size: ByteSize,
    /// Default `filter-and-delete`. A delete request hides its lines and later removes them (`filter-and-delete`), only
    /// hides them (`filter-only`), or is rejected (`disabled`). A request may name demoted labels. A stream whose lines
    /// are all deleted leaves the label and series APIs at once. If the request has filters, and more than 128 MiB of
    /// lines must be read to find that out, the stream stays listed until the compactor has removed its lines.
    pub deletion_mode: DeletionMode,

    // --- size of queries
    /// Default `5000`. A log query that asks for more lines than this gets 400. `0` means no limit.
    pub max_entries_limit_per_query: u32,
    /// Default `500`. The result of a range query or a rule may have at most this many series. `0` means no limit.
    pub max_query_series: u32,
    /// Default `true`. The list of a label's values also has those of the
    /// [structured metadata](ingestion.md#structured-metadata-in-grafana) or parsed field of that name. If false, it has only
    /// those of labels, as in Loki.
    pub list_metadata_values: bool,
    /// Default `10000`. The result of an instant query, whose series have only one sample each, may have at most this
    /// many series. If only `max_query_series` is set, that value applies.
    pub max_instant_query_series: u32,
    /// Default `721h`. A query gets 400 if its start and end are further apart than this, or if a range such as `[90d]`
    /// is longer. `0s` means no limit.
    pub max_query_length: Period,
    /// Default `0s`. Queries reach at most this far into the past. An earlier start is moved forward without an error,
    /// as in Loki. Ranges and offsets find no older lines either. `0s` means no limit.
    pub max_query_lookback: Period,
    /// Default `0s`. A metric query gets 400 if a range in it, such as `[5m]`, is longer than this. `0s` means no
    /// limit.
    pub max_query_range: Period,
    /// Default `1m`. Queries that take longer than this get 504. It cannot be `0s`.
    pub query_timeout: Period,
    /// Default `0B`. A query fails if it would read more than this. The amount is estimated before the query runs, and
    /// counted while it does. `0` means no limit.
    pub max_query_bytes_read: ByteSize,
    /// Default `512MB`. A query fails if one of its tasks needs more memory than this in a querier. With `0`, only
    /// `common.memory_limit` applies.
    pub max_query_memory: ByteSize,
    /// Default none. A query gets 400 unless each of its selectors names all of these labels.
    pub required_labels: Vec<String>,
    /// Default `0`. A query gets 400 if one of its selectors has fewer matchers than this.
    pub minimum_labels_number: u32,
    /// Default none. A query gets 400 if one of these rules matches it.
    pub blocked_queries: Vec<BlockedQuery>,

    // --- query execution
    /// Default `1h`. Queries are split by time into tasks of this length. Shorter tasks allow more parallel
    /// work and more reuse of cached results. `0s` disables splitting.
    pub split_queries_by_interval: Period,
    /// Default `32`. At most this many tasks of one query run concurrently. It cannot be `0`.
    pub max_query_parallelism: u32,
    /// Default `600MB`. A task that would read more than this is sharded among queriers: by streams for metric
    /// queries, and by time for log queries. A smaller size gives faster responses while queriers are idle, but more
    /// work in total. With `0`, metric queries are not sharded, and log queries use a built-in size.
    pub tsdb_max_bytes_per_shard: ByteSize,
    /// Default `10`. A tenant may have this many live tails open on each querier. `0` means no limit.
    pub max_concurrent_tail_requests: u32,

    // --- rules
    /// Default `0`. The rules API rejects a group with more rules than this. `0` means no limit.
    pub ruler_max_rules_per_rule_group: u32,
    /// Default `0`. The rules API rejects a new group if the tenant already has this many. `0` means no limit.
    pub ruler_max_rule_groups_per_tenant: u32,
    /// Default `0s`. Rules query this far before each evaluation time, to include lines that arrive late.
    pub ruler_evaluation_delay_duration: Period,
    /// Default none. If set, this block replaces all Alertmanager settings of the `ruler` block for the tenant.
    pub ruler_alertmanager_config: Option<AlertmanagerConfig>,
    /// Default none. These receivers get the tenant's recorded samples in addition to `ruler.remote_write.clients`, and
    /// replace those with the same name.
    pub ruler_remote_write_config: BTreeMap<String, RemoteWriteTarget>,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            ingestion_rate_strategy: IngestionRateStrategy::Global,
            ingestion_rate_mb: 4.0,
            ingestion_burst_size_mb: 32.0,
            per_stream_rate_limit: ByteSize::mib(3),
            per_stream_rate_limit_burst: ByteSize::mib(15),
            max_line_size: ByteSize::mib(1),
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
            retention_size: ByteSize(0),
            deletion_mode: DeletionMode::FilterAndDelete,
            max_entries_limit_per_query: 5000,
            max_query_series: 500,
            list_metadata_values: true,
            max_instant_query_series: 10_000,
            max_query_length: Period::hours(721),
            max_query_lookback: Period::ZERO,
            max_query_range: Period::ZERO,
            query_timeout: Period::minutes(1),
            max_query_bytes_read: ByteSize(0),
            max_query_memory: ByteSize::mib(512),
            required_labels: Vec::new(),
            minimum_labels_number: 0,
            blocked_queries: Vec::new(),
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
const DISCOVER_SERVICE_NAME: [&str; 14] = [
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
    "kubernetes_container_name",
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
            reject_old_samples: false,
            max_query_length: Period::ZERO,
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
}
