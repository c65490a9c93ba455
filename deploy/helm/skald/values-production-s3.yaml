# Production on S3, in one of four sizes; see docs/production-s3.md.
#
# Set size, bucket, region and zones in a copy, then:
#
#   helm install skald deploy/helm/skald -f production.yaml
#
# Choose the size by the uncompressed logs that you ingest per day: small up to 100 GB, medium up to 1 TB, large up to
# 5 TB, xlarge up to 10 TB. Each assumes a peak hour at three times the mean rate. The number of queriers depends on the
# query load instead, so watch the query scheduler's queue.
size: small

# A Secret that you create, with S3_ACCESS_KEY, S3_SECRET_KEY and optionally REDIS_PASSWORD. Leave it empty
# to use the pod's IAM role instead (serviceAccount.annotations).
existingSecret: skald-credentials

storage:
  backend: s3
  s3: {region: us-east-1, bucket: skald, forcePathStyle: false}

# With redisEndpoint, all queriers share cached results and log data. Without it, each has only its own cache.
# The disk cache of queriers and frontends uses the node's ephemeral storage, and is sized so that several pods fit on a
# disk of 20 GiB. If you enlarge the cache, raise their ephemeral-storage requests below.
cache: {memorySize: 1GB, diskSize: 4GB, redisEndpoint: ""}

# The gRPC and gossip ports have no users, so only this release's pods may reach them.
# With gateway.basicAuthSecret, the HTTP ports have none either: list Prometheus and their other clients in httpFrom.
networkPolicy: {enabled: true}

# kube-prometheus-stack ignores ServiceMonitors and PrometheusRules unless this label has the name of its Helm release.
monitoring:
  serviceMonitor: {enabled: true, labels: &prometheus {release: kube-prometheus-stack}}
  # For links that a pager can open, set runbookUrl to the web address of your copy of docs/runbooks.md.
  rules: {enabled: true, labels: *prometheus, runbookUrl: ""}
  dashboard: {enabled: true}

config:
  # Each size below sets a tenant's rate and stream limits. Values here take precedence.
  limits_config:
    reject_old_samples_max_age: 1w
    # Lines are kept forever unless both this period and retention_enabled are set.
    # retention_period: 30d
  # compactor: {retention_enabled: true}
  # ruler: {alertmanager_url: "http://alertmanager-operated.monitoring.svc:9093"}

# Every component is pinned to availability zones. This reduces cross-zone traffic, and lets skald_cross_zone_bytes_total
# measure it; see docs/high-availability.md. Replica counts are rounded up, so that each of a component's zones has the
# same number.
components:
  ingester:
    # Each replica of a line goes to a different availability zone. Enter the zones of your region.
    zones: &zones
      - &a {name: zone-a, nodeSelector: {topology.kubernetes.io/zone: us-east-1a}}
      - &b {name: zone-b, nodeSelector: {topology.kubernetes.io/zone: us-east-1b}}
      - {name: zone-c, nodeSelector: {topology.kubernetes.io/zone: us-east-1c}}
  distributor: {zones: *zones}
  kafka: {zones: *zones}
  querier:
    zones: *zones
    resources: {requests: {ephemeral-storage: 4608Mi}}
    # Percent of the CPU request. Queries come in bursts, and a lower target would add pods for each burst.
    autoscaling: {targetCPU: 200}
  indexGateway: {zones: *zones, resources: {requests: {cpu: 25m}}}
  # These components cause little traffic, so two zones are enough to survive a zone outage.
  queryFrontend:
    zones: &pair [*a, *b]
    resources: {requests: {cpu: 50m, memory: 1280Mi, ephemeral-storage: 4608Mi}}
  queryScheduler: {zones: *pair, resources: {requests: {cpu: 25m}}}
  compactor: {zones: *pair}
  ruler: {zones: *pair, resources: {requests: {cpu: 25m}}}

