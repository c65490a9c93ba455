//! Tests with real-world Loki files and flags. They are accepted unchanged, unless ignoring a key would lose lines,
//! keep them too long or allow unauthorized access.

use yaml_serde::Value;

use crate::{Backend, Config, Problem, Role, keys::schema, load_tests::load, overrides};

/// The setting at `path` after loading `flags` and `file`.
fn setting(flags: &str, file: &str, path: &str) -> Value {
    let loaded = load(&format!("-config.file=c.yaml {flags}"), file).unwrap_or_else(|error| panic!("{file}: {error}"));
    let keys: Vec<String> = path.split('.').map(str::to_owned).collect();
    schema::node(&schema::of(&loaded.config), &keys).unwrap_or_else(|| panic!("{path}")).clone()
}

/// Single-process configurations in the styles of several Loki versions.
const SINGLE: [&str; 4] = [
    // As installed by packages.
    "
auth_enabled: false
server: {http_listen_port: 3100, grpc_listen_port: 9096, log_level: debug, grpc_server_max_concurrent_streams: 1000}
common:
  instance_addr: 127.0.0.1
  path_prefix: /tmp/loki
  storage: {filesystem: {chunks_directory: /tmp/loki/chunks, rules_directory: /tmp/loki/rules}}
  replication_factor: 1
  ring: {kvstore: {store: inmemory}}
query_range: {results_cache: {cache: {embedded_cache: {enabled: true, max_size_mb: 100}}}}
limits_config: {metric_aggregation_enabled: true, enable_multi_variant_queries: true}
schema_config:
  configs:
    - {from: 2020-10-24, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}
pattern_ingester: {enabled: true, metric_aggregation: {loki_address: 'localhost:3100'}}
ruler: {alertmanager_url: 'http://localhost:9093', alertmanager_client: {tls_ca_path: '', tls_server_name: am, basic_auth_username: }, remote_write: {client: }}
frontend: {encoding: protobuf}
",
    // With a worker whose frontend is this same process.
    "
auth_enabled: false
server: {http_listen_port: 3100}
ingester:
  lifecycler:
    address: 127.0.0.1
    ring: {kvstore: {store: inmemory}, replication_factor: 1}
    final_sleep: 0s
  chunk_idle_period: 1h
  chunk_retain_period: 30s
  max_transfer_retries: 0
frontend_worker: {frontend_address: '127.0.0.1:9095'}
schema_config:
  configs:
    - {from: 2020-10-24, store: boltdb-shipper, object_store: filesystem, schema: v11, index: {prefix: index_, period: 24h}}
storage_config:
  boltdb_shipper: {active_index_directory: /loki/index, cache_location: /loki/cache, shared_store: filesystem}
  filesystem: {directory: /loki/chunks}
compactor: {working_directory: /loki/compactor, shared_store: filesystem}
limits_config: {reject_old_samples: true, reject_old_samples_max_age: 168h}
chunk_store_config: {max_look_back_period: 0s}
table_manager: {retention_deletes_enabled: false, retention_period: 0s}
",
    // As written by a tool that emits every key.
    "
lbac: {enabled: false}
server:
  http_tls_config: {cert: '', key: null, cert_file: '', key_file: '', client_auth_type: '', client_ca_file: ''}
  grpc_tls_config: {client_auth_type: NoClientCert}
common: {compactor_address: 'http://loki:3100', ring: {kvstore: {store: inmemory, consul: {host: 'localhost:8500'}}}}
distributor: {ring: {kvstore: {store: consul}}}
ingester_client: {grpc_client_config: {tls_enabled: false, tls_cert_path: ''}}
memberlist: {tls_enabled: false, tls_cert_path: /x, tls_min_version: VersionTLS12, join_members: []}
storage_config:
  swift: {auth_version: 0, container_name: '', max_retries: 3}
  filesystem: {directory: /c}
  object_prefix: ''
schema_config: {configs: [{from: 2024-01-01, store: tsdb, object_store: filesystem}]}
",
    // With a bucket, as rendered by a Helm chart.
    "
auth_enabled: true
common:
  compactor_grpc_address: 'loki.logs.svc.cluster.local:9095'
  path_prefix: /var/loki
  replication_factor: 1
  storage: {s3: {bucketnames: chunks, endpoint: 'minio:9000', insecure: true, s3forcepathstyle: true}}
frontend: {scheduler_address: '', tail_proxy_url: ''}
frontend_worker: {scheduler_address: ''}
index_gateway: {mode: simple}
memberlist: {join_members: [loki-memberlist.logs.svc.cluster.local]}
query_range: {align_queries_with_step: true}
ruler: {storage: {s3: {bucketnames: ruler}, type: s3}, wal: {dir: /var/loki/ruler-wal}}
runtime_config: {file: /etc/loki/runtime-config/runtime-config.yaml}
schema_config:
  configs: [{from: '2024-04-01', store: tsdb, object_store: s3, schema: v13, index: {prefix: loki_index_, period: 24h}}]
server: {grpc_listen_port: 9095, http_listen_port: 3100, http_server_read_timeout: 600s, http_server_write_timeout: 600s}
storage_config:
  tsdb_shipper: {index_gateway_client: {server_address: ''}}
  hedging: {at: 250ms, max_per_second: 20, up_to: 3}
tracing: {enabled: false}
",
];

