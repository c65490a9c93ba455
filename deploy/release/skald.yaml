# Skald as a system service, with all roles in one process. After a change, run:
#
#   sudo skald -config.file=/etc/skald/skald.yaml -verify-config && sudo systemctl restart skald
#
# All settings are described in /usr/share/doc/skald/configuration.md.

# false: all requests belong to the tenant `fake`. true: every request names its tenant in X-Scope-OrgID.
auth_enabled: false

server:
  # There is no authentication: anyone who reaches this port can query and push. 0.0.0.0 opens it to other machines.
  http_listen_address: 127.0.0.1
  http_listen_port: 3100
  grpc_listen_address: 127.0.0.1 # OpenTelemetry exporters; in a cluster also the calls between processes

common:
  # Holds the write-ahead log in wal/ and objects in objects/. Another directory needs ReadWritePaths= in the unit.
  path_prefix: /var/lib/skald
  # memory_limit: 1GB

storage_config:
  backend: filesystem

# Lines are kept forever unless you set both this and retention_period below.
# compactor:
#   retention_enabled: true

limits_config:
  # retention_period: 30d
  # The defaults protect a shared cluster, and are too low for a single user.
  ingestion_rate_mb: 64
  ingestion_burst_size_mb: 128
  per_stream_rate_limit: 64MB
  per_stream_rate_limit_burst: 128MB
  max_global_streams_per_user: 200000
  reject_old_samples: false # the first upload of a journal has lines of any age
