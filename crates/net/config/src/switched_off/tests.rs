//! Each setting is reported under its switch, and not without it.

use std::assert_matches;

use crate::{Problem, load_tests::load, overrides};

/// One case a line: the end of the reported key, and a file in which `<off|on>` holds both positions of the switch.
const CASES: &str = "
retention_period {limits_config: {retention_period: 9d}, compactor: {retention_enabled: <false|true>}}
retention_size {limits_config: {retention_size: 1GB}, compactor: {retention_enabled: <false|true>}}
deletion_mode {limits_config: {deletion_mode: filter-only}, compactor: {retention_enabled: <false|true>}}
retention_disk_percent compactor: {retention_disk_percent: 80, retention_enabled: <false|true>}
cancel_period compactor: {delete_request_cancel_period: 1h, retention_enabled: <false|true>}
segment_format compactor: {segment_format: <1|2>}
segment_format compactor: {segment_format: <1|0>}
send_frames distributor: {send_frames: <false|true>}
send_quorum_only {distributor: {send_quorum_only: true}, memberlist: {join_members: [a]}, common: {replication_factor: <1|3>, ring: {zone_awareness_enabled: true, instance_availability_zone: a}}}
send_quorum_only {distributor: {send_quorum_only: true}, memberlist: {join_members: [a]}, common: {replication_factor: 3, ring: {zone_awareness_enabled: <false|true>, instance_availability_zone: a}}}
send_quorum_only {target: distributor, distributor: {send_quorum_only: true}, memberlist: {join_members: [a]}, common: {replication_factor: 3, ring: {zone_awareness_enabled: true, instance_availability_zone: '<|a>'}}}
send_quorum_only {target: <distributor|compactor>, distributor: {send_quorum_only: true}, memberlist: {join_members: [a]}, common: {replication_factor: 3, ring: {zone_awareness_enabled: true}}}
wildcard_enabled {auth_enabled: <false|true>, querier: {multi_tenant_wildcard_enabled: true}}
queries_enabled {auth_enabled: <false|true>, querier: {multi_tenant_queries_enabled: true}}
interface_names common: {instance_interface_names: [a], instance_addr: '<127.0.0.1|>'}
keys_file memberlist: {keys_file: /k, join_members: [<|a>]}
[0].idle_timeout syslog: {listeners: [{listen_address: '127.0.0.1:1', tenant: a, idle_timeout: 1s, listen_protocol: <udp|tcp>}]}
[0].timezone syslog: {listeners: [{listen_address: '127.0.0.1:1', tenant: a, timezone: CET, use_incoming_timestamp: <false|true>}]}
tls_min_version server: {tls_min_version: VersionTLS13, http_tls_config: {<|cert_file: /c, key_file: /k>}}
server_name cluster_tls: {server_name: a, <|enabled: true, cert_file: /c, key_file: /k, ca_file: /a>}
client_ca server: {http_tls_config: {cert: c, key: k, client_ca: a, client_auth_type: Require<Any|AndVerify>ClientCert}}
brokers kafka: {brokers: [b], topics: [<|{name: a, tenant: a}>]}
[0].tenant {auth_enabled: <false|true>, kafka: {brokers: [b], topics: [{name: a, tenant: a}]}}
[0].tenant_from {auth_enabled: <false|true>, kafka: {brokers: [b], topics: [{name: a, tenant_from: key}]}}
timestamp_fields kafka: {brokers: [b], topics: [{name: a, tenant: a, timestamp_fields: [t], format: <line|json>}]}
filesystem.directory storage_config: {filesystem: {directory: /d}, <s3: {bucketnames: b}|>}
s3 storage_config: {s3: {bucketnames: b}, backend: <filesystem|s3>}
gcs storage_config: {gcs: {bucket_name: bucket}, backend: <filesystem|gcs>}
azure storage_config: {azure: {account_name: a}, backend: <filesystem|azure>}
service_account storage_config: {gcs: {bucket_name: bucket, service_account: /a, endpoint: '<http|https>://g'}}
session_token storage_config: {s3: {bucketnames: b, session_token: t, <|access_key_id: a, secret_access_key: s>}}
sts_endpoint storage_config: {s3: {bucketnames: b, sts_endpoint: e, <access_key_id: a, secret_access_key: s|>}}
insecure storage_config: {s3: {bucketnames: b, insecure: true, endpoint: '<https://|>e'}}
lookup_type storage_config: {s3: {bucketnames: b, bucket_lookup_type: virtual-hosted, s3forcepathstyle: <true|false>}}
kms_key_id storage_config: {s3: {bucketnames: b, sse: {kms_key_id: k, type: SSE-<S3|KMS>}}}
account_name storage_config: {azure: {account_name: a, connection_string: '<c|>'}}
account_key storage_config: {azure: {account_name: a, account_key: k, use_managed_identity: <true|false>}}
user_assigned_id storage_config: {azure: {account_name: a, user_assigned_id: u, use_federated_token: <true|false>}}
client_id storage_config: {azure: {account_name: a, client_id: c, <|use_service_principal: true, client_secret: s, tenant_id: t>}}
kvstore.store {common: {ring: {kvstore: {store: consul}}}, memberlist: {join_members: [<a|>]}}
prefix common: {ring: {kvstore: {prefix: p/, store: <inmemory|consul>}}}
consul common: {ring: {kvstore: {consul: {host: c}, store: <inmemory|consul>}}}
etcd common: {ring: {kvstore: {etcd: {endpoints: [e]}, store: <consul|etcd>}}}
etcd.tls_ca_path common: {ring: {kvstore: {store: etcd, etcd: {tls_ca_path: /a, endpoints: ['<|https://>e']}}}}
disk.directory cache: {disk: {directory: /d, size: <0|1GB>}}
disk.size cache: {disk: {size: 1GB, directory: '<|/d>'}}
redis.password cache: {redis: {password: p, endpoint: '<|r:1>'}}
sentinel_password cache: {redis: {endpoint: 'r:1', sentinel_password: p, master_name: '<|m>'}}
max_item_size cache: {memcached: {max_item_size: 1MB, host: '<|h>'}}
memcached.host cache: {memcached: {host: h, addresses: '<m:1|>'}}
memcached.tls_ca_path cache: {memcached: {host: h, tls_ca_path: /a, tls_enabled: <false|true>}}
results_memcached {cache: {results_memcached: {host: h}}, query_range: {cache_results: <false|true>}}
limit_burst limits_config: {per_stream_rate_limit_burst: 9MB, per_stream_rate_limit: <0|1MB>}
rate_limit limits_config: {per_stream_rate_limit: 1MB, per_stream_rate_limit_burst: <0|9MB>}
truncate limits_config: {max_line_size_truncate: true, max_line_size: <0|1KB>}
catch_up.min_age limits_config: {catch_up: {min_age: 5m, enabled: <false|true>}}
over_limit limits_config: {demote_labels: {over_limit: false}, max_label_names_per_series: 0, max_label_value_length: <0|99>}
attributes_config limits_config: {otlp_config: {resource_attributes: {attributes_config: [{attributes: [k8s.pod.name]}], ignore_defaults: <false|true>}}}
log_attributes limits_config: {otlp_config: {log_attributes: [{action: drop, attributes: [<a|b>]}, {attributes: [a]}]}}
max_age limits_config: {reject_old_samples_max_age: 1d, reject_old_samples: <false|true>}
log_level_fields limits_config: {log_level_fields: [l], discover_log_levels: <false|true>}
per_rule_group {limits_config: {ruler_max_rules_per_rule_group: 1}, ruler: {enable_api: <false|true>}}
config.webhook_format limits_config: {ruler_alertmanager_config: {webhook_format: slack, webhook_url: '<|http://w>'}}
ruler.webhook_url {ruler: {webhook_url: 'http://w'}, <limits_config: {ruler_alertmanager_config: {webhook_url: 'http://v'}}|>}
enabled_tenants ruler: {enabled_tenants: [a], disabled_tenants: [<a|b>]}
alertmanager_client ruler: {alertmanager_client: {credentials: c}, alertmanager_url: '<|http://a>'}
credentials ruler: {alertmanager_url: 'http://a', alertmanager_client: {credentials: c, <basic_auth_username: u|>}}
tls_ca_path ruler: {alertmanager_url: '<http|https>://a', alertmanager_client: {tls_ca_path: /a}}
clients ruler: {remote_write: {clients: {a: {url: 'http://a'}}, enabled: <false|true>}}
a.authorization ruler: {remote_write: {enabled: true, clients: {a: {url: 'http://a', authorization: {credentials: c}, <basic_auth: {username: u}|>}}}}
a.tls_config.ca_file ruler: {remote_write: {enabled: true, clients: {a: {url: '<http|https>://a', tls_config: {ca_file: /a}}}}}
";

