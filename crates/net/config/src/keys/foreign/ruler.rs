//! `ruler`.

use super::{
    CIPHERS, CONSTANT, Condition, Foreign, ONE_RING, OVERRIDES, RECORDED, TLS_VERSIONS, dangerous, harmless, replaced,
};

const RULES: &str = "rules that Loki keeps in an object store are not read: copy them with `skaldctl rules pull` from Loki and `skaldctl rules push`";

pub(super) const KEYS: &[Foreign] = &[
    replaced("ruler_storage", RULES),
    replaced("ruler.alertmanager_client.tls_cipher_suites", CIPHERS),
    replaced("ruler.alertmanager_client.tls_min_version", TLS_VERSIONS).unless(&[
        "VersionTLS10",
        "VersionTLS11",
        "VersionTLS12",
    ]),
    harmless("ruler.rule_path", "rules are read without copies on disk"),
    replaced("ruler.poll_interval", "changed rules take effect within a minute").unless(&["1m", "1m0s", "60s"]),
    harmless("ruler.flush_period", "changed rules take effect within a minute"),
    replaced("ruler.resend_delay", "firing alerts are always resent every minute").unless(&["1m", "1m0s", "60s"]),
    replaced("ruler.for_outage_tolerance", "alerts keep their state however long no ruler runs")
        .unless(&["1h", "1h0m0s"]),
    harmless(
        "ruler.enable_alertmanager_discovery",
        "names in ruler.alertmanager_url that begin with an underscore are looked up as SRV records",
    )
    .unless(&["true", "false"]),
    harmless("ruler.alertmanager_refresh_interval", "SRV records are looked up again every minute").unless(&["1m"]),
    replaced(
        "ruler.notification_queue_capacity",
        "the queue has a fixed capacity of 10000 alerts for each Alertmanager",
    )
    .unless(&["10000"]),
    replaced("ruler.notification_timeout", "requests to Alertmanager have a fixed timeout of ten seconds")
        .unless(&["10s"]),
    replaced("ruler.storage.type", RULES).unless(&["local"]),
    replaced("ruler.storage.s3", RULES),
    replaced("ruler.storage.gcs", RULES),
    replaced("ruler.storage.azure", RULES),
    replaced("ruler.storage.swift", RULES),
    replaced("ruler.storage.cos", RULES),
    replaced("ruler.storage.bos", RULES),
    replaced("ruler.storage.alibabacloud", RULES),
    harmless("ruler.storage.hedging", CONSTANT),
    harmless("ruler.enable_sharding", "rule groups are always sharded among the running rulers").unless(&["true"]),
    harmless("ruler.sharding_strategy", "all rulers share the groups of every tenant")
        .unless(&["default", "shuffle-sharding"]),
    replaced("ruler.sharding_algo", "rules are always sharded by group").unless(&["by-group"]),
    harmless("ruler.search_pending_for", CONSTANT),
    harmless("ruler.enable_alertmanager_v2", "Alertmanager's API v2 is always used").unless(&["true"]),
    harmless("ruler.ring", ONE_RING),
    replaced("ruler.for_grace_period", "a restart does not prolong the `for` of an alert").unless(&["10m", "10m0s"]),
    replaced("ruler.query_stats_enabled", "see the metrics loki_prometheus_rule_*").unless(&["false"]),
    replaced("ruler.disable_rule_group_label", "metrics of rules always have the label rule_group").unless(&["false"]),
    harmless("ruler.client", ONE_RING),
    harmless("ruler.ruler_client", ONE_RING),
    harmless("ruler.evaluation.mode", "rules are always evaluated by query frontends").unless(&["remote"]),
    harmless("ruler.evaluation.max_jitter", "groups begin up to ten seconds after their evaluation time"),
    dangerous(
        "ruler.evaluation.query_frontend.tls_enabled",
        Condition::Always,
        "remove it, and begin ruler.evaluation.query_frontend.address with https://",
    ),
    replaced("ruler.evaluation.query_frontend.tls_*", "query frontends are asked with the certificates of cluster_tls")
        .unless(&["false"]),
    harmless("ruler.evaluation.query_frontend.*", "query frontends are asked over HTTP"),
    harmless("ruler.wal_cleaner", "samples are removed from the ruler's WAL as soon as they are sent"),
    harmless("ruler.wal", RECORDED),
    harmless("ruler.remote_write.wal", RECORDED),
    harmless("ruler.remote_write.wal_cleaner", "samples are removed from the ruler's WAL as soon as they are sent"),
    replaced(
        "ruler.remote_write.add_org_id_header",
        "X-Scope-OrgID says whose rules recorded the samples, unless a client's headers name another",
    )
    .unless(&["true"]),
    harmless("ruler.remote_write.config_refresh_period", OVERRIDES),
];
