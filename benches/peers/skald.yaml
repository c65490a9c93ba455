# Skald as run.sh starts it, alone or as one process of a cluster. Each process has its own loopback address.
# `--check` has many tenants, and covers the results cache.
auth_enabled: ${CHECK:-false}
server:
  http_listen_address: ${ADDRESS}
  http_listen_port: 23100
  grpc_listen_port: 23101
  log_level: warn
memberlist:
  bind_port: 23102
  join_members: [${MEMBERS:-}]
common:
  instance_addr: ${ADDRESS}
  path_prefix: ${ADDRESS}
  replication_factor: ${REPLICAS}
  ring:
    instance_id: ${ADDRESS}
storage_config:
  filesystem: {directory: stored}
compactor:
  # In a backfill, folds run only on request, so that their CPU time is never charged to a flush or a query.
  compaction_interval: ${COMPACTION_INTERVAL:-24h}
  retention_enabled: ${RETENTION:-true}
query_range:
  cache_results: ${CHECK:-false}
limits_config:
  # Hours of old lines arrive in seconds.
  reject_old_samples: false
  ingestion_rate_mb: 4000
  ingestion_burst_size_mb: 4000
  per_stream_rate_limit: 4GB
  per_stream_rate_limit_burst: 4GB
  max_global_streams_per_user: 0
  max_query_series: ${SERIES:-1000000}
  query_timeout: 10m
  # The rules hide no pushed line, but every query and fold must take them into account. Each suite has streams that
  # one of them selects.
  retention_period: 8760h
  retention_stream:
    - {selector: '{namespace=~"ns-3|legacy|team-7"}', priority: 1, period: 4380h}
    - {selector: '{log_retention="short"}', priority: 1, period: 4380h}
