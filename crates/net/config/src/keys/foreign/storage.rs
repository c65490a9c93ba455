//! `storage_config`, except for the blocks of the supported backends.

use super::{CACHE, CONSTANT, Condition, FILTERS, Foreign, GOSSIP, LATER, dangerous, harmless, replaced};

const NO_SUCH_STORE: &str = "Skald does not support this store, and lines would go to the local disk: name the bucket \
in storage_config.s3 if the service has an S3 interface, and choose it by storage_config.backend";

pub(super) const KEYS: &[Foreign] = &[
    dangerous("storage_config.tsdb_shipper.index_gateway_client.server_address", Condition::Incomplete, GOSSIP),
    harmless("storage_config.tsdb_shipper", "there is no index to ship, see the cache block"),
    dangerous("storage_config.boltdb_shipper.index_gateway_client.server_address", Condition::Incomplete, GOSSIP),
    harmless("storage_config.boltdb_shipper", "there is no index to ship, see the cache block"),
    replaced("storage_config.boltdb", "an index outside the object store cannot be imported"),
    harmless("storage_config.bloom_shipper", FILTERS),
    harmless("storage_config.index_queries_cache_config", CACHE),
    harmless("storage_config.index_cache_validity", CACHE),
    harmless("storage_config.disable_broad_index_queries", CONSTANT),
    harmless("storage_config.max_parallel_get_chunk", CONSTANT),
    harmless("storage_config.max_chunk_batch_size", CONSTANT),
    harmless("storage_config.hedging", CONSTANT),
    harmless(
        "storage_config.congestion_control",
        "the request rate always adapts to the store, see storage_config.max_requests_per_second",
    ),
    harmless("storage_config.named_stores", "the named store that schema_config names last is used"),
    harmless("storage_config.use_thanos_objstore", "both Loki's older storage blocks and object_store are read")
        .unless(&["true", "false"]),
    dangerous("storage_config.object_store.swift", Condition::NoStore, NO_SUCH_STORE),
    dangerous("storage_config.object_store.alibaba", Condition::NoStore, NO_SUCH_STORE),
    dangerous("storage_config.object_store.bos", Condition::NoStore, NO_SUCH_STORE),
    dangerous("storage_config.object_store.cos", Condition::NoStore, NO_SUCH_STORE),
    harmless("storage_config.object_store", "only its blocks s3, gcs, azure and filesystem are read"),
    dangerous("storage_config.swift", Condition::NoStore, NO_SUCH_STORE),
    dangerous("storage_config.alibabacloud", Condition::NoStore, NO_SUCH_STORE),
    dangerous("storage_config.bos", Condition::NoStore, NO_SUCH_STORE),
    dangerous("storage_config.cos", Condition::NoStore, NO_SUCH_STORE),
    dangerous("storage_config.bigtable", Condition::NoStore, NO_SUCH_STORE),
    dangerous("storage_config.cassandra", Condition::NoStore, NO_SUCH_STORE),
    dangerous("storage_config.grpc_store", Condition::NoStore, NO_SUCH_STORE),
    harmless("storage_config.filesystem.admin_directory", LATER),
    harmless("storage_config.filesystem.admin_api_directory", LATER),
];
