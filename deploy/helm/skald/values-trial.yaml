# A trial on one node: three ingesters and one of every other component, with a shared volume as object store.
# See docs/minikube.md.
#
#   helm install skald deploy/helm/skald -f deploy/helm/skald/values-trial.yaml --wait
authEnabled: false
storage: {backend: filesystem, sharedVolume: {size: 5Gi}}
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
replicated: {volume: {size: 2Gi}, resources: {requests: {cpu: 50m, memory: 128Mi}, limits: {memory: 1Gi}}}
