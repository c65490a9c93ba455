# All roles in one process:
#
#   skald -config.file=config/single.yaml
#
# Omitted settings have their defaults. `-print-config-stderr` prints all settings.

# false: all requests belong to the tenant `fake`. true: every request names its tenant in X-Scope-OrgID.
auth_enabled: false

server:
  # Nobody must log in, so only this machine is let in. 0.0.0.0 opens the ports to other machines.
  http_listen_address: 127.0.0.1
  http_listen_port: 3100 # pushes, queries, status pages
  grpc_listen_port: 9095 # OpenTelemetry exporters; in a cluster also the calls between processes

common:
  path_prefix: ./data # the write-ahead log in wal/, stored objects in objects/
  replication_factor: 1 # a single process has only one replica

storage_config:
  backend: filesystem

ingester:
  memtable_size: 64MB # flush at this size; a larger value uses more memory and creates fewer objects
  memtable_age: 5m # flush at this age, regardless of size

cache:
  memory_size: 64MB # shared by stored data and query results

limits_config:
  # Loki's defaults protect a shared cluster, and are too low for a single user.
  ingestion_rate_mb: 64
  ingestion_burst_size_mb: 128
  per_stream_rate_limit: 64MB
  per_stream_rate_limit_burst: 128MB
  max_global_streams_per_user: 200000
  reject_old_samples: false # the default refuses lines that are older than a week
  max_query_length: 0s # the default refuses queries over more than 30 days
