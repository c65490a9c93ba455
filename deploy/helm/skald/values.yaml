# -- `microservices`: every role is a workload of its own. `single`: one process with one volume.
mode: microservices
# -- Instead of the chart's name in the names of objects.
nameOverride: ""
# -- Instead of `<release>-skald` in the names of objects.
fullnameOverride: ""

image:
  # -- Where the image lies, such as `registry.example.com/observability`; empty: the node's default.
  registry: ""
  # -- Build it with `deploy/docker/Dockerfile`.
  repository: skald
  # -- Empty: the chart's appVersion.
  tag: ""
  # -- `sha256:…`, goes before the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # -- Names of Secrets for the registry.
  pullSecrets: []

# -- The YAML file of every process, with the keys of `config/cluster.yaml`; laid over what the chart
# itself sets (ports, ring, object store, caches).
config: {}
# -- Limits of tenants that differ, as below `overrides` in `config/overrides.yaml`; read again while running.
overrides: {}
# -- Copies of every line: 1, 3 or 5. Mode `single` always has 1.
replicationFactor: 3
# -- Requests name their tenant in `X-Scope-OrgID`; off: everything belongs to the tenant `fake`.
authEnabled: true

closed:
  # -- TLS on every port and call, encrypted gossip, and a login for every request; see `docs/security.md`.
  enabled: false
  # -- A Secret with `users.yaml` and `gossip.keys`, and the tokens `metrics.token` for the ServiceMonitor and `test.token`
  # for `helm test`. `deploy/secrets.sh` makes all four.
  secret: ""
  # -- A Secret with `tls.crt`, `tls.key` and `ca.crt`. The certificate serves as a server's and as a client's, and names
  # `<full name>.<namespace>.svc` and the Services that clients call.
  tlsSecret: ""
  # -- In its place, an issuer of cert-manager: `{name, kind}`. Any certificate of its CA counts as a member's.
  issuerRef: {}
  # -- More host names for the certificate of cert-manager.
  extraNames: []
  # -- Closes a running cluster in three upgrades: `accept`, `send`, `none`. Only the last refuses anybody.
  transition: none

storage:
  # -- `s3`, or `filesystem`: a directory in the volume of mode `single`.
  backend: s3
  s3:
    # -- URL, or `host:port`; empty: Amazon's of the region.
    endpoint: ""
    region: us-east-1
    # -- The bucket. It must exist.
    bucket: skald
    # -- Key and secret, kept in a Secret that the chart makes. Both empty, and no `existingSecret`: the
    # pod's role (such as IRSA through `serviceAccount.annotations`).
    accessKeyId: ""
    secretAccessKey: ""
    # -- `endpoint/bucket/key` instead of `bucket.endpoint/key`; MinIO and most others need it.
    forcePathStyle: false
    # -- Plain HTTP to an endpoint without a scheme.
    insecure: false

cache:
  # -- Bytes of stored pages and results in each process.
  memorySize: 256MB
  # -- Bytes of them on the disk of each pod, beside its other data; `0`: none. Saves requests to the bucket.
  diskSize: "0"
  # -- `host:port` of Redis servers, separated by commas; or one node or configuration endpoint of a Redis Cluster. Empty: no Redis.
  redisEndpoint: ""
  # -- Kept in a Secret that the chart makes.
  redisPassword: ""

# -- A Secret with the keys `S3_ACCESS_KEY`, `S3_SECRET_KEY` and `REDIS_PASSWORD` (each may be missing)
# instead of the one that the chart makes.
existingSecret: ""

serviceAccount:
  create: true
  # -- Empty: the full name.
  name: ""
  annotations: {}

# -- Who runs the processes of every pod, those of nginx, MinIO, Redis and `helm test` too, and which group may write to
# volumes. `null` leaves a key out. Fits the policy `restricted`.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

openshift:
  # -- Leaves `runAsUser`, `runAsGroup` and `fsGroup` out, so that pods get ids of their namespace's range. `null`: where the
  # cluster says that it is OpenShift, which `helm template` cannot see.
  enabled: null

# -- What every component has unless its own block below says otherwise. On which nodes pods run holds for those of nginx,
# MinIO, Redis and `helm test` as well.
defaults:
  replicas: 2
  # -- Flags after the chart's own, such as `-server.log_level=debug`.
  extraArgs: []
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  # -- Instead of the chart's: pods of one component on different nodes where possible.
  affinity: {}
  # -- Over zones of nodes, on a best-effort basis; `[]`: none.
  topologySpread:
    - {topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway}
    - {topologyKey: kubernetes.io/hostname, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway}
  priorityClassName: ""
  # -- Longer than `server.graceful_shutdown_timeout`.
  terminationGracePeriodSeconds: 60
  # -- Pods of one component that may be away at once, by drains and by rollouts.
  maxUnavailable: 1
  # -- Only for components without a volume; others are scaled as `docs/upgrade-and-scale-down.md` says.
  autoscaling: {enabled: false, minReplicas: 2, maxReplicas: 10, targetCPU: 70}
  # -- With a size the component is a StatefulSet with a volume for each pod, else a Deployment.
  volume: {size: "", storageClass: "", accessModes: [ReadWriteOnce]}
  # -- Only with a volume: a StatefulSet per entry `{name, nodeSelector}`; replicas are spread over them.
  zones: []
  # -- Status pages that the gateway shows, for GET only.
  pages: []
  # -- Paths that gateway and Ingress lead to the component; with a slash at the end: all below.
  paths: []
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}