#[test]
fn files_for_one_process_start() {
    let warned: [&[&str]; 4] = [
        &["metric_aggregation_enabled", "enable_multi_variant_queries"],
        &[],
        &[],
        &["ruler.storage.s3", "ruler.storage.type"],
    ];
    for (file, keys) in SINGLE.into_iter().zip(warned) {
        let loaded = load("-config.file=c.yaml", file).unwrap_or_else(|error| panic!("{file}\n{error}"));
        assert!(!loaded.harmless.is_empty(), "{file}");
        let warnings: Vec<String> = loaded.warnings.iter().map(ToString::to_string).collect();
        assert_eq!(warnings.len(), keys.len(), "{file}\n{warnings:?}");
        assert!(warnings.iter().zip(keys).all(|(warning, key)| warning.contains(key)), "{file}\n{warnings:?}");
        assert_eq!(loaded.config.roles(), Role::ALL);
    }
}

#[test]
fn only_a_file_that_is_silent_about_tenants_implies_them() {
    for (flags, file, expect) in [
        ("", "", false),
        ("-auth_enabled", "", false),
        ("-config.file=c.yaml", "compactor: {retention_enabled: true}", true),
        ("-config.file=c.yaml", "auth_enabled:", true),
        ("-config.file=c.yaml", "auth_enabled: true", false),
        ("-config.file=c.yaml -auth.enabled=false", "", false),
    ] {
        assert_eq!(load(flags, file).unwrap().file_traits.implies_tenants, expect, "{flags} {file}");
    }
}

