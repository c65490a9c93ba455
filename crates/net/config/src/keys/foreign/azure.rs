//! `storage_config.azure`.

use super::{CONSTANT, Foreign, harmless, replaced};

const TLS: &str = "Azure's certificate is always verified for its host name, and no client certificate is sent; to trust \
a private CA, set the environment variable SSL_CERT_FILE";

pub(super) const KEYS: &[Foreign] = &[
    replaced(
        "storage_config.azure.active_directory_endpoint",
        "see storage_config.azure.environment, or AZURE_AUTHORITY_HOST",
    ),
    harmless("storage_config.azure.chunk_delimiter", CONSTANT),
    harmless("storage_config.azure.download_buffer_size", CONSTANT),
    harmless("storage_config.azure.upload_buffer_size", CONSTANT),
    harmless("storage_config.azure.upload_buffer_count", CONSTANT),
    harmless("storage_config.azure.min_retry_delay", CONSTANT),
    harmless("storage_config.azure.max_retry_delay", CONSTANT),
    harmless("storage_config.azure.request_timeout", CONSTANT),
    harmless("storage_config.azure.max_retries", CONSTANT),
    replaced("storage_config.azure.http_config.insecure_skip_verify", TLS).unless(&["false"]),
    replaced("storage_config.azure.http_config.tls_*", TLS),
    harmless("storage_config.azure.http_config.tls_handshake_timeout", CONSTANT),
    harmless("storage_config.azure.http_config.idle_conn_timeout", CONSTANT),
    harmless("storage_config.azure.http_config.response_header_timeout", CONSTANT),
    harmless("storage_config.azure.http_config.expect_continue_timeout", CONSTANT),
    harmless("storage_config.azure.http_config.max_*", CONSTANT),
];
