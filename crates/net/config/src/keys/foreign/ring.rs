//! `common` and `memberlist`.

use super::{
    CIPHERS, CONSTANT, Condition, Foreign, GOSSIP, NO_SUCH_SETTING, PORT, TLS_VERSIONS, VERIFIED, dangerous, harmless,
    replaced,
};

const GOSSIP_KEYS: &str = "gossip is encrypted with shared keys in place of TLS, see memberlist.keys_file";
const STORE_TIMES: &str = "timeouts and intervals follow from common.ring.heartbeat_timeout";

pub(super) const KEYS: &[Foreign] = &[
    harmless("common.ring.kvstore.consul.http_client_timeout", STORE_TIMES),
    harmless("common.ring.kvstore.consul.client_timeout", STORE_TIMES),
    harmless("common.ring.kvstore.consul.watch_*", STORE_TIMES),
    harmless("common.ring.kvstore.consul.cas_retry_delay", STORE_TIMES),
    harmless("common.ring.kvstore.consul.consistent_reads", "reads always go to Consul's leader"),
    harmless("common.ring.kvstore.etcd.dial_timeout", STORE_TIMES),
    harmless("common.ring.kvstore.etcd.dial_keep*", STORE_TIMES),
    harmless("common.ring.kvstore.etcd.max_retries", "requests are retried until they succeed"),
    replaced("common.ring.kvstore.etcd.tls_cipher_suites", CIPHERS),
    replaced("common.ring.kvstore.etcd.tls_min_version", TLS_VERSIONS).unless(&[
        "VersionTLS10",
        "VersionTLS11",
        "VersionTLS12",
    ]),
    replaced("common.ring.kvstore.etcd.tls_insecure_skip_verify", VERIFIED).unless(&["false"]),
    harmless("common.ring.kvstore.multi.mirror_*", "both stores of multi are always read and written"),
    replaced("common.ring.kvstore.*", NO_SUCH_SETTING),
    harmless("common.ring.heartbeat_period", "there are twelve heartbeats in common.ring.heartbeat_timeout")
        .unless(&["5s"]),
    harmless("common.ring.tokens_file_path", "the ring tokens are stored in ingester.wal.dir"),
    replaced("common.ring.instance_port", PORT).unless(&["0", "9095"]),
    harmless("common.ring.num_tokens", "every process has the same number of tokens, spread evenly"),
    replaced("common.ring.replication_factor", "see common.replication_factor"),
    harmless("common.scratch_path", "Skald uses no scratch directory"),
    harmless("common.reporting_enabled", "Skald sends no usage reports"),
    harmless("common.persist_tokens", "tokens are always kept"),
    dangerous("common.compactor_address", Condition::Incomplete, GOSSIP),
    dangerous("common.compactor_grpc_address", Condition::Incomplete, GOSSIP),
    replaced("memberlist.node_name", "see common.ring.instance_id"),
    harmless("memberlist.randomize_node_name", CONSTANT),
    replaced("memberlist.advertise_port", "see memberlist.bind_port"),
    harmless("memberlist.gossip_interval", "the interval is 200ms, or less with a short common.ring.heartbeat_timeout")
        .unless(&["200ms"]),
    harmless("memberlist.stream_timeout", CONSTANT),
    harmless("memberlist.retransmit_factor", CONSTANT),
    harmless("memberlist.pull_push_interval", CONSTANT),
    harmless("memberlist.gossip_nodes", CONSTANT),
    harmless("memberlist.gossip_to_dead_nodes_time", CONSTANT),
    harmless("memberlist.dead_node_reclaim_time", CONSTANT),
    harmless("memberlist.compression_enabled", CONSTANT),
    harmless("memberlist.compression_algorithm", CONSTANT),
    harmless("memberlist.received_messages_queue_size", CONSTANT),
    harmless("memberlist.processed_messages_queue_size", CONSTANT),
    harmless("memberlist.watch_prefix_buffer_size", CONSTANT),
    harmless("memberlist.propagation_delay_tracker", CONSTANT),
    harmless("memberlist.notify_interval", CONSTANT),
    harmless("memberlist.cas_retry_*", CONSTANT),
    harmless("memberlist.local_state_cache_enabled", CONSTANT),
    replaced("memberlist.cluster_label_verification_disabled", "memberlist.cluster_label is always verified")
        .unless(&["false"]),
    harmless("memberlist.min_join_backoff", CONSTANT),
    harmless("memberlist.max_join_backoff", CONSTANT),
    harmless("memberlist.max_join_retries", "a process retries joining the cluster until it succeeds"),
    replaced("memberlist.abort_if_cluster_join_fails", "a process retries joining the cluster until it succeeds")
        .unless(&["false"]),
    replaced("memberlist.abort_if_cluster_fast_join_fails", "a process retries joining the cluster until it succeeds")
        .unless(&["false"]),
    harmless(
        "memberlist.abort_if_cluster_fast_join_fails_min_nodes",
        "a process retries joining the cluster until it succeeds",
    ),
    harmless("memberlist.rejoin_seed_nodes", "see memberlist.join_members"),
    harmless("memberlist.rejoin_interval", CONSTANT),
    harmless("memberlist.left_ingesters_timeout", CONSTANT),
    harmless("memberlist.obsolete_entries_timeout", CONSTANT),
    harmless("memberlist.leave_timeout", CONSTANT),
    harmless("memberlist.broadcast_timeout_for_local_updates_on_shutdown", CONSTANT),
    harmless("memberlist.message_history_buffer_bytes", CONSTANT),
    harmless("memberlist.packet_dial_timeout", CONSTANT),
    harmless("memberlist.packet_write_timeout", CONSTANT),
    harmless("memberlist.max_concurrent_writes", CONSTANT),
    harmless("memberlist.acquire_writer_timeout", CONSTANT),
    dangerous("memberlist.tls_enabled", Condition::ClearGossip, GOSSIP_KEYS),
    harmless("memberlist.tls_*", GOSSIP_KEYS),
    harmless("memberlist.zone_aware_routing", CONSTANT),
];
