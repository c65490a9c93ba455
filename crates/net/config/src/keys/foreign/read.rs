//! `querier`, `frontend`, `query_range` and `query_scheduler`.

use super::{
    CACHE, CONSTANT, Condition, Foreign, GOSSIP, MESSAGES, NO_KAFKA, ONE_ENGINE, ONE_RING, PARALLEL, PORT, REQUEST_LOG,
    VARIANTS, dangerous, harmless, replaced,
};

const SCHEDULERS: &str = "query schedulers are found in the ring";
const WAITING_PARTS: &str = "the queue has a fixed limit of 32000 subqueries for each tenant";

pub(super) const KEYS: &[Foreign] = &[
    harmless("query_engine", ONE_ENGINE),
    harmless("query_scheduler.scheduler_ring", ONE_RING),
    replaced("querier.tail_max_duration", "a live tail ends after an hour, and clients reconnect")
        .unless(&["1h", "1h0m0s"]),
    harmless("querier.extra_query_delay", CONSTANT),
    replaced("querier.query_store_only", "every query asks ingesters and the store").unless(&["false"]),
    replaced("querier.query_ingester_only", "every query asks ingesters and the store").unless(&["false"]),
    harmless("querier.query_partition_ingesters", NO_KAFKA),
    harmless("querier.per_request_limits_enabled", "the header X-Loki-Query-Limits always applies"),
    harmless("querier.engine.max_count_min_sketch_heap_size", CONSTANT),
    harmless(
        "querier.engine.max_look_back_period",
        "instant queries must be metric queries, which need no look-back period",
    ),
    replaced("querier.engine.timeout", "see limits_config.query_timeout"),
    replaced("querier.engine.enable_multi_variant_queries", VARIANTS).unless(&["false"]),
    harmless("querier.engine_v2", ONE_ENGINE),
    harmless("querier.ingester_query_store_max_look_back_period", "every query asks ingesters and the store"),
    harmless("frontend.compress_responses", "responses are always compressed for clients that accept gzip")
        .unless(&["true"]),
    harmless("frontend.max_outstanding_per_tenant", WAITING_PARTS),
    replaced("frontend.max_body_size", CONSTANT).unless(&["10485760"]),
    harmless("frontend.query_stats_enabled", CONSTANT),
    harmless("frontend.querier_forget_delay", CONSTANT),
    dangerous("frontend.scheduler_address", Condition::Incomplete, GOSSIP),
    harmless("frontend.scheduler_dns_lookup_period", SCHEDULERS),
    harmless("frontend.scheduler_worker_concurrency", CONSTANT),
    harmless("frontend.graceful_shutdown_timeout", "see server.graceful_shutdown_timeout"),
    harmless("frontend.grpc_client_config", MESSAGES),
    replaced("frontend.log_query_request_headers", REQUEST_LOG),
    replaced("frontend.port", PORT).unless(&["0", "9095"]),
    dangerous("frontend.downstream_url", Condition::Incomplete, GOSSIP),
    replaced("frontend.tail_tls_config", "live tails are proxied with the certificates of cluster_tls")
        .unless(&["false"]),
    harmless("frontend.encoding", CONSTANT).unless(&["protobuf"]),
    replaced("frontend.support_parquet_encoding", "results are never Parquet, see /loki/api/v1/export")
        .unless(&["false"]),
    dangerous("frontend_worker.scheduler_address", Condition::Incomplete, GOSSIP),
    dangerous("frontend_worker.frontend_address", Condition::Incomplete, GOSSIP),
    harmless("frontend_worker", CONSTANT),
    harmless("query_range.max_retries", "a subquery that fails with 5xx is retried five times").unless(&["5"]),
    harmless("query_range.results_cache", CACHE),
    harmless("query_range.index_stats_results_cache", CACHE),
    harmless("query_range.volume_results_cache", CACHE),
    harmless("query_range.instant_metric_results_cache", CACHE),
    harmless("query_range.series_results_cache", CACHE),
    harmless("query_range.label_results_cache", CACHE),
    harmless("query_range.cache_index_stats_results", CACHE),
    harmless("query_range.cache_volume_results", CACHE),
    harmless("query_range.cache_instant_metric_results", CACHE),
    harmless("query_range.cache_series_results", CACHE),
    harmless("query_range.cache_label_results", CACHE),
    harmless("query_range.instant_metric_query_split_align", CONSTANT),
    harmless("query_range.forward_headers_list", CONSTANT),
    harmless("query_range.parallelise_shardable_queries", PARALLEL).unless(&["true"]),
    harmless("query_range.shard_aggregations", PARALLEL),
    harmless("query_range.min_sharding_lookback", PARALLEL),
    harmless("query_range.required_query_response_format", CONSTANT),
    harmless("query_range.split_queries_by_day", "see limits_config.split_queries_by_interval"),
    replaced("query_range.split_queries_by_interval", "see limits_config.split_queries_by_interval"),
    harmless("query_scheduler.max_outstanding_requests_per_tenant", WAITING_PARTS),
    harmless("query_scheduler.max_queue_hierarchy_levels", CONSTANT),
    harmless("query_scheduler.querier_forget_delay", CONSTANT),
    harmless("query_scheduler.grpc_client_config", MESSAGES),
    harmless("query_scheduler.use_scheduler_ring", SCHEDULERS).unless(&["true"]),
];