fn keys(warnings: &[Problem]) -> Vec<&str> {
    warnings.iter().filter_map(|warning| warning.text.split_once(" has no effect ")).map(|(key, _)| key).collect()
}

#[test]
fn a_setting_is_reported_exactly_while_it_is_switched_off() {
    for case in CASES.trim().lines() {
        let (key, file) = case.split_once(' ').unwrap();
        let parts: Vec<&str> = file.split(['<', '|', '>']).collect();
        let [off, on] = [parts[1], parts[2]].map(|switch| {
            let file = [parts[0], switch, parts[3]].concat();
            load("-config.file=c.yaml", &file).unwrap_or_else(|error| panic!("{file}: {error}")).warnings
        });
        assert_matches!(keys(&off)[..], [found] if found.ends_with(key), "{case}: {off:?}");
        assert_eq!(keys(&on), [""; 0], "{case}");
    }
}

#[test]
fn overrides_are_reported_unless_they_only_inherit() {
    let text = "overrides: {a: {retention_size: 1GB}, fake: {reject_old_samples: false}}";
    for (flags, expect) in [
        ("-limits_config.retention_period=9d", &["overrides.a.retention_size"][..]),
        ("-compactor.retention_enabled=true -limits_config.reject_old_samples_max_age=1d", &[]),
        ("-compactor.retention_enabled=true -auth_enabled=false", &["overrides.a"]),
    ] {
        let config = load(&format!("-config.file=c.yaml {flags}"), "").unwrap().config;
        assert_eq!(keys(&overrides::parse("o.yaml", text, &config).unwrap().1), expect, "{flags}");
    }
}
