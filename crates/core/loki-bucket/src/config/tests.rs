use std::time::Duration;

use super::*;
use crate::NameStyle;

const PERIOD: &str = "schema_config: {configs: [{from: 2024-01-01, store: tsdb, object_store: s3, schema: v13}]}\n";

fn config(rest: &str) -> LokiConfig {
    LokiConfig::parse(&format!("{PERIOD}{rest}")).unwrap()
}

#[test]
fn periods_are_read() {
    let text = "
storage_config: {boltdb_shipper: {shared_store_key_prefix: old/}}
schema_config:
  configs:
    - {from: 1970-01-03, store: boltdb-shipper, object_store: gcs, schema: v11, index: {prefix: loki_index_}}
    - {from: '2024-01-01', store: tsdb, object_store: s3, schema: v13, index: {path_prefix: new}}";
    let config = LokiConfig::parse(text).unwrap();
    let periods = config.periods().iter();
    let periods: Vec<_> =
        periods.map(|p| (p.first_day, &p.index, p.schema, &*p.path_prefix, &*p.table_prefix)).collect();
    let expected =
        [(2, &IndexKind::BoltdbShipper, 11, "old/", "loki_index_"), (19723, &IndexKind::Tsdb, 13, "new/", "")];
    assert_eq!(periods, expected);
    assert_eq!(config.delete_requests(), ("s3", "index/delete_requests/".to_owned()));
}

#[test]
fn unreadable_periods_give_their_reason() {
    let cases = [
        ("store: boltdb-shipper, schema: v9, index: {period: 24h}", None),
        ("store: tsdb, schema: v14, index: {period: 1d}", None),
        ("store: cassandra, schema: v11", Some("store 'cassandra', whose index is not in the bucket")),
        ("store: boltdb-shipper, schema: v6", Some("schema v6, but only v9 to v14 can be read")),
        ("store: tsdb, schema: v15", Some("schema v15, but only v9 to v14 can be read")),
        (
            "store: boltdb-shipper, schema: v11, index: {period: 168h}",
            Some("index.period 168h, but only tables of 24h can be read"),
        ),
    ];
    for (keys, expected) in cases {
        let config = LokiConfig::parse(&format!("schema_config: {{configs: [{{from: 2020-01-01, {keys}}}]}}")).unwrap();
        let reason =
            if let IndexKind::Unsupported(reason) = &config.periods()[0].index { Some(&**reason) } else { None };
        assert_eq!(reason, expected);
    }
}

#[test]
fn problems_name_the_key() {
    let period = "{from: 2024-01-01, store: tsdb, schema: v13}";
    let cases = [
        ("auth_enabled: false".to_owned(), "schema_config.configs is missing"),
        ("a: [".to_owned(), "invalid YAML"),
        (PERIOD.replace("2024-01-01", "soon"), "configs[0].from must be a date"),
        (PERIOD.replace("v13", "new"), "configs[0].schema must be"),
        (format!("schema_config: {{configs: [{period}, {period}]}}"), "configs[1].from must be later"),
    ];
    for (text, expected) in cases {
        let error = LokiConfig::parse(&text).err().unwrap().to_string();
        assert!(error.contains(expected), "{error}");
    }
    assert!(config("").store("swift").err().unwrap().to_string().contains("'swift' is not supported"));
}

#[test]
fn directories_are_found() {
    let common = "common: {path_prefix: /loki, storage: {filesystem: {chunks_directory: /common}}}";
    let (old, new) = ("filesystem: {directory: /old}", "object_store: {filesystem: {dir: /new}}");
    let (prefix, on, off) =
        ("object_store: {storage_prefix: p}", "use_thanos_objstore: true", "use_thanos_objstore: false");
    // `common`, keys of `storage_config` | folder with prefix, whether Loki 3 and 4 differ
    let cases: [(&str, &[&str], &str, bool); 14] = [
        ("common: {path_prefix: /loki}", &[], "/loki/chunks/", false),
        ("", &[old], "/old/", false),
        ("", &[old, prefix], "/old/", false),
        ("", &[new], "/new/", false),
        (common, &[], "/common/", false),
        (common, &[on], "/common/", false),
        (common, &[old], "/old/", true),
        (common, &[old, on], "/common/", false),
        (common, &[new], "/new/", true),
        (common, &[new, on], "/new/", false),
        (common, &[new, off], "/common/", false),
        (common, &[prefix], "/common/p/", true),
        (common, &[prefix, on], "/common/p/", false),
        (common, &[prefix, off], "/common/", false),
    ];
    for (common, keys, expected, depends_on_version) in cases {
        let text = format!("{common}\nstorage_config: {{{}}}", keys.join(", "));
        let store = config(&text).store("filesystem").unwrap();
        let found = format!("{}/{}", store.directory.unwrap().display(), store.naming.prefix);
        assert_eq!((&*found, store.depends_on_version), (expected, depends_on_version), "{text}");
    }
}

#[test]
fn two_different_buckets_depend_on_the_version() {
    for (bucket, expected) in [("a", false), ("b", true)] {
        let text =
            format!("storage_config: {{aws: {{bucketnames: a}}, object_store: {{s3: {{bucket_name: {bucket}}}}}}}");
        assert_eq!(config(&text).store("s3").unwrap().depends_on_version, expected, "{text}");
    }
}

#[test]
fn object_stores_are_found() {
    // configuration, store, prefix, delimiter, a key of the reduced file
    let cases = [
        ("common: {storage: {s3: {bucketnames: a}}}", "s3", "", ":", "bucketnames: a"),
        ("storage_config: {aws: {bucketnames: a}, object_prefix: logs}", "s3", "logs/", ":", "backend: s3"),
        (
            "storage_config: {object_store: {s3: {bucket_name: a}, storage_prefix: p/}}",
            "s3",
            "p/",
            ":",
            "bucket_name: a",
        ),
        ("storage_config: {azure: {container_name: a}}", "azure", "", "-", "backend: azure"),
        ("storage_config: {aws: {chunk_delimiter: _}}", "aws", "", "_", "backend: s3"),
        ("storage_config: {named_stores: {gcs: {cold: {bucket_name: c}}}}", "cold", "", ":", "bucket_name: c"),
    ];
    for (text, name, prefix, delimiter, key) in cases {
        let store = config(text).store(name).unwrap();
        assert_eq!((&*store.naming.prefix, store.naming.style), (prefix, NameStyle::Delimited(delimiter.to_owned())));
        assert!(store.storage_yaml.contains(key), "{}", store.storage_yaml);
        assert_eq!(store.is_object_store_block, text.contains("object_store"), "{text}");
    }
}

#[test]
fn overrides_change_retention_by_tenant() {
    let config = config("limits_config: {retention_period: 744h, unknown: 1}\nruntime_config: {file: 'a.yaml,b.yaml'}");
    assert_eq!(config.overrides_files(), ["a.yaml", "b.yaml"]);
    let files = ["overrides: {a: {retention_period: 2d}, 7: {retention_period: 3d}, b: {unknown: 2}}".to_owned()];
    let table = config.retention(&files).unwrap();
    for (tenant, days) in [("a", 2), ("7", 3), ("b", 31), ("other", 31)] {
        let period = table.for_tenant(&TenantId::new(tenant).unwrap()).retention_period.0;
        assert_eq!(period, Duration::from_secs(days * 86_400), "{tenant}");
    }
}
