//! Maps flag names to the keys that they set.
//!
//! Most flags are the paths of their keys. Loki's other flags mostly differ only in the block, which [`PREFIXES`] and
//! [`OTHER_BLOCKS`] cover. The rest are listed in [`NAMED`].

/// Flag prefixes (with underscores) and the key prefixes that replace them. The longest one that yields a key wins.
const PREFIXES: &[(&str, &str)] = &[
    ("auth.", ""),
    ("azure.", "storage_config.azure."),
    ("azure.download_", "storage_config.azure.upload_"),
    ("baidubce.", "storage_config.bos."),
    ("bigtable.", "storage_config.bigtable."),
    ("blockbuilder.", "block_builder."),
    ("bloom.", "storage_config.bloom_shipper."),
    ("bloom_build.", "limits_config.bloom_"),
    ("bloom_gateway_client.", "bloom_gateway."),
    ("boltdb.", "storage_config.boltdb."),
    ("boltdb.shipper.", "storage_config.boltdb_shipper."),
    ("boltdb.shipper.compactor.", "compactor."),
    ("boltdb.shipper.compactor.ring.store", "compactor.compactor_ring.kvstore.store"),
    ("bos.", "storage_config.bos."),
    ("cassandra.", "storage_config.cassandra."),
    ("common.storage.azure.download_", "storage_config.azure.upload_"),
    ("common.storage.filesystem.chunk_directory", "storage_config.filesystem.directory"),
    ("common.storage.gcs.bucketname", "storage_config.gcs.bucket_name"),
    ("common.storage.hedge_", "storage_config.hedging."),
    ("common.storage.object_store.oss.", "storage_config.object_store.alibaba."),
    ("common.storage.object_store.s3.expect_", "storage_config.s3.http.expect_"),
    ("common.storage.object_store.s3.max_", "storage_config.s3.http.max_"),
    ("common.storage.object_store.s3.tls_", "storage_config.s3.http.tls_"),
    ("common.storage.oss.", "storage_config.alibabacloud."),
    ("common.storage.ring.", "common.ring."),
    ("common.storage.ring.consul.", "common.ring.kvstore.consul."),
    ("common.storage.ring.consul.hostname", "common.ring.kvstore.consul.host"),
    ("common.storage.ring.etcd.", "common.ring.kvstore.etcd."),
    ("common.storage.ring.multi.", "common.ring.kvstore.multi."),
    ("common.storage.ring.prefix", "common.ring.kvstore.prefix"),
    ("common.storage.ring.store", "common.ring.kvstore.store"),
    ("common.storage.s3.backoff_", "storage_config.s3.backoff_config."),
    ("common.storage.s3.buckets", "storage_config.s3.bucketnames"),
    ("common.storage.s3.force_path_style", "storage_config.s3.s3forcepathstyle"),
    ("common.storage.s3.max_", "storage_config.s3.backoff_config."),
    ("common.storage.s3.min_", "storage_config.s3.backoff_config."),
    ("common.storage.s3.url", "storage_config.s3.s3"),
    ("compactor.allow_", "limits_config.allow_"),
    ("compactor.grpc_client.", "compactor_grpc_client."),
    ("compactor.jobs.", "compactor.jobs_config."),
    ("compactor.ring.", "compactor.compactor_ring."),
    ("compactor.ring.store", "compactor.compactor_ring.kvstore.store"),
    ("compactor.worker.", "compactor.worker_config."),
    ("config.", ""),
    ("consul.", "common.ring.kvstore.consul."),
    ("consul.hostname", "common.ring.kvstore.consul.host"),
    ("cos.", "storage_config.cos."),
    ("dataobj_", "dataobj."),
    ("distributor.client_cleanup_period", "ingester_client.pool_config"),
    ("distributor.excluded_zones", "ingester.lifecycler.ring.excluded_zones"),
    ("distributor.health_check_ingesters", "ingester_client.pool_config"),
    ("distributor.otlp.", "distributor.otlp_config."),
    ("distributor.ring.store", "distributor.ring.kvstore.store"),
    ("distributor.tenant_topic_tee.", "distributor.tenant_topic."),
    ("dynamodb.", "storage_config.s3.dynamodb."),
    ("etcd.", "common.ring.kvstore.etcd."),
    ("frontend.background.", "query_range.results_cache."),
    ("frontend.cache.", "query_range.results_cache."),
    ("frontend.compression", "query_range.results_cache.compression"),
    ("frontend.default_validity", "query_range.results_cache.default_validity"),
    ("frontend.embedded_cache.", "query_range.results_cache."),
    ("frontend.fifocache.", "query_range.results_cache."),
    ("frontend.max_async_cache_", "query_range.results_cache."),
    ("frontend.max_cache_freshness", "limits_config.max_cache_freshness_per_query"),
    ("frontend.memcached.", "query_range.results_cache.cache.memcached_client."),
    ("frontend.memcached.hostname", "query_range.results_cache.cache.memcached_client.host"),
    ("frontend.redis.", "query_range.results_cache.cache.redis."),
    ("gcs.", "storage_config.gcs."),
    ("gcs.bucketname", "storage_config.gcs.bucket_name"),
    ("grpc_store.", "storage_config.grpc_store."),
    ("index_gateway.ring.store", "index_gateway.ring.kvstore.store"),
    ("ingester.checkpoint_", "ingester.wal.checkpoint_"),
    ("ingester.chunks_", "ingester.chunk_"),
    ("ingester.client.", "ingester_client.grpc_client_config."),
    ("ingester.flush_on_", "ingester.wal.flush_on_"),
    ("ingester.flush_op_backoff_", "ingester.flush_op_backoff."),
    ("ingester.kafka_ingestion_", "ingester.kafka_ingestion."),
    ("ingester.lifecycler.interface", "ingester.lifecycler.interface_names"),
    ("ingester.max_ignored_", "ingester.max_returned_"),
    ("ingester.partition_ring.", "ingester.kafka_ingestion.partition_ring."),
    ("ingester.replication_factor", "common.replication_factor"),
    ("ingester.tailer.", "ingester."),
    ("ingester.wal_", "ingester.wal."),
    ("jobqueue.", "block_scheduler."),
    ("limits.aggregation_", "limits_config.metric_aggregation_"),
    ("limits.ingestion_partition_", "limits_config.ingestion_partitions_"),
    (
        "limits.pattern_ingester_tokenizable_json_fields",
        "limits_config.pattern_ingester_tokenizable_json_fields_default",
    ),
    ("limits.per_user_", "limits_config.per_tenant_"),
    ("local.", "ruler.storage.local."),
    ("memberlist.abort_if_", "memberlist.abort_if_cluster_"),
    ("memberlist.nodename", "memberlist.node_name"),
    ("memberlist.pullpush_", "memberlist.pull_push_"),
    ("metrics.", "storage_config.s3.dynamodb.metrics."),
    ("multi.", "common.ring.kvstore.multi."),
    ("object_store.", "storage_config.object_store."),
    ("object_store.oss.", "storage_config.object_store.alibaba."),
    ("object_store.s3.expect_", "storage_config.s3.http.expect_"),
    ("object_store.s3.max_", "storage_config.s3.http.max_"),
    ("object_store.s3.tls_", "storage_config.s3.http.tls_"),
    ("operation_config.", "operational_config."),
    ("oss.", "storage_config.alibabacloud."),
    ("querier.compress_http_", "frontend.compress_"),
    ("querier.dns_lookup_period", "frontend_worker.dns_lookup_duration"),
    ("querier.engine.max_lookback_", "querier.engine.max_look_back_"),
    ("querier.frontend_address", "frontend_worker.frontend_address"),
    ("querier.frontend_client.", "frontend_worker.grpc_client_config."),
    ("querier.frontend_grpc_client.", "frontend_worker.query_frontend_grpc_client."),
    ("querier.id", "frontend_worker.id"),
    ("querier.max_outstanding_requests_", "frontend.max_outstanding_"),
    ("querier.max_retries_per_request", "query_range.max_retries"),
    ("querier.max_streams_matcher_", "limits_config.max_streams_matchers_"),
    ("querier.scheduler_address", "frontend_worker.scheduler_address"),
    ("querier.scheduler_grpc_client.", "frontend_worker.query_scheduler_grpc_client."),
    ("querier.split_queries_by_day", "query_range.split_queries_by_day"),
    ("querier.worker_", "frontend_worker."),
    ("query_frontend.", "frontend."),
    ("query_scheduler.ring.", "query_scheduler.scheduler_ring."),
    ("query_scheduler.ring.store", "query_scheduler.scheduler_ring.kvstore.store"),
    ("reporting.", "analytics."),
    ("ring.", "common.ring."),
    ("ring.prefix", "common.ring.kvstore.prefix"),
    ("ring.store", "common.ring.kvstore.store"),
    ("ruler.", "limits_config.ruler_"),
    ("ruler.alertmanager_", "ruler.enable_alertmanager_"),
    ("ruler.alertmanager_use_v2", "ruler.enable_alertmanager_v2"),
    ("ruler.storage.oss.", "ruler.storage.alibabacloud."),
    ("runtime_config.reload_", "runtime_config."),
    ("s3.", "storage_config.s3."),
    ("s3.backoff_", "storage_config.s3.backoff_config."),
    ("s3.buckets", "storage_config.s3.bucketnames"),
    ("s3.force_path_style", "storage_config.s3.s3forcepathstyle"),
    ("s3.max_", "storage_config.s3.backoff_config."),
    ("s3.min_", "storage_config.s3.backoff_config."),
    ("s3.url", "storage_config.s3.s3"),
    ("scheduler.", "block_scheduler."),
    ("scheduler.ring.", "query_scheduler.scheduler_ring."),
    ("scheduler.ring.store", "query_scheduler.scheduler_ring.kvstore.store"),
    ("server.grpc.", "server.grpc_server_"),
    ("server.grpc.keepalive.", "server.grpc_server_"),
    ("server.grpc.keepalive.time", "server.grpc_server_keepalive_time"),
    ("server.grpc.read_buffer_size_bytes", "server.grpc_server_read_buffer_size"),
    ("server.grpc.write_buffer_size_bytes", "server.grpc_server_write_buffer_size"),
    ("server.grpc_", "server.grpc_server_"),
    ("server.grpc_conn_", "server.grpc_listen_conn_"),
    ("server.grpc_max_recv_msg_size_bytes", "server.grpc_server_max_recv_msg_size"),
    ("server.grpc_max_send_msg_size_bytes", "server.grpc_server_max_send_msg_size"),
    ("server.grpc_tls_", "server.grpc_tls_config."),
    ("server.http_", "server.http_server_"),
    ("server.http_conn_", "server.http_listen_conn_"),
    ("server.http_tls_", "server.http_tls_config."),
    ("server.log_request_headers_exclude_list", "server.log_request_exclude_headers_list"),
    ("server.trace_request_headers_exclude_list", "server.trace_request_exclude_headers_list"),
    ("shard_streams.", "limits_config.shard_streams."),
    ("storage.oss.", "storage_config.alibabacloud."),
    ("store.cache_lookups_", "chunk_store_config.cache_lookups_"),
    ("store.chunks_cache.", "chunk_store_config.chunk_cache_config."),
    ("store.chunks_cache.memcached.", "chunk_store_config.chunk_cache_config.memcached_client."),
    ("store.chunks_cache.memcached.hostname", "chunk_store_config.chunk_cache_config.memcached_client.host"),
    ("store.chunks_cache_l2.", "chunk_store_config.chunk_cache_config_l2."),
    ("store.hedge_", "storage_config.hedging."),
    ("store.index_cache_read.", "storage_config.index_queries_cache_config."),
    ("store.index_cache_write.", "chunk_store_config.write_dedupe_cache_config."),
    ("store.max_look_back_period", "limits_config.max_query_lookback"),
    ("store.query_chunk_limit", "limits_config.max_chunks_per_query"),
    ("store.skip_query_writeback_", "chunk_store_config.skip_query_writeback_cache_"),
    ("swift.", "storage_config.swift."),
    ("tsdb.enable_postings_cache", "storage_config.tsdb_shipper.enable_postings_cache"),
    ("tsdb.shipper.", "storage_config.tsdb_shipper."),
    ("tsdb.shipper.index_gateway_client.grpc.", "storage_config.tsdb_shipper.index_gateway_client.grpc_client_config."),
];