# -- The components of mode `microservices`. The key is the role, `queryFrontend` for `-target=query-frontend`.
components:
  # -- Accepts pushes and sends each line to its ingesters.
  distributor:
    paths: [/loki/api/v1/push, /api/prom/push, /otlp/v1/logs]
    pages: [/distributor/ring]
    resources: {requests: {cpu: 500m, memory: 256Mi}, limits: {memory: 1Gi}}
  # -- Holds recent lines in a write-ahead log, until they are objects in the bucket.
  ingester:
    replicas: 3
    volume: {size: 10Gi}
    terminationGracePeriodSeconds: 300
    pages: [/ring, /memberlist]
    resources: {requests: {cpu: 500m, memory: 1Gi}, limits: {memory: 2Gi}}
  # -- Runs the parts of queries.
  querier:
    paths: [/loki/api/v1/tail, /api/prom/tail]
    resources: {requests: {cpu: "1", memory: 1Gi}, limits: {memory: 3Gi}}
  # -- Answers the query API, and has the page for searching.
  queryFrontend:
    paths: [/loki/api/v1/, /api/prom/, /assets/]
    pages: [/, /status]
    resources: {requests: {cpu: 200m, memory: 512Mi}, limits: {memory: 2Gi}}
  # -- Queues the parts of queries, fairly among tenants.
  queryScheduler:
    pages: [/scheduler/ring]
  # -- Knows which objects of the bucket a query must read.
  indexGateway:
    pages: [/indexgateway/ring]
    resources: {requests: {cpu: 200m, memory: 256Mi}, limits: {memory: 1Gi}}
  # -- Folds flushed objects into few large ones. A second one waits for the first to fail.
  compactor:
    replicas: 1
    paths: [/loki/api/v1/delete]
    pages: [/compactor/ring]
    resources: {requests: {cpu: 500m, memory: 512Mi}, limits: {memory: 2Gi}}
  # -- Evaluates alerting and recording rules; `config.ruler` says whom it tells. Its volume holds recorded
  # samples that wait for their receiver.
  ruler:
    volume: {size: 1Gi}
    paths: [/loki/api/v1/rules, /loki/api/v1/rules/, /api/prom/rules, /api/prom/rules/, /prometheus/api/v1/rules, /prometheus/api/v1/alerts]
    pages: [/ruler/ring]

# -- The name of one of `sizes`.
size: ""
# -- By name: blocks that go over those of `components`. `values-production-s3.yaml` has three.
sizes: {}

# -- The one component of mode `single`; keys as in `defaults`.
single:
  replicas: 1
  volume: {size: 20Gi}
  terminationGracePeriodSeconds: 300
  paths: [/loki/api/v1/, /api/prom/, /assets/, /otlp/v1/logs, /prometheus/api/v1/rules, /prometheus/api/v1/alerts]
  pages: [/, /status, /ring]
  resources: {requests: {cpu: 500m, memory: 512Mi}, limits: {memory: 2Gi}}

gateway:
  # -- One address for agents and Grafana: nginx, which leads each path to its component.
  enabled: true
  replicas: 2
  image: docker.io/nginxinc/nginx-unprivileged:1.28-alpine
  # -- Its port for HTTP. With `closed.enabled` it has 443 for HTTPS, and this one only during `closed.transition`.
  port: 80
  # -- Type of its Service.
  serviceType: ClusterIP
  # -- A Secret with the key `.htpasswd`. Users must then log in, and their name is the tenant, whatever
  # `X-Scope-OrgID` says.
  basicAuthSecret: ""
  # -- Larger bodies are refused with 413; not below `distributor.max_recv_msg_size`.
  maxBodySize: 100m
  autoscaling: {enabled: false, minReplicas: 2, maxReplicas: 5, targetCPU: 70}
  resources: {requests: {cpu: 50m, memory: 32Mi}, limits: {memory: 128Mi}}

ingress:
  # -- Leads each path of each component to its Service, past the gateway; with `gateway.basicAuthSecret` to the
  # gateway, where users log in.
  enabled: false
  className: ""
  # -- Such as `nginx.ingress.kubernetes.io/proxy-body-size: 100m`: that controller refuses pushes above 1 MB else.
  annotations: {}
  hosts: [skald.example.com]
  # -- Entries `{secretName, hosts}`.
  tls: []

monitoring:
  # -- Needs the Prometheus operator, as do the rules.
  serviceMonitor: {enabled: false, interval: 15s, labels: {}}
  # -- The core alerts, `files/rules.yaml`.
  rules: {enabled: false, labels: {}}
  # -- The overview dashboard as a ConfigMap that Grafana's sidecar picks up.
  dashboard: {enabled: false, labels: {grafana_dashboard: "1"}}

test:
  # -- The image of `helm test`: pushes a line and waits until a query returns it.
  image: docker.io/curlimages/curl:8.10.1

# -- An object store in the cluster, for development: one pod, nothing replicated.
minio:
  enabled: false
  image: docker.io/minio/minio:RELEASE.2025-04-22T22-12-26Z
  volume: {size: 10Gi, storageClass: ""}
  resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {memory: 1Gi}}

# -- A Redis in the cluster, for development: one pod, nothing kept.
redis:
  enabled: false
  image: docker.io/library/redis:7.4-alpine
  maxMemory: 128mb
  resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 192Mi}}