#[test]
fn dangerous_keys_are_rejected() {
    const OTHERS: &str = "\nmemberlist: {join_members: [a]}";
    let store = |name: &str, block: &str| {
        format!("schema_config:\n  configs: [{{object_store: {name}}}]\nstorage_config:\n  {block}")
    };
    for (flags, file, expect) in [
        // Cluster membership.
        ("-target=querier", "frontend_worker: {frontend_address: 'f:9095'}".to_owned(), "see memberlist.join_members"),
        (
            "-target=query-frontend",
            "common: {ring: {kvstore: {store: inmemory}}}\nfrontend:\n  downstream_url: http://querier:3100".to_owned(),
            "line 3: frontend.downstream_url cannot be honoured",
        ),
        // Location of the data.
        ("", store("cos", "cos: {bucketnames: b}"), "line 4: storage_config.cos cannot be honoured"),
        ("", store("swift", "swift: {container_name: c}"), "storage_config.swift cannot"),
        (
            "",
            store("alibabacloud", "filesystem: {}"),
            "line 2: schema_config: object_store 'alibabacloud' is not supported",
        ),
        ("", store("bos", "bos: {bucket_name: b}\n  aws: {bucketnames: old}"), "storage_config.bos cannot"),
        ("", "common: {storage: {swift: {container_name: c}}}".to_owned(), "common.storage.swift cannot"),
        ("", "storage_config: {object_store: {bos: {bucket: b}}}".to_owned(), "storage_config.object_store.bos cannot"),
        ("-swift.container-name=c", String::new(), "flag -swift.container-name: "),
        // Access control and encryption.
        ("", "server: {http_tls_config: {cert_file: /c}}".to_owned(), "must be set together"),
        ("", "server: {grpc_tls_config: {client_auth_type: RequireAndVerifyClientCert}}".to_owned(), "grpc_tls_config"),
        ("-server.http-tls-cert-path=/c", String::new(), "flag -server.http-tls-cert-path: "),
        (
            "",
            format!("ingester_client: {{grpc_client_config: {{tls_enabled: true}}}}{OTHERS}"),
            "cluster_tls.enabled needs",
        ),
        ("", "memberlist: {tls_enabled: true, join_members: [a]}".to_owned(), "memberlist.tls_enabled cannot"),
        ("", "lbac: {enabled: true}".to_owned(), "lbac.enabled cannot"),
    ] {
        match load(&format!("-config.file=c.yaml {flags}"), &file) {
            Ok(_) => panic!("accepted: {flags} {file}"),
            Err(error) => assert!(error.contains(expect), "{flags} {file}:\n{error}"),
        }
    }
}

#[test]
fn dangerous_keys_are_harmless_unless_their_condition_applies() {
    for (flags, file) in [
        ("", "frontend_worker: {frontend_address: 'f:9095'}"),
        ("-target=querier -ring.store=consul", "frontend_worker: {frontend_address: 'f:9095'}"),
        ("-target=querier", "frontend_worker: {frontend_address: 'f:9095'}\nmemberlist: {join_members: [a]}"),
        ("", "storage_config: {backend: s3, cos: {bucketnames: b}, s3: {bucketnames: b}}"),
        (
            "",
            "storage_config: {cos: {bucketnames: b}, aws: {bucketnames: b}}\nschema_config: {configs: [{object_store: aws}]}",
        ),
        // The storage block was updated, but the schema was not.
        ("", "storage_config: {aws: {bucketnames: b}}\nschema_config: {configs: [{object_store: bos}]}"),
    ] {
        let loaded =
            load(&format!("-config.file=c.yaml {flags}"), file).unwrap_or_else(|error| panic!("{file}: {error}"));
        assert!(!loaded.harmless.is_empty(), "{file}");
    }
}

#[test]
fn replaced_keys_warn_with_their_replacement() {
    let cases = [
        ("", "limits_config:\n  retention_period: 744h", "c.yaml line 2: limits_config.retention_period has no effect"),
        (
            "",
            "ruler: {alertmanager_url: 'https://a', alertmanager_client: {tls_ca_path: /c, tls_min_version: VersionTLS13}}",
            "tls_min_version has no",
        ),
        (
            "",
            "limits_config: {ruler_alertmanager_config: {webhook_fromat: a, webhook_url: b}}",
            "webhook_fromat has no",
        ),
        ("", "limits_config: {ruler_alertmanager_config: {enable_alertmanager_v2: true}}", ""),
        ("", "ruler_storage: {backend: local}", ""),
        ("", "ruler_storage: {backend: s3}", "skaldctl rules pull"),
        ("", "ruler_storage: {s3: {region: eu}}", "skaldctl rules pull"),
        ("", "internal_server: {enable: true, http_listen_port: 3101}", "no second port"),
        ("", "internal_server: {enable: false, http_listen_port: 3101}", ""),
        ("", "distributor: {kafka_writes_enabled: true}", "consumers of the topics get none"),
        ("", "limits_config: {max_querier_bytes_read: 1GB}", "see limits_config.max_query_bytes_read"),
        ("", "limits_config: {max_querier_bytes_read: 150GB, volume_enabled: true, unordered_writes: true}", ""),
        ("", "server: {register_instrumentation: false}", "always there"),
        ("", "ruler: {resend_delay: 1h, poll_interval: 1m0s}", "resent every minute"),
        (
            "",
            "table_manager: {retention_deletes_enabled: true, retention_period: 48h}",
            "see compactor.retention_enabled",
        ),
        ("", "ruler:\n  sharding_algo: by-rule", "c.yaml line 2: ruler.sharding_algo has no effect: "),
        ("-ruler.sharding-algo=by-rule", "", "flag -ruler.sharding-algo: ruler.sharding_algo has no effect: "),
    ];
    for (flags, file, expect) in cases {
        let loaded =
            load(&format!("-config.file=c.yaml {flags}"), file).unwrap_or_else(|error| panic!("{file}: {error}"));
        let warnings: Vec<String> = loaded.warnings.iter().map(ToString::to_string).collect();
        assert_eq!(warnings.len(), usize::from(!expect.is_empty()), "{file}: {warnings:?}");
        assert!(warnings.iter().all(|warning| warning.contains(expect)), "{file}: {warnings:?}");
    }
}