# docs/decisions/sizes.md explains the resource requests. A tenant's rate limit is at least
# four times the size's mean rate.
sizes:
  small:
    config:
      limits_config: {ingestion_rate_mb: 16, ingestion_burst_size_mb: 32, max_global_streams_per_user: 100000}
    gateway: {replicas: 2, resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 256Mi}}}
    distributor: {replicas: 3, resources: {requests: {cpu: 75m}}}
    ingester:
      replicas: 3
      volume: {size: 20Gi}
      resources: {requests: {cpu: 175m, memory: 512Mi}, limits: {memory: 2Gi}}
    querier: {replicas: 2, zones: *pair, resources: {requests: {cpu: 100m, memory: 1664Mi}}}
    indexGateway: {zones: *pair}
    compactor: {replicas: 2, resources: {requests: {cpu: 50m, memory: 640Mi}}}
  medium:
    config:
      limits_config: {ingestion_rate_mb: 48, ingestion_burst_size_mb: 96, max_global_streams_per_user: 100000}
    gateway: {replicas: 3, resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 512Mi}}}
    distributor:
      autoscaling: {enabled: true, minReplicas: 3, maxReplicas: 9}
      resources: {requests: {cpu: 300m, memory: 384Mi}, limits: {memory: 2Gi}}
    ingester:
      replicas: 6
      volume: {size: 50Gi}
      resources: {requests: {cpu: 400m, memory: 512Mi}, limits: {memory: 4Gi}}
    querier:
      autoscaling: {enabled: true, minReplicas: 3, maxReplicas: 18}
      resources: {requests: {cpu: 250m, memory: 2Gi}, limits: {memory: 6Gi}}
    compactor: {replicas: 2, resources: {requests: {cpu: 350m, memory: 1792Mi}, limits: {memory: 4Gi}}}
  large:
    config:
      limits_config:
        ingestion_rate_mb: 224
        ingestion_burst_size_mb: 128
        max_global_streams_per_user: 250000
        ingestion_tenant_shard_size: 15
    gateway: {replicas: 4, resources: {requests: {cpu: 375m, memory: 256Mi}, limits: {memory: 512Mi}}}
    distributor:
      autoscaling: {enabled: true, minReplicas: 6, maxReplicas: 24}
      resources: {requests: {cpu: 700m, memory: 1Gi}, limits: {memory: 3Gi}}
    ingester:
      replicas: 15
      volume: {size: 100Gi}
      resources: {requests: {cpu: 750m, memory: 1Gi}, limits: {memory: 8Gi}}
    querier:
      autoscaling: {enabled: true, minReplicas: 6, maxReplicas: 60}
      resources: {requests: {cpu: 550m, memory: 3Gi}, limits: {memory: 12Gi}}
    queryFrontend: {replicas: 4, resources: {requests: {cpu: 100m}}}
    queryScheduler: {resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {memory: 1Gi}}}
    indexGateway: {replicas: 3, resources: {requests: {cpu: 250m, memory: 1Gi}, limits: {memory: 4Gi}}}
    compactor:
      autoscaling: {enabled: true, minReplicas: 2, maxReplicas: 4}
      resources: {requests: {cpu: 1700m, memory: 4Gi}, limits: {memory: 8Gi}}
  xlarge:
    config:
      limits_config:
        ingestion_rate_mb: 448
        ingestion_burst_size_mb: 128
        max_global_streams_per_user: 500000
        ingestion_tenant_shard_size: 24
    gateway: {replicas: 6, resources: {requests: {cpu: 500m, memory: 256Mi}, limits: {memory: 512Mi}}}
    distributor:
      autoscaling: {enabled: true, minReplicas: 6, maxReplicas: 24}
      resources: {requests: {cpu: 1400m, memory: 1Gi}, limits: {memory: 3Gi}}
    ingester:
      replicas: 24
      volume: {size: 100Gi}
      resources: {requests: {cpu: 925m, memory: 1Gi}, limits: {memory: 8Gi}}
    querier:
      autoscaling: {enabled: true, minReplicas: 12, maxReplicas: 60}
      resources: {requests: {cpu: 550m, memory: 3Gi}, limits: {memory: 12Gi}}
    queryFrontend: {replicas: 4, resources: {requests: {cpu: 100m}}}
    queryScheduler: {resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {memory: 1Gi}}}
    indexGateway: {replicas: 3, resources: {requests: {cpu: 250m, memory: 1Gi}, limits: {memory: 4Gi}}}
    compactor:
      autoscaling: {enabled: true, minReplicas: 4, maxReplicas: 6}
      resources: {requests: {cpu: 1700m, memory: 8Gi}, limits: {memory: 16Gi}}
