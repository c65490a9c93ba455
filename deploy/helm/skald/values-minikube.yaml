# A single node without high availability: three ingesters, one of every other component, an S3 server and Redis.
# The S3 server is SeaweedFS, unless `minio.image` names MinIO, as in docs/minikube.md.
authEnabled: false
minio: {enabled: true, volume: {size: 5Gi}}
redis: {enabled: true}
gateway: {replicas: 1}
cache: {memorySize: 64MB}
config:
  limits_config:
    ingestion_rate_mb: 32
    ingestion_burst_size_mb: 64
defaults:
  replicas: 1
  resources: {requests: {cpu: 20m, memory: 64Mi}, limits: {memory: 512Mi}}
components:
  distributor: {resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 512Mi}}}
  ingester: {volume: {size: 2Gi}, resources: {requests: {cpu: 50m, memory: 128Mi}, limits: {memory: 768Mi}}}
  querier: {resources: {requests: {cpu: 50m, memory: 128Mi}, limits: {memory: 768Mi}}}
  queryFrontend: {resources: {requests: {cpu: 20m, memory: 64Mi}, limits: {memory: 512Mi}}}
  indexGateway: {resources: {requests: {cpu: 20m, memory: 64Mi}, limits: {memory: 512Mi}}}
  compactor: {resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 512Mi}}}
  ruler: {volume: {size: 1Gi}}