/// The last column is part of the warning. Without one, the key is only counted.
#[test]
fn keys_of_loki_3_7_and_4_get_their_notice_in_files_flags_and_overrides() {
    let rows = "
        limits_config.max_push_size                          50MB   distributor.max-push-size                 max_recv_msg_size
        limits_config.delegate_stream_limits_enabled         true   limits.delegate-stream-limits-enabled
        limits_config.stream_first_execution_enabled         true   querier.stream-first-execution-enabled
        limits_config.max_scan_task_parallelism              4      limits.max-scan-task-parallelism
        limits_config.shard_streams.max_shard_count          16     shard-streams.max-shard-count
        limits_config.shard_streams.limits_service_stream_sharding_rate_window 1m shard-streams.limits-service-stream-sharding-rate-window
        logline.query.enabled                                true   logline-query.enabled
        logline.builder.kafka.client_id                      a      logline-builder.kafka.client-id
        compactor.deletion_ignore_missing_chunks             true   compactor.deletion-ignore-missing-chunks
        distributor.otlp_config.defer_attribute_expansion    true   distributor.otlp.defer-attribute-expansion
        common.ring.replication_factor                       2      replication-factor                        common.replication_factor
        memberlist.cas_retry_max_backoff                     5s     memberlist.cas-retry-max-backoff
        memberlist.local_state_cache_enabled                 true   memberlist.local-state-cache-enabled
        server.enable_open_metrics_text_created_samples      true   server.enable-open-metrics-text-created-samples
        server.tls_curve_preferences                         X25519 server.tls-curve-preferences              P-256
        storage_config.azure.http_config.tls_ca_path         /ca    azure.http.tls-ca-path                    SSL_CERT_FILE
        common.storage.azure.http_config.insecure_skip_verify true  common.storage.azure.http.insecure-skip-verify verified
        storage_config.object_store.azure.http_config.tls_key_path /k object-store.azure.http.tls-key-path    certificate
        storage_config.object_store.azure.http_config.tls_handshake_timeout 5s object-store.azure.tls-handshake-timeout
        common.storage.object_store.azure.http_config.max_idle_connections 9 common.storage.object-store.azure.max-idle-connections";
    for row in rows.trim().lines() {
        let words: Vec<&str> = row.split_whitespace().collect();
        let (key, value, flag, warning) = (words[0], words[1], words[2], words.get(3));
        let nested = |key: &str| key.rsplit('.').fold(value.to_owned(), |inner, key| format!("{{{key}: {inner}}}"));
        let is_right = |warnings: &[Problem]| match warning {
            Some(text) => warnings.len() == 1 && warnings[0].text.contains(text),
            None => warnings.is_empty(),
        };
        for (flags, file) in
            [("-config.file=c.yaml".to_owned(), nested(key)), (format!("-{flag}={value}"), String::new())]
        {
            let loaded = load(&flags, &file).unwrap_or_else(|error| panic!("{flags} {file}: {error}"));
            assert!(is_right(&loaded.warnings), "{flags} {file}: {:?}", loaded.warnings);
            assert_eq!(loaded.harmless.len(), usize::from(warning.is_none()), "{flags} {file}");
        }
        if let Some(limit) = key.strip_prefix("limits_config.") {
            let file = nested(&format!("overrides.fake.{limit}"));
            let (_, warnings) = overrides::parse("o.yaml", &file, &Config::default()).unwrap();
            assert!(is_right(&warnings), "{file}: {warnings:?}");
        }
    }
    load("-use-thanos-objstore=false", "").unwrap();
}

