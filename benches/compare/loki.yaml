# The Loki that import.py compares with. Paths are relative to its working directory.
auth_enabled: false
analytics:
  reporting_enabled: false
server:
  http_listen_address: 127.77.1.1
  grpc_listen_address: 127.77.1.1
  log_level: warn
memberlist:
  bind_addr: [127.77.1.1]
common:
  instance_addr: 127.77.1.1
  path_prefix: loki
  replication_factor: 1
  ring:
    kvstore: {store: inmemory}
storage_config:
  use_thanos_objstore: true
  object_store:
    filesystem: {dir: loki/objects}
schema_config:
  configs:
    - {from: 2024-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}
ingester:
  lifecycler:
    min_ready_duration: 0s
frontend:
  # `approx_topk` needs this and `shard_aggregations`.
  encoding: protobuf
limits_config:
  shard_aggregations: [approx_topk]
  # The servers detect different levels, so lines pushed to each would differ.
  discover_log_levels: false
  max_query_series: 100000
  ingestion_rate_mb: 4000
  ingestion_burst_size_mb: 4000
  # Loki orders the series of a split query differently. With 1h, the time of day would decide whether it splits.
  split_queries_by_interval: 30m
