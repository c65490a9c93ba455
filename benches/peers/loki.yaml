# Loki as run.sh starts it, alone or as one process of a cluster. Each process has its own loopback address.
auth_enabled: false
analytics:
  reporting_enabled: false
server:
  http_listen_address: ${ADDRESS}
  http_listen_port: 23100
  grpc_listen_address: ${ADDRESS}
  grpc_listen_port: 23101
  grpc_server_max_recv_msg_size: 100000000
  grpc_server_max_send_msg_size: 100000000
  http_server_write_timeout: 10m
  log_level: warn
memberlist:
  bind_addr: [${ADDRESS}]
  bind_port: 23102
  advertise_addr: ${ADDRESS}
  advertise_port: 23102
  join_members: [${MEMBERS}]
common:
  instance_addr: ${ADDRESS}
  path_prefix: ${ADDRESS}
  replication_factor: ${REPLICAS}
  compactor_grpc_address: ${COMPACTOR}
  ring:
    instance_id: ${ADDRESS}
    instance_addr: ${ADDRESS}
    kvstore: {store: "${RING}"}
storage_config:
  use_thanos_objstore: true
  object_store:
    filesystem: {dir: stored}
schema_config:
  configs:
    - {from: 2024-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}
ingester:
  # The default, gzip, stores fewer bytes but costs more CPU time.
  chunk_encoding: snappy
  lifecycler:
    min_ready_duration: 0s
frontend:
  encoding: protobuf
  scheduler_address: "${SCHEDULER}"
frontend_worker:
  scheduler_address: "${SCHEDULER}"
query_range:
  cache_results: false
limits_config:
  # Hours of old lines arrive in seconds. At their real rate no stream would be sharded.
  reject_old_samples: false
  ingestion_rate_mb: 4000
  ingestion_burst_size_mb: 4000
  per_stream_rate_limit: 4GB
  per_stream_rate_limit_burst: 4GB
  shard_streams: {enabled: false}
  max_global_streams_per_user: 0
  max_query_series: 1000000
  query_timeout: 10m
