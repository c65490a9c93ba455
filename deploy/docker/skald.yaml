# The configuration of docker-compose.yaml: one process with every role, objects in an S3 server, caches in Redis.
auth_enabled: false

server:
  allowed_hosts: [localhost] # against DNS rebinding; add the name of a proxy
  http_listen_port: 3100
  grpc_listen_port: 9095

common:
  path_prefix: /var/lib/skald
  replication_factor: 1 # a single process has only one replica

storage_config:
  backend: s3
  s3:
    endpoint: http://minio:9000
    bucketnames: skald
    region: us-east-1
    access_key_id: '${S3_ACCESS_KEY}'
    secret_access_key: '${S3_SECRET_KEY}'
    s3forcepathstyle: true

ingester:
  memtable_age: 1m # short, so that objects appear quickly

query_range:
  align_queries_with_step: true

cache:
  memory_size: 64MB
  redis:
    endpoint: redis:6379

limits_config:
  ingestion_rate_mb: 64
  ingestion_burst_size_mb: 128
