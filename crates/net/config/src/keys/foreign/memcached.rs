//! The rest of Loki's `memcached_client`, for both blocks that it maps to.

use super::{CIPHERS, CONSTANT, Foreign, NO_SUCH_SETTING, TLS_VERSIONS, VERIFIED, harmless, replaced};

macro_rules! keys {
    ($($block:literal),*) => {
        &[$(
            harmless(concat!($block, ".timeout"), "a response that takes longer than 200ms counts as a miss"),
            harmless(concat!($block, ".expiration"), "entries are kept for an hour"),
            harmless(concat!($block, ".update_interval"), "names are resolved again every 30s"),
            harmless(concat!($block, ".consistent_hash"), "hashing is always consistent").unless(&["true"]),
            harmless(concat!($block, ".max_idle_conns"), "there are at most 16 connections to each server"),
            harmless(concat!($block, ".batch*"), CONSTANT),
            harmless(concat!($block, ".parallelism"), CONSTANT),
            harmless(concat!($block, ".circuit_breaker_*"), CONSTANT),
            replaced(concat!($block, ".tls_cipher_suites"), CIPHERS),
            replaced(concat!($block, ".tls_min_version"), TLS_VERSIONS).unless(&["VersionTLS10", "VersionTLS11", "VersionTLS12"]),
            replaced(concat!($block, ".tls_insecure_skip_verify"), VERIFIED).unless(&["false"]),
            replaced(concat!($block, ".*"), NO_SUCH_SETTING),
        )*]
    };
}

pub(super) const KEYS: &[Foreign] = keys!["cache.memcached", "cache.results_memcached"];