/// Flag prefixes, and the other blocks in which their keys may be.
const OTHER_BLOCKS: &[(&str, &[&str])] = &[
    ("distributor.", &["limits_config."]),
    ("experimental.querier.", &["limits_config."]),
    ("frontend.", &["query_range.", "limits_config."]),
    ("ingester.", &["ingester.lifecycler.", "limits_config."]),
    ("kafka.", &["kafka_config."]),
    ("limits.", &["limits_config.", ""]),
    ("querier.", &["query_range.", "limits_config."]),
    ("store.", &["storage_config.", "limits_config."]),
    ("validation.", &["limits_config."]),
];

/// Flags whose names do not follow from their keys.
const NAMED: &[(&str, &str)] = &[
    ("auth.enabled", "auth_enabled"),
    ("common.storage.ring.heartbeat_timeout", "common.ring.heartbeat_timeout"),
    ("common.storage.ring.instance_addr", "common.instance_addr"),
    ("common.storage.ring.instance_availability_zone", "ingester.lifecycler.availability_zone"),
    ("common.storage.ring.instance_id", "common.ring.instance_id"),
    ("common.storage.ring.zone_awareness_enabled", "common.ring.zone_awareness_enabled"),
    ("compactor.deletion_mode", "limits_config.deletion_mode"),
    ("distributor.ingestion_burst_size_mb", "limits_config.ingestion_burst_size_mb"),
    ("distributor.ingestion_rate_limit_mb", "limits_config.ingestion_rate_mb"),
    ("distributor.ingestion_rate_limit_strategy", "limits_config.ingestion_rate_strategy"),
    ("distributor.max_line_size", "limits_config.max_line_size"),
    ("distributor.max_line_size_truncate", "limits_config.max_line_size_truncate"),
    ("distributor.replication_factor", "common.replication_factor"),
    ("distributor.zone_awareness_enabled", "common.ring.zone_awareness_enabled"),
    ("frontend.max_query_bytes_read", "limits_config.max_query_bytes_read"),
    ("ingester.availability_zone", "ingester.lifecycler.availability_zone"),
    ("ingester.enable_inet6", "common.instance_enable_ipv6"),
    ("ingester.heartbeat_timeout", "common.ring.heartbeat_timeout"),
    ("ingester.lifecycler.ID", "common.ring.instance_id"),
    ("ingester.lifecycler.addr", "common.instance_addr"),
    ("ingester.max_global_streams_per_user", "limits_config.max_global_streams_per_user"),
    ("ingester.per_stream_rate_limit", "limits_config.per_stream_rate_limit"),
    ("ingester.per_stream_rate_limit_burst", "limits_config.per_stream_rate_limit_burst"),
    ("ingester.unregister_on_shutdown", "ingester.lifecycler.unregister_on_shutdown"),
    ("limits.block_ingestion_until", "limits_config.block_ingestion_until"),
    ("limits.max_structured_metadata_entries_count", "limits_config.max_structured_metadata_entries_count"),
    ("limits.max_structured_metadata_size", "limits_config.max_structured_metadata_size"),
    ("local.chunk_directory", "storage_config.filesystem.directory"),
    ("log.format", "server.log_format"),
    ("log.level", "server.log_level"),
    ("memberlist.join", "memberlist.join_members"),
    ("querier.align_querier_with_step", "query_range.align_queries_with_step"),
    ("querier.cache_results", "query_range.cache_results"),
    ("querier.max_concurrent_tail_requests", "limits_config.max_concurrent_tail_requests"),
    ("querier.max_query_lookback", "limits_config.max_query_lookback"),
    ("querier.max_query_parallelism", "limits_config.max_query_parallelism"),
    ("querier.max_query_range", "limits_config.max_query_range"),
    ("querier.max_query_series", "limits_config.max_query_series"),
    ("querier.query_timeout", "limits_config.query_timeout"),
    ("querier.split_queries_by_interval", "limits_config.split_queries_by_interval"),
    ("querier.tsdb_max_bytes_per_shard", "limits_config.tsdb_max_bytes_per_shard"),
    ("ring.heartbeat_timeout", "common.ring.heartbeat_timeout"),
    ("ruler.external.url", "ruler.external_url"),
    ("ruler.max_rule_groups_per_tenant", "limits_config.ruler_max_rule_groups_per_tenant"),
    ("ruler.max_rules_per_rule_group", "limits_config.ruler_max_rules_per_rule_group"),
    ("server.grpc_tls_ca_path", "server.grpc_tls_config.client_ca_file"),
    ("server.grpc_tls_cert_path", "server.grpc_tls_config.cert_file"),
    ("server.grpc_tls_client_auth", "server.grpc_tls_config.client_auth_type"),
    ("server.grpc_tls_key_path", "server.grpc_tls_config.key_file"),
    ("server.http_tls_ca_path", "server.http_tls_config.client_ca_file"),
    ("server.http_tls_cert_path", "server.http_tls_config.cert_file"),
    ("server.http_tls_client_auth", "server.http_tls_config.client_auth_type"),
    ("server.http_tls_key_path", "server.http_tls_config.key_file"),
    ("server.path_prefix", "server.http_path_prefix"),
    ("shard_streams.enabled", "limits_config.shard_streams.enabled"),
    ("store.max_query_length", "limits_config.max_query_length"),
    ("store.retention", "limits_config.retention_period"),
    ("validation.create_grace_period", "limits_config.creation_grace_period"),
    ("validation.discover_log_levels", "limits_config.discover_log_levels"),
    ("validation.discover_service_name", "limits_config.discover_service_name"),
    ("validation.increment_duplicate_timestamps", "limits_config.increment_duplicate_timestamp"),
    ("validation.log_level_fields", "limits_config.log_level_fields"),
    ("validation.max_entries_limit", "limits_config.max_entries_limit_per_query"),
    ("validation.max_label_names_per_series", "limits_config.max_label_names_per_series"),
    ("validation.max_length_label_name", "limits_config.max_label_name_length"),
    ("validation.max_length_label_value", "limits_config.max_label_value_length"),
    ("validation.reject_old_samples", "limits_config.reject_old_samples"),
    ("validation.reject_old_samples.max_age", "limits_config.reject_old_samples_max_age"),
];