#[test]
fn an_unknown_key_may_be_newer() {
    let in_overrides = |text| overrides::parse("o.yaml", text, &Config::default()).unwrap_err().to_string();
    for error in [
        load("-config.file=c.yaml", "distributor: {pack_streams: true}").unwrap_err(),
        load("-config.file=c.yaml", "limits_config: {max_query_serie: 1}").unwrap_err(),
        load("-config.file=c.yaml", "storage_config: {azure: {http_config: {tsl_ca_path: /c}}}").unwrap_err(),
        load("-distributor.pack-streams", "").unwrap_err(),
        in_overrides("overrides: {a: {max_query_intermediate_series: 1}}"),
        in_overrides("policies: {}"),
    ] {
        assert!(error.contains("unknown key") && error.contains("may be newer than this Skald"), "{error}");
    }
}

#[test]
fn lokis_flags_mean_their_keys() {
    for (flag, path, expect) in [
        ("-target=ingester", "target", "- ingester"),
        ("-server.http-listen-port=3200", "server.http_listen_port", "3200"),
        ("-distributor.zone-awareness-enabled=false", "common.ring.zone_awareness_enabled", "false"),
        ("-ingester.availability-zone=zone-a", "ingester.lifecycler.availability_zone", "zone-a"),
        ("-ingester.unregister-on-shutdown=false", "ingester.lifecycler.unregister_on_shutdown", "false"),
        ("-auth.enabled=false", "auth_enabled", "false"),
        ("-memberlist.join=a:7946", "memberlist.join_members", "- a:7946"),
        ("-ring.prefix=logs/", "common.ring.kvstore.prefix", "logs/"),
        ("-consul.hostname=c:8500", "common.ring.kvstore.consul.host", "c:8500"),
        ("-common.storage.ring.consul.hostname=c:8500", "common.ring.kvstore.consul.host", "c:8500"),
        ("-consul.acl-token=t", "common.ring.kvstore.consul.acl_token", "<secret>"),
        ("-etcd.endpoints=a:1 -etcd.endpoints=b:2", "common.ring.kvstore.etcd.endpoints", "- a:1\n- b:2"),
        ("-etcd.tls-enabled", "common.ring.kvstore.etcd.tls_enabled", "true"),
        ("-multi.primary=etcd", "common.ring.kvstore.multi.primary", "etcd"),
        ("-frontend.memcached.max-item-size=1048576", "cache.results_memcached.max_item_size", "1MB"),
        ("-common.storage.s3.buckets=b", "storage_config.s3.bucketnames", "- b"),
        ("-s3.force-path-style", "storage_config.s3.s3forcepathstyle", "true"),
        ("-s3.url=s3://k:s@eu/logs", "storage_config.s3.region", "eu"),
        ("-common.storage.filesystem.chunk-directory=/c", "storage_config.filesystem.directory", "/c"),
        ("-validation.reject-old-samples.max-age=1d", "limits_config.reject_old_samples_max_age", "1d"),
        ("-limits.per-user-override-config=/o", "runtime_config.file", "/o"),
        ("-ruler.alertmanager-client.tls-server-name=", "ruler.alertmanager_client.tls_ca_path", "''"),
        ("-ruler.alertmanager-client.tls-ca-path=/ca", "ruler.alertmanager_client.tls_ca_path", "/ca"),
    ] {
        let value = yaml_serde::to_string(&setting(flag, "", path)).unwrap();
        assert_eq!(value.trim(), expect, "{flag}");
    }
    for flag in [
        "-ingester.tokens-file-path=/var/loki/ring-tokens",
        "-boltdb.shipper.compactor.working-directory=/data",
        "-store.chunks-cache.memcached.expiration=1h",
        "-frontend.embedded-cache.enabled=true",
        "-querier.worker-parallelism=4",
        "-server.grpc-max-recv-msg-size-bytes=4194304",
        "-ingester.chunks-idle-period=1h",
        "-reporting.enabled=false",
        "-consul.client-timeout=20s",
        "-ring.store=inmemory",
        "-log-config-reverse-order",
    ] {
        load(&format!("-config.file=c.yaml {flag}"), "").unwrap_or_else(|error| panic!("{flag}: {error}"));
    }
    // Accepting whole blocks must not hide unknown keys.
    for flag in ["-querier.max-concurrnt=1", "-ingester.lifecycler.addres=a", "-store.retentoin=1d", "-limits.x=1"] {
        assert!(load(&format!("-config.file=c.yaml {flag}"), "").unwrap_err().contains("unknown key"), "{flag}");
    }
}

