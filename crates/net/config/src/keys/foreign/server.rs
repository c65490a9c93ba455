//! `server`.

use super::{CIPHERS, CONSTANT, Foreign, LATER, MESSAGES, REQUEST_LOG, harmless, replaced};

pub(super) const KEYS: &[Foreign] = &[
    replaced("internal_server.enable", "no second port is opened: /ready is on server.http_listen_port")
        .unless(&["false"]),
    harmless("internal_server", "status pages share the HTTP port"),
    replaced("server.http_listen_network", "see server.http_listen_address").unless(&["tcp"]),
    replaced("server.grpc_listen_network", "see server.grpc_listen_address").unless(&["tcp"]),
    replaced(
        "server.http_listen_conn_limit",
        "the connection limit is derived from the process's limits on memory and open files",
    )
    .unless(&["0"]),
    replaced(
        "server.grpc_listen_conn_limit",
        "the connection limit is derived from the process's limits on memory and open files",
    )
    .unless(&["0"]),
    harmless("server.http_server_read_timeout", CONSTANT),
    harmless("server.http_server_read_header_timeout", CONSTANT),
    harmless("server.http_server_write_timeout", "see limits_config.query_timeout"),
    replaced("server.tls_cipher_suites", CIPHERS),
    replaced(
        "server.tls_curve_preferences",
        "the key exchanges are X25519MLKEM768, X25519, P-256 and P-384; SKALD_TLS_POST_QUANTUM=false turns off the first",
    ),
    harmless("server.enable_open_metrics_text_created_samples", "/metrics has no _created samples"),
    replaced(
        "cluster_tls.insecure_skip_verify",
        "certificates are always verified: set cluster_tls.server_name to a name that is in the certificate of every \
         process",
    )
    .unless(&["false"]),
    replaced("server.proxy_protocol_enabled", LATER).unless(&["false"]),
    replaced("server.cluster_validation", "see memberlist.cluster_label").unless(&["false"]),
    harmless("server.http_log_closed_connections_without_response_enabled", CONSTANT),
    harmless("server.grpc_server_max_recv_msg_size", MESSAGES),
    harmless("server.grpc_server_max_send_msg_size", MESSAGES),
    harmless("server.grpc_server_max_concurrent_streams", CONSTANT),
    harmless("server.grpc_server_max_connection_idle", CONSTANT),
    harmless("server.grpc_server_max_connection_age", CONSTANT),
    harmless("server.grpc_server_max_connection_age_grace", CONSTANT),
    harmless("server.grpc_server_keepalive_time", CONSTANT),
    harmless("server.grpc_server_keepalive_timeout", CONSTANT),
    harmless("server.grpc_server_min_time_between_pings", CONSTANT),
    harmless("server.grpc_server_ping_without_stream_allowed", CONSTANT),
    harmless("server.grpc_server_num_workers", CONSTANT),
    harmless("server.grpc_server_stats_tracking_enabled", CONSTANT),
    harmless("server.grpc_server_recv_buffer_pools_enabled", CONSTANT),
    harmless("server.grpc_server_read_buffer_size", CONSTANT),
    harmless("server.grpc_server_write_buffer_size", CONSTANT),
    harmless("server.grpc_collect_max_streams_by_conn", CONSTANT),
    harmless("server.report_grpc_codes_in_instrumentation_label_enabled", CONSTANT),
    replaced("server.log_source_ips_enabled", REQUEST_LOG).unless(&["false"]),
    harmless("server.log_source_ips_full", CONSTANT),
    harmless("server.log_source_ips_header", CONSTANT),
    harmless("server.log_source_ips_regex", CONSTANT),
    replaced("server.log_request_headers", REQUEST_LOG).unless(&["false"]),
    harmless("server.log_request_exclude_headers_list", CONSTANT),
    replaced("server.log_request_at_info_level_enabled", REQUEST_LOG).unless(&["false"]),
    harmless("server.trace_request_headers", CONSTANT),
    harmless("server.trace_request_exclude_headers_list", CONSTANT),
    harmless("server.create_new_traces", CONSTANT),
    replaced(
        "server.register_instrumentation",
        "/metrics and the status pages are always there, see auth.users_file to protect them",
    )
    .unless(&["true"]),
];
