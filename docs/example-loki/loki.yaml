# The configuration of a small Loki, for the commands of docs/migrating-from-loki.md and docs/in-lokis-place.md.
# Its bucket is in chunks/, written by `cargo run -p skald-loki-writer --example docs`.
auth_enabled: true
common:
  path_prefix: loki
  replication_factor: 1
  ring:
    kvstore: {store: inmemory}
  storage:
    filesystem:
      chunks_directory: loki/chunks
      rules_directory: loki/rules
schema_config:
  configs:
    - {from: 2024-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}
ingester:
  chunk_idle_period: 30m
runtime_config:
  file: loki/overrides.yaml