#[test]
fn flags_alone_choose_the_store() {
    for (flags, expect) in [("", Backend::Filesystem), ("-common.storage.s3.buckets=b", Backend::S3)] {
        assert_eq!(load(flags, "").unwrap().config.storage_config.backend, expect, "{flags}");
    }
}

#[test]
fn aliases_and_named_stores_take_effect() {
    for (file, path, expect) in [
        ("limits_config: {per_tenant_override_config: /o.yaml}", "runtime_config.file", "/o.yaml"),
        ("chunk_store_config: {max_look_back_period: 24h}", "limits_config.max_query_lookback", "1d"),
        (
            "schema_config: {configs: [{object_store: store-2}]}\n\
             storage_config: {named_stores: {aws: {store-1: {region: us}, store-2: {region: eu, bucketnames: b}}}}",
            "storage_config.s3.region",
            "eu",
        ),
        (
            "schema_config: {configs: [{object_store: new}]}\ncommon: {storage: {s3: {region: us, bucketnames: a}}}\n\
             storage_config: {named_stores: {aws: {new: {bucketnames: b}}}}",
            "storage_config.s3.region",
            "''",
        ),
    ] {
        let value = yaml_serde::to_string(&setting("", file, path)).unwrap();
        assert_eq!(value.trim(), expect, "{file}");
    }
    let file = "schema_config: {configs: [{object_store: new}]}\nstorage_config: {named_stores: {gcs: {new: {bucket_name: bucket}}}}";
    assert_eq!(load("-config.file=c.yaml", file).unwrap().config.storage_config.backend, Backend::Gcs);
}

#[test]
fn a_bucket_that_the_object_store_block_addresses_differently_gets_a_warning() {
    for (block, settings, warns) in [
        ("storage_config.object_store", "endpoint: 'minio.storage.svc:9000'", true),
        ("common.storage.object_store", "endpoint: 'https://ceph.example.com/'", true),
        ("storage_config.object_store", "endpoint: 'minio.storage.svc:9000', bucket_lookup_type: path", false),
        ("storage_config.object_store", "endpoint: s3.example.com, bucket_lookup_type: virtual-hosted", false),
        ("storage_config.object_store", "endpoint: s3.example.com, s3forcepathstyle: true", false),
        ("storage_config.object_store", "endpoint: 'minio:9000'", false),
        ("storage_config.object_store", "endpoint: 'http://10.0.0.7:9000'", false),
        ("storage_config.object_store", "endpoint: s3.eu-west-1.amazonaws.com", false),
        ("storage_config.object_store", "endpoint: 'https://storage.googleapis.com'", false),
        ("storage_config.object_store", "region: eu-west-1", false),
        ("storage_config", "endpoint: 'minio.storage.svc:9000'", false),
    ] {
        let s3 = format!("{{s3: {{bucket_name: logs, {settings}}}}}");
        let file = block.rsplit('.').fold(s3, |inner, key| format!("{{{key}: {inner}}}"));
        let warnings = load("-config.file=c.yaml", &file).unwrap().warnings;
        assert_eq!(warnings.iter().any(|it| it.text.contains("bucket_lookup_type")), warns, "{file}: {warnings:?}");
    }
}
