//! `limits_config`.

use super::{
    AGGREGATES, CONSTANT, FULL_TEXT, Foreign, LATER, NO_KAFKA, ONE_ENGINE, OVERRIDES, PARALLEL, PATTERNS, RECORDED,
    VARIANTS, harmless, replaced,
};

const FAIR: &str = "queriers serve the tenants in turn, see limits_config.max_query_parallelism";

pub(super) const KEYS: &[Foreign] = &[
    replaced("limits_config.max_streams_per_user", "see limits_config.max_global_streams_per_user"),
    harmless("limits_config.use_owned_stream_count", CONSTANT),
    harmless("limits_config.delegate_stream_limits_enabled", CONSTANT),
    replaced("limits_config.max_push_size", "see distributor.max_recv_msg_size, which applies to all tenants"),
    replaced(
        "limits_config.allow_structured_metadata",
        "structured metadata is always allowed, see limits_config.max_structured_metadata_size",
    )
    .unless(&["true"]),
    replaced(
        "limits_config.block_ingestion_status_code",
        "blocked pushes always get the status 260, on which agents drop the lines",
    )
    .unless(&["260"]),
    replaced(
        "limits_config.max_line_size_truncate_identifier",
        "lines that limits_config.max_line_size_truncate cuts get no such mark",
    ),
    replaced("limits_config.log_level_from_json_max_depth", "see limits_config.log_level_fields").unless(&["2"]),
    replaced("limits_config.discover_generic_fields", LATER),
    replaced("limits_config.block_ingestion_policy_until", LATER),
    replaced("limits_config.policy_stream_mapping", LATER),
    replaced("limits_config.policy_enforced_labels", LATER),
    replaced("limits_config.policy_override_limits", LATER),
    replaced("limits_config.unordered_writes", "lines are accepted in any order").unless(&["true"]),
    replaced("limits_config.max_chunks_per_query", "see limits_config.max_query_bytes_read").unless(&["0", "2000000"]),
    harmless("limits_config.cardinality_limit", "see limits_config.max_query_series"),
    replaced("limits_config.max_querier_bytes_read", "see limits_config.max_query_bytes_read")
        .unless(&["0", "0B", "150GB"]),
    replaced("limits_config.max_queriers_per_tenant", FAIR).unless(&["0"]),
    replaced("limits_config.max_queriers_per_user", FAIR).unless(&["0"]),
    replaced("limits_config.max_query_capacity", FAIR).unless(&["0"]),
    replaced("limits_config.max_streams_matchers_per_query", "the limit is fixed at 1000 matchers in a selector")
        .unless(&["1000"]),
    replaced("limits_config.volume_enabled", "the log volume API is always enabled, because Grafana uses it")
        .unless(&["true"]),
    replaced(
        "limits_config.volume_max_series",
        "the limit is fixed: a volume query returns at most the 1000 largest series",
    )
    .unless(&["1000"]),
    harmless(
        "limits_config.max_cache_freshness_per_query",
        "a cached result is used only while no lines have been added to its time range",
    ),
    harmless("limits_config.split_metadata_queries_by_interval", CONSTANT),
    harmless("limits_config.split_recent_metadata_queries_by_interval", CONSTANT),
    harmless("limits_config.recent_metadata_query_window", CONSTANT),
    harmless("limits_config.split_instant_metric_queries_by_interval", "see limits_config.split_queries_by_interval"),
    harmless("limits_config.split_ingester_queries_by_interval", CONSTANT),
    harmless("limits_config.max_stats_cache_freshness", CONSTANT),
    harmless("limits_config.max_metadata_cache_freshness", CONSTANT),
    harmless("limits_config.query_ready_index_num_days", "there is no index to load ahead"),
    harmless("limits_config.index_gateway_shard_size", CONSTANT),
    harmless("limits_config.index_gateway_max_capacity", CONSTANT),
    harmless("limits_config.tsdb_max_query_parallelism", PARALLEL),
    harmless("limits_config.tsdb_sharding_strategy", PARALLEL),
    harmless("limits_config.tsdb_precompute_chunks", PARALLEL),
    harmless("limits_config.min_sharding_lookback", PARALLEL),
    harmless("limits_config.shard_aggregations", PARALLEL),
    harmless(
        "limits_config.shard_streams.desired_rate",
        "the rate is 1536KB, or half of limits_config.per_stream_rate_limit if that is less",
    )
    .unless(&["1536KB"]),
    harmless("limits_config.shard_streams.time_sharding_enabled", "lines are accepted in any order"),
    harmless("limits_config.shard_streams.time_sharding_ignore_recent", "lines are accepted in any order"),
    harmless("limits_config.shard_streams.logging_enabled", CONSTANT),
    harmless("limits_config.shard_streams.max_shard_count", CONSTANT),
    harmless("limits_config.shard_streams.limits_service_*", "there is no separate service for limits"),
    replaced("limits_config.allow_deletes", "see limits_config.deletion_mode"),
    harmless("limits_config.per_tenant_override_period", OVERRIDES),
    replaced("limits_config.ruler_tenant_shard_size", "all rulers share the groups of every tenant").unless(&["0"]),
    replaced("limits_config.ruler_remote_write_disabled", "see ruler.remote_write.enabled").unless(&["false"]),
    harmless("limits_config.ruler_enable_wal_replay", "unsent remote-write samples are always sent after a restart"),
    replaced("limits_config.ruler_remote_write_url", "see limits_config.ruler_remote_write_config"),
    replaced("limits_config.ruler_remote_write_timeout", "see limits_config.ruler_remote_write_config")
        .unless(&["0s", "30s"]),
    replaced("limits_config.ruler_remote_write_headers", "see limits_config.ruler_remote_write_config"),
    replaced("limits_config.ruler_remote_write_relabel_configs", "see limits_config.ruler_remote_write_config"),
    replaced("limits_config.ruler_remote_write_sigv4_config", "see limits_config.ruler_remote_write_config"),
    harmless("limits_config.ruler_remote_write_queue_*", RECORDED),
    replaced("limits_config.ruler_remote_evaluation_timeout", "see limits_config.query_timeout").unless(&["0s"]),
    replaced("limits_config.ruler_remote_evaluation_max_response_size", "see limits_config.max_query_series")
        .unless(&["0"]),
    harmless("limits_config.pattern_ingester_tokenizable_json_fields_default", PATTERNS),
    harmless("limits_config.pattern_ingester_tokenizable_json_fields_append", PATTERNS),
    harmless("limits_config.pattern_ingester_tokenizable_json_fields_delete", PATTERNS),
    replaced("limits_config.metric_aggregation_enabled", AGGREGATES).unless(&["false"]),
    replaced(
        "limits_config.pattern_persistence_enabled",
        "there are no __pattern__ streams: patterns are detected at query time",
    )
    .unless(&["false"]),
    harmless("limits_config.pattern_persistence_granularity", PATTERNS),
    harmless("limits_config.pattern_rate_threshold", PATTERNS),
    harmless("limits_config.bloom_*", "every segment holds text filters"),
    harmless("limits_config.dataobj_*", "segments are the only format"),
    harmless("limits_config.sort_schema", "segments are the only format"),
    harmless("limits_config.logline_*", FULL_TEXT),
    harmless("limits_config.debug_engine_*", ONE_ENGINE),
    harmless("limits_config.max_scan_task_parallelism", ONE_ENGINE),
    harmless("limits_config.stream_first_execution_enabled", ONE_ENGINE),
    harmless("limits_config.engine_results_cache_time_bucket_interval", ONE_ENGINE),
    replaced("limits_config.enable_multi_variant_queries", VARIANTS).unless(&["false"]),
    replaced("limits_config.enforce_metric_name", "a stream needs no label __name__").unless(&["false"]),
    replaced("limits_config.simulated_push_latency", "pushes are not delayed").unless(&["0", "0s"]),
    replaced("limits_config.s3_sse_*", LATER),
    harmless("limits_config.ingestion_partitions_tenant_shard_size", NO_KAFKA),
];
