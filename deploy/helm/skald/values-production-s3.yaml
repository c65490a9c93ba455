# Production on S3, in one of four sizes; see docs/production-s3.md.
#
# Set size, bucket, region and zones in a copy, then:
#
#   helm install skald deploy/helm/skald -f production.yaml
#
# Uncompressed lines per day, with the busiest hour at four times the mean: small up to 100 GB, medium up to
# 1 TB, large up to 5 TB, xlarge up to 10 TB. The number of queriers depends on the query load, so watch the queue.
size: small

# A Secret that you create, with S3_ACCESS_KEY, S3_SECRET_KEY and optionally REDIS_PASSWORD. Leave it empty
# to use the pod's role instead (serviceAccount.annotations).
existingSecret: skald-credentials

storage:
  backend: s3
  s3: {region: us-east-1, bucket: skald, forcePathStyle: false}

# With redisEndpoint, all queriers share cached results and pages. Without it, each has only its own cache.
# The disk cache of queriers and frontends lies on the node's disk, of which several pods may share 20 GiB. If you
# enlarge it, raise their requests of ephemeral-storage below.
cache: {memorySize: 1GB, diskSize: 4GB, redisEndpoint: ""}

# kube-prometheus-stack ignores monitors and rules that lack the name of its own Helm release in this label.
monitoring:
  serviceMonitor: {enabled: true, labels: &prometheus {release: kube-prometheus-stack}}
  rules: {enabled: true, labels: *prometheus}
  dashboard: {enabled: true}

config:
  limits_config:
    ingestion_rate_mb: 16
    ingestion_burst_size_mb: 32
    max_global_streams_per_user: 100000
    reject_old_samples_max_age: 1w

components:
  ingester:
    # Each replica of a line goes to a different availability zone. Enter the zones of your region.
    zones: &zones
      - {name: zone-a, nodeSelector: {topology.kubernetes.io/zone: us-east-1a}}
      - {name: zone-b, nodeSelector: {topology.kubernetes.io/zone: us-east-1b}}
      - {name: zone-c, nodeSelector: {topology.kubernetes.io/zone: us-east-1c}}
  # The three commented lines keep more traffic in its zone, with at least one pod in each; see docs/zones.md.
  # distributor: {zones: *zones}
  # indexGateway: {zones: *zones}
  querier:
    # zones: *zones
    resources: {requests: {ephemeral-storage: 4608Mi}}
  queryFrontend:
    resources: {requests: {ephemeral-storage: 4608Mi}}

sizes:
  small:
    gateway: {replicas: 2, resources: {requests: {cpu: 100m, memory: 64Mi}, limits: {memory: 256Mi}}}
    distributor: {replicas: 2, resources: {requests: {cpu: 150m}}}
    ingester:
      replicas: 3
      volume: {size: 20Gi}
      resources: {requests: {cpu: 250m, memory: 1Gi}, limits: {memory: 2Gi}}
    querier: {replicas: 2, resources: {requests: {cpu: 250m}}}
    queryFrontend: {replicas: 2, resources: {requests: {cpu: 100m}}}
    indexGateway: {resources: {requests: {cpu: 100m}}}
    compactor: {resources: {requests: {cpu: 250m}}}
  medium:
    gateway: {replicas: 3, resources: {requests: {cpu: 250m, memory: 128Mi}, limits: {memory: 512Mi}}}
    distributor:
      autoscaling: {enabled: true, minReplicas: 3, maxReplicas: 9}
      resources: {requests: {cpu: 500m, memory: 512Mi}, limits: {memory: 2Gi}}
    ingester:
      replicas: 6
      volume: {size: 50Gi}
      resources: {requests: {cpu: 500m, memory: 2Gi}, limits: {memory: 4Gi}}
    querier:
      autoscaling: {enabled: true, minReplicas: 3, maxReplicas: 16}
      resources: {requests: {cpu: "1", memory: 3Gi}, limits: {memory: 6Gi}}
    queryFrontend: {replicas: 2}
    compactor: {replicas: 2, resources: {requests: {cpu: 500m, memory: 2Gi}, limits: {memory: 4Gi}}}
  large:
    gateway: {replicas: 4, resources: {requests: {cpu: 500m, memory: 256Mi}, limits: {memory: 512Mi}}}
    distributor:
      autoscaling: {enabled: true, minReplicas: 6, maxReplicas: 24}
      resources: {requests: {cpu: "1", memory: 1Gi}, limits: {memory: 3Gi}}
    ingester:
      replicas: 15
      volume: {size: 100Gi}
      resources: {requests: {cpu: "1", memory: 4Gi}, limits: {memory: 8Gi}}
    querier:
      autoscaling: {enabled: true, minReplicas: 6, maxReplicas: 60}
      resources: {requests: {cpu: "2", memory: 6Gi}, limits: {memory: 12Gi}}
    queryFrontend: {replicas: 4}
    queryScheduler: {resources: {requests: {cpu: 500m, memory: 256Mi}, limits: {memory: 1Gi}}}
    indexGateway: {replicas: 3, resources: {requests: {cpu: "1", memory: 2Gi}, limits: {memory: 4Gi}}}
    compactor:
      autoscaling: {enabled: true, minReplicas: 2, maxReplicas: 4}
      resources: {requests: {cpu: 2500m, memory: 4Gi}, limits: {memory: 8Gi}}
  xlarge:
    gateway: {replicas: 6, resources: {requests: {cpu: 500m, memory: 256Mi}, limits: {memory: 512Mi}}}
    distributor:
      autoscaling: {enabled: true, minReplicas: 6, maxReplicas: 24}
      resources: {requests: {cpu: "2", memory: 1Gi}, limits: {memory: 3Gi}}
    ingester:
      replicas: 24
      volume: {size: 100Gi}
      resources: {requests: {cpu: 1250m, memory: 4Gi}, limits: {memory: 8Gi}}
    querier:
      autoscaling: {enabled: true, minReplicas: 12, maxReplicas: 60}
      resources: {requests: {cpu: "2", memory: 6Gi}, limits: {memory: 12Gi}}
    queryFrontend: {replicas: 4}
    queryScheduler: {resources: {requests: {cpu: 500m, memory: 256Mi}, limits: {memory: 1Gi}}}
    indexGateway: {replicas: 3, resources: {requests: {cpu: "1", memory: 2Gi}, limits: {memory: 4Gi}}}
    compactor:
      autoscaling: {enabled: true, minReplicas: 3, maxReplicas: 6}
      resources: {requests: {cpu: 3500m, memory: 8Gi}, limits: {memory: 16Gi}}
