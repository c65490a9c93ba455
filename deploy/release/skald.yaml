# Skald as a service of this machine, everything in one process. After a change:
#
#   sudo skald -config.file=/etc/skald/skald.yaml -verify-config && sudo systemctl restart skald
#
# Every setting is in /usr/share/doc/skald/configuration.md.

# Off: all requests belong to the tenant `fake`. On: every request names its tenant in X-Scope-OrgID.
auth_enabled: false

server:
  # Nobody must log in: whoever reaches this port can read and push. 0.0.0.0 opens it to other machines.
  http_listen_address: 127.0.0.1
  http_listen_port: 3100
  grpc_listen_address: 127.0.0.1 # calls between the processes of a cluster

common:
  # The write-ahead log in wal/, stored objects in objects/. Another folder needs ReadWritePaths= in the unit.
  path_prefix: /var/lib/skald
  # memory_limit: 1GB

storage_config:
  backend: filesystem

# Lines are kept for ever, unless this and retention_period below are set.
# compactor:
#   retention_enabled: true

limits_config:
  # retention_period: 30d
  # The defaults protect a shared cluster; one user on one machine wants more.
  ingestion_rate_mb: 64
  ingestion_burst_size_mb: 128
  per_stream_rate_limit: 64MB
  per_stream_rate_limit_burst: 128MB
  max_global_streams_per_user: 200000
