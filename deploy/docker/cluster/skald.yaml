# The configuration of every process in docker-compose.cluster.yaml. Its name in the ring is its host name.
auth_enabled: false

server:
  allowed_hosts: [localhost] # against DNS rebinding; add the name of a proxy
  http_listen_port: 3100
  grpc_listen_port: 9095

common:
  path_prefix: /var/lib/skald # each process has its own
  replication_factor: 3

memberlist:
  bind_port: 7946
  join_members: ["ingester-1:7946", "ingester-2:7946", "ingester-3:7946"]

storage_config:
  backend: '${STORE}'
  filesystem:
    directory: /var/lib/skald-store/objects # all processes share it
  s3:
    endpoint: http://s3:9000
    bucketnames: skald
    region: us-east-1
    access_key_id: '${S3_ACCESS_KEY}'
    secret_access_key: '${S3_SECRET_KEY}'
    s3forcepathstyle: true

ingester:
  memtable_age: 1m # short, so that objects appear quickly
  lifecycler:
    unregister_on_shutdown: false # a restart moves no streams

frontend:
  tail_proxy_url: http://querier:3100

ruler:
  evaluation:
    query_frontend:
      address: query-frontend:3100

query_range:
  align_queries_with_step: true

cache:
  memory_size: 64MB

limits_config:
  ingestion_rate_mb: 64
  ingestion_burst_size_mb: 128
