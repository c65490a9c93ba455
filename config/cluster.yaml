# Microservices. Every process uses this file, and a flag selects its role:
#
#   skald -config.file=config/cluster.yaml -config.expand-env -target=ingester
#
# Environment variables, all optional: JOIN_MEMBERS, INSTANCE_ADDR, S3_ENDPOINT, S3_BUCKET, S3_ACCESS_KEY,
# S3_SECRET_KEY, CACHE_DIR, REDIS_ENDPOINT, ZONE, OVERRIDES, TAIL_PROXY_URL, FRONTEND_ADDRESS,
# ALERTMANAGER_URL.

# Every request names its tenant in X-Scope-OrgID.
auth_enabled: true

server:
  http_listen_port: 3100
  grpc_listen_port: 9095
  graceful_shutdown_timeout: 30s # time for running requests to finish at shutdown

common:
  path_prefix: /var/lib/skald
  replication_factor: 3 # each line goes to three ingesters; one may fail
  instance_addr: "${INSTANCE_ADDR:-}" # empty: detected from the network
  ring:
    heartbeat_timeout: 1m # an ingester without a heartbeat for this long counts as failed
    zone_awareness_enabled: false # true: replicas go to different zones; set availability_zone below

memberlist:
  join_members: ["${JOIN_MEMBERS:-dns+skald-gossip.default.svc:7946}"]
  bind_port: 7946
  cluster_label: skald # processes with another label are ignored

storage_config:
  backend: s3
  s3:
    endpoint: "${S3_ENDPOINT:-http://127.0.0.1:9000}"
    bucketnames: "${S3_BUCKET:-skald}"
    region: us-east-1
    access_key_id: "${S3_ACCESS_KEY:-}" # both empty: taken from the environment or the instance's role
    secret_access_key: "${S3_SECRET_KEY:-}"
    s3forcepathstyle: true # true for MinIO and most other servers, false for Amazon

ingester:
  memtable_size: 64MB
  memtable_age: 5m
  lifecycler:
    availability_zone: "${ZONE:-}"
    unregister_on_shutdown: true # false: a restart moves no streams
  wal:
    fsync: true # sync each push to disk before acknowledging it
    disk_full_threshold: 0.9 # pushes are rejected above this usage, unless 2 GB are free

querier:
  max_concurrent: 4 # about two per core

frontend:
  tail_proxy_url: "${TAIL_PROXY_URL:-http://skald-querier.default.svc:3100}" # the queriers, which serve live tails

query_range:
  align_queries_with_step: true # improves the cache hit rate of dashboards

cache:
  memory_size: 256MB
  disk:
    directory: "${CACHE_DIR:-}" # one per process; survives restarts; empty: no disk cache
    size: 10GB
  redis:
    endpoint: "${REDIS_ENDPOINT:-}" # empty: no Redis; several addresses: a Redis Cluster

compactor:
  compaction_interval: 1m
  retention_enabled: false # true: limits_config.retention_period and retention_stream take effect

ruler:
  alertmanager_url: "${ALERTMANAGER_URL:-}" # comma-separated; empty: alerts are only displayed
  evaluation:
    query_frontend:
      address: "${FRONTEND_ADDRESS:-skald-query-frontend.default.svc:3100}" # runs the queries of rules

limits_config:
  ingestion_rate_mb: 4
  ingestion_burst_size_mb: 32
  max_global_streams_per_user: 5000
  split_queries_by_interval: 1h

runtime_config:
  file: "${OVERRIDES:-}" # for example config/overrides.yaml; reloaded when it changes