/// The path of the key that `flag` sets. `is_known` tests whether a key exists.
pub(crate) fn key_of(flag: &str, is_known: impl Fn(&[String]) -> bool) -> Vec<String> {
    let name = flag.trim_start_matches('.').replace('-', "_");
    if let Some((_, key)) = NAMED.iter().find(|(other, _)| *other == name) {
        return path(key);
    }
    let mut prefixes: Vec<_> = PREFIXES.iter().filter(|(from, _)| name.starts_with(from)).collect();
    prefixes.sort_by_key(|(from, _)| std::cmp::Reverse(from.len()));
    let replaced = prefixes.into_iter().map(|(from, to)| format!("{to}{}", &name[from.len()..]));
    let blocks = OTHER_BLOCKS.iter().filter_map(|(from, blocks)| Some((name.strip_prefix(from)?, *blocks)));
    let elsewhere = blocks.flat_map(|(rest, blocks)| blocks.iter().map(move |block| format!("{block}{rest}")));
    let candidates = replaced.chain([name.clone()]).chain(elsewhere);
    candidates.map(|key| path(&key)).find(|path| is_known(path)).unwrap_or_else(|| path(&name))
}

fn path(key: &str) -> Vec<String> {
    key.split('.').map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::{NAMED, OTHER_BLOCKS, PREFIXES, path};
    use crate::{
        Config,
        keys::{aliases, foreign, schema},
    };

    #[test]
    fn every_name_leads_to_a_key_and_hides_none() {
        let schema = schema::of(&Config::default());
        let is_ours = |key: &str| schema::node(&schema, &path(key)).is_some();
        for (name, key) in NAMED {
            assert!(is_ours(key), "{name} leads to {key}");
            assert!(!is_ours(name), "{name} is a key itself");
        }
        let settings = schema::leaves(&schema);
        for (from, to) in
            PREFIXES.iter().copied().chain(OTHER_BLOCKS.iter().flat_map(|(from, to)| to.iter().map(|to| (*from, *to))))
        {
            let (ours, _) = aliases::resolve(&path(to.trim_end_matches(['.', '_'])));
            let is_known = foreign::find(&ours).is_some()
                || foreign::all().any(|entry| entry.path.starts_with(to))
                || settings.iter().any(|setting| setting.starts_with(to) || setting.starts_with(&ours.join(".")));
            assert!(is_known, "{from} leads to {to}");
        }
    }
}
