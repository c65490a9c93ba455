# -- Deployment mode. `microservices` runs one workload per component. `replicated` runs three or more identical pods,
# each with all components, for high availability. `single` runs one process with one volume. `growing` runs both
# `replicated` and `microservices`, to migrate from the first to the second.
mode: microservices
# -- Replaces the chart's name in object names.
nameOverride: ""
# -- Replaces `<release>-skald` in object names.
fullnameOverride: ""
# -- Labels of every object and pod, except the claims of StatefulSets. They do not replace the chart's own.
commonLabels: {}
# -- Additional objects, as a list or a map. Each is an object or its YAML text, and is rendered as a Helm template.
extraObjects: null

global:
  # -- Registry of a mirror. It replaces the registry of every image of the chart, including `image.registry`. Other keys
  # under `global` are ignored, because a parent chart hands its own down.
  imageRegistry: ""

image:
  # -- Image registry, such as `registry.example.com/observability`. If empty, the node's default is used.
  registry: ""
  # -- Image name. Build the image with `deploy/docker/Dockerfile`.
  repository: skald
  # -- Image tag. If empty, it is the chart's appVersion.
  tag: ""
  # -- Image digest (`sha256:…`). Takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # -- Names of image pull Secrets.
  pullSecrets: []
  # -- Runs each microservice as its own program, such as `skald-ingester`, instead of `skald -target=ingester`.
  rolePrograms: false

# -- Configuration of every process, with the keys of `config/cluster.yaml`. Merged over the chart's own
# settings (ports, ring, object store, caches).
config: {}
# -- Runtime configuration: per-tenant limits, as under `overrides` in `config/overrides.yaml`. Changes need no restart.
overrides: {}
# -- Limits of all tenants, as under `defaults` in that file. They take precedence over `config.limits_config`, and
# changes need no restart. Skald 1.3 rejects them.
defaultLimits: {}
# -- Alerting and recording rules, as `{TENANT: {FILE: content}}`. The content is a rule file, as text or as YAML.
rules: {}
# -- Your own ConfigMaps of rule files, as `{TENANT: [NAME]}`. Whoever can write one can read that tenant's lines.
ruleConfigMaps: {}
# -- CronJobs that run `skaldctl` on the bucket, as `{NAME: {args, schedule}}`. Without a schedule, one is suspended. A
# job has the compactors' settings, without their `extraArgs` and additional containers. It can add `extraEnv`,
# `extraEnvFrom`, `extraVolumes`, `extraVolumeMounts` and `initContainers`, and override `resources`, `podLabels`,
# `podAnnotations`, `nodeSelector` and `tolerations`. A job with a schedule is stopped after a week, or after its
# `activeDeadlineSeconds`, where `0` means never. See `docs/backup-and-repair.md`.
jobs: {}
# -- Number of ingesters that receive each line: 1, 3 or 5. Always 1 in mode `single`.
replicationFactor: 3
# -- Topology-aware routing for all Services, from Kubernetes 1.31 on. `PreferClose` keeps connections within their
# availability zone, and is rendered as `PreferSameZone` from 1.34 on. If empty, connections are spread evenly.
trafficDistribution: PreferClose
# -- Enables multi-tenancy: requests name their tenant in the header `X-Scope-OrgID`. If false, all requests belong to
# the tenant `fake`. For authentication, see `closed.enabled` and `gateway.basicAuthSecret`.
authEnabled: true
# -- Allows an Ingress, a route, or a gateway Service of type `NodePort` or `LoadBalancer` without a login. Whoever
# reaches it can read and delete all lines, so set this only if a proxy or the network keeps strangers out.
allowWithoutLogin: false

closed:
  # -- Enables TLS on the HTTP and gRPC ports, gossip encryption and user authentication. Such a cluster is called
  # *closed*. Users in `config.auth` need it too. See `docs/security.md`.
  enabled: false
  # -- Secret with `users.yaml`, `gossip.keys`, `metrics.token` (for the ServiceMonitor) and `test.token`
  # (for `helm test`). `deploy/secrets.sh` creates all four.
  secret: ""
  # -- Secret with `tls.crt`, `tls.key` and `ca.crt`. The certificate is both a server and a client certificate, for
  # mutual TLS. Its DNS names must include `<full name>.<namespace>.svc` and the Services that clients call.
  tlsSecret: ""
  # -- cert-manager issuer (`{name, kind}`) to use instead of `tlsSecret`. Anyone with a certificate from its CA is
  # trusted as a member of the cluster, so use a dedicated CA.
  issuerRef: {}
  # -- Additional host names for the cert-manager certificate.
  extraNames: []
  # -- Enables TLS and authentication in a running cluster without downtime. Upgrade three times, with `accept`, `send`
  # and `none`. Only the last step rejects plaintext and unauthenticated clients.
  transition: none

storage:
  # -- Object store: `s3`, `gcs`, `azure` or `filesystem`. Put the settings of `gcs` and `azure` in
  # `config.storage_config`. `filesystem` uses the pod's volume in mode `single`, and `storage.sharedVolume` in the
  # other modes.
  backend: s3
  # -- Persistent volume that the pods of a cluster share as their object store, with the backend `filesystem`. It keeps
  # all pods on one node, and is not deleted by `helm uninstall`.
  sharedVolume: {size: "", storageClass: ""}
  s3:
    # -- URL or `host:port` of the S3 server. If empty, Amazon's endpoint for the region is used.
    endpoint: ""
    region: us-east-1
    # -- Name of an existing bucket.
    bucket: skald
    # -- Access key ID, stored in a Secret that the chart creates. If it, `secretAccessKey` and `existingSecret` are all
    # empty, the pod's IAM role is used, such as IRSA through `serviceAccount.annotations`.
    accessKeyId: ""
    # -- Secret access key. To keep both keys out of your values, use `existingSecret`.
    secretAccessKey: ""
    # -- Uses path-style URLs (`endpoint/bucket/key`) instead of `bucket.endpoint/key`. MinIO and most other
    # S3-compatible servers need it.
    forcePathStyle: false
    # -- Uses plain HTTP for an endpoint without a scheme.
    insecure: false

cache:
  # -- Size of each process's in-memory cache for log data and query results.
  memorySize: 256MB
  # -- Size of each pod's disk cache, which saves requests to the bucket. It is stored with the pod's other data. `0`
  # disables it.
  diskSize: "0"
  # -- Comma-separated `host:port` of Redis servers, or one node or configuration endpoint of a Redis Cluster.
  # If empty, Redis is not used.
  redisEndpoint: ""
  # -- Password for Redis, stored in a Secret that the chart creates.
  redisPassword: ""

# -- Secret to use instead of the one that the chart creates, with the optional keys `S3_ACCESS_KEY`,
# `S3_SECRET_KEY` and `REDIS_PASSWORD`.
existingSecret: ""

serviceAccount:
  create: true
  # -- Name of the service account. If empty, it is the release's full name.
  name: ""
  annotations: {}

rbac:
  # -- Creates the RBAC objects that let ingesters read their own StatefulSets. An ingester that is scaled down then
  # flushes and leaves the ring automatically.
  create: true

# -- Security context of every pod, including nginx, the S3 server, Redis and `helm test`. Set a key to `null` to omit
# it. The default satisfies the Pod Security level `restricted`.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

openshift:
  # -- Omits `runAsUser`, `runAsGroup` and `fsGroup`, so that OpenShift assigns IDs from the namespace's range. With
  # `null`, the chart detects OpenShift from the cluster, which `helm template` cannot do.
  enabled: null

# -- Defaults for every component, which its own block below can override. Its `extraEnv`, `extraEnvFrom`,
# `extraVolumes` and `extraVolumeMounts` are added to these, and replace only entries with the same name, source or mount
# path. Other lists are replaced as a whole. Only node placement also applies to nginx, the S3 server, Redis and
# `helm test`.
defaults:
  replicas: 2
  # -- Flags appended to the chart's own, such as `-server.log_level=debug`.
  extraArgs: []
  # -- Additional environment variables. `config` can refer to one as `${NAME}`.
  extraEnv: []
  # -- Secrets and ConfigMaps whose keys become environment variables, as under `envFrom` in a container.
  extraEnvFrom: []
  # -- Sidecar containers.
  extraContainers: []
  initContainers: []
  extraVolumes: []
  extraVolumeMounts: []
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  # -- Replaces the chart's pod anti-affinity, which prefers different nodes for the pods of one component.
  affinity: {}
  # -- Topology spread constraints. The default spreads pods over zones and nodes where possible, and `[]` disables
  # that.
  topologySpread:
    - {topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway}
    - {topologyKey: kubernetes.io/hostname, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway}
  priorityClassName: ""
  # -- Time that a pod has to shut down. It must be longer than `server.graceful_shutdown_timeout`.
  terminationGracePeriodSeconds: 60
  # -- Number of a component's pods that may be down at once during rollouts and, through a PodDisruptionBudget, during
  # node drains.
  maxUnavailable: 1
  # -- Only for components without a volume. To scale the others, see `docs/upgrade-and-scale-down.md`.
  autoscaling:
    # -- Creates a HorizontalPodAutoscaler (HPA), one for each zone.
    enabled: false
    minReplicas: 2
    maxReplicas: 10
    # -- Percentage of the CPU request, or `0` to scale only by `customMetrics`.
    targetCPU: 70
    # -- Additional entries of the HPA's `metrics`.
    customMetrics: []
    # -- The HPA's `behavior`, with `scaleUp` and `scaleDown`.
    behavior: {}
    # -- Leaves `replicas` to another autoscaler, such as KEDA, and creates no HPA.
    external: false
  # -- Persistent storage. If it has a size, the component is a StatefulSet with one persistent volume claim (PVC) per
  # pod. Otherwise the component is a Deployment.
  volume: {size: "", storageClass: "", accessModes: [ReadWriteOnce]}
  # -- Availability zones, as entries `{name, nodeSelector}`. Each gets its own StatefulSet or Deployment, and the
  # replicas are spread over them. For ingesters, this enables zone-aware replication.
  zones: []
  # -- Status pages of the component that the gateway serves, for GET requests only.
  pages: []
  # -- Paths that the gateway and the Ingress route to the component. A trailing slash matches a prefix.
  paths: []
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}

# -- Components of mode `microservices`. The key is the role, such as `queryFrontend` for `-target=query-frontend`.
components:
  # -- Accepts pushes and sends each line to its ingesters.
  distributor:
    paths: [/loki/api/v1/push, /api/prom/push, /otlp/v1/logs, /insert/jsonline, /insert/journald/upload, /elasticsearch, /elasticsearch/, /ready]
    pages: [/distributor/ring]
    resources: {requests: {cpu: 500m, memory: 256Mi}, limits: {memory: 1Gi}}
  # -- Keeps recent lines in memory and in a write-ahead log (WAL), until they are flushed to the bucket.
  ingester:
    replicas: 3
    volume: {size: 10Gi}
    terminationGracePeriodSeconds: 300
    pages: [/ring, /memberlist]
    resources: {requests: {cpu: 500m, memory: 1Gi}, limits: {memory: 2Gi}}
  # -- Runs query tasks.
  querier:
    paths: [/loki/api/v1/tail, /api/prom/tail]
    resources: {requests: {cpu: "1", memory: 1Gi}, limits: {memory: 3Gi}}
  # -- Serves the query API and the web UI.
  queryFrontend:
    paths: [/loki/api/v1/, /api/prom/, /assets/, /config/tenant/v1/limits, /mcp, /.well-known/oauth-protected-resource, /.well-known/oauth-protected-resource/mcp]
    pages: [/, /status]
    resources: {requests: {cpu: 200m, memory: 512Mi}, limits: {memory: 2Gi}}
  # -- Queues query tasks, with fair queuing between tenants.
  queryScheduler:
    pages: [/scheduler/ring]
  # -- Lists the objects that a query must read.
  indexGateway:
    pages: [/indexgateway/ring]
    resources: {requests: {cpu: 200m, memory: 256Mi}, limits: {memory: 1Gi}}
  # -- Compacts flushed objects into a few large ones, and applies retention and delete requests. Several compactors
  # share the work.
  compactor:
    replicas: 1
    paths: [/loki/api/v1/delete]
    pages: [/compactor/ring]
    resources: {requests: {cpu: 500m, memory: 512Mi}, limits: {memory: 2Gi}}
  # -- Evaluates alerting and recording rules. Configure Alertmanager, webhooks and remote write in `config.ruler`. The
  # volume buffers recorded samples until they are delivered.
  ruler:
    volume: {size: 1Gi}
    paths: [/loki/api/v1/rules, /loki/api/v1/rules/, /loki/api/v1/searches, /loki/api/v1/searches/, /loki/api/v1/alerts/test, /api/prom/rules, /api/prom/rules/, /prometheus/api/v1/rules, /prometheus/api/v1/alerts]
    pages: [/ruler/ring]
  # -- Consumes the Kafka topics in `config.kafka.topics`, and is deployed only if there are any. Replicas beyond the
  # number of partitions stay idle.
  kafka:
    resources: {requests: {cpu: 500m, memory: 512Mi}, limits: {memory: 1Gi}}

# -- Sizing preset to apply: the name of an entry in `sizes`.
size: ""
# -- Sizing presets, by name. A preset overrides the blocks in `components`, and the replicas, autoscaling and resources
# of `gateway`. Its `config.limits_config` applies unless `config` overrides it. `values-production-s3.yaml` defines
# four presets.
sizes: {}

# -- The pod of mode `single` (monolithic mode). It takes the keys of `defaults`.
single:
  replicas: 1
  volume: {size: 20Gi}
  terminationGracePeriodSeconds: 300
  paths: [/loki/api/v1/, /api/prom/, /assets/, /config/tenant/v1/limits, /mcp, /.well-known/oauth-protected-resource, /.well-known/oauth-protected-resource/mcp, /otlp/v1/logs, /insert/jsonline, /insert/journald/upload, /elasticsearch, /elasticsearch/, /prometheus/api/v1/rules, /prometheus/api/v1/alerts, /ready]
  pages: [/, /status, /ring]
  resources: {requests: {cpu: 500m, memory: 512Mi}, limits: {memory: 2Gi}}

# -- The pods of replicated mode. They take the keys of `defaults`, and have the `paths` and `pages` of `single`.
replicated:
  replicas: 3
  volume: {size: 20Gi}
  terminationGracePeriodSeconds: 300
  resources: {requests: {cpu: 500m, memory: 1Gi}, limits: {memory: 2Gi}}

collector:
  # -- Runs the OpenTelemetry Collector as a DaemonSet, to ship the logs of all pods. It reads the node's files as root
  # through `hostPath` volumes, which the Pod Security levels `restricted` and `baseline` forbid.
  enabled: false
  image: docker.io/otel/opentelemetry-collector-k8s:0.165.0
  # -- Tenant that receives the logs of all namespaces that `tenants` does not list, if `authEnabled` is true.
  tenant: kubernetes
  # -- Namespaces by tenant, as `{TENANT: [NAMESPACE]}`. Each tenant has its own queue of 1 GiB on every node. See
  # `docs/teams.md`.
  tenants: {}
  # -- Secret whose key `token` holds the token of a user with the `push` permission for all these tenants. Required once
  # `closed.enabled` enforces authentication. The collector follows a change of the Secret without a restart.
  tokenSecret: ""
  # -- Configuration of the collector, merged over `files/collector.yaml`. Each of `tenants` gets a copy of the result,
  # under the names `file_log/TENANT`, `otlp_http/TENANT` and `logs/TENANT`.
  config: {}
  nodeSelector: {kubernetes.io/os: linux}
  tolerations: [{operator: Exists}]
  priorityClassName: ""
  resources: {requests: {cpu: 50m, memory: 128Mi}, limits: {memory: 512Mi}}

dataSource:
  # -- Provisions Grafana data sources of type Loki for `collector.tenant` and each of `collector.tenants`, as a
  # ConfigMap that Grafana's sidecar loads. With single sign-on (`config.auth.jwt`, and `jsonData.oauthPassThru` in
  # `dataSource.config`), one more reads all tenants that the signed-in person may read. See docs/teams.md.
  enabled: false
  labels: {grafana_datasource: "1"}
  # -- UID of the Tempo data source to which trace IDs link. If empty, there are no such links.
  tempoUid: tempo
  # -- Settings that are merged over each data source, for example to add credentials. `name`, `uid` and `isDefault`
  # apply only to the one for `collector.tenant`. The one for all tenants gets no credentials and no further headers.
  config: {}

gateway:
  # -- Runs nginx as the single address for agents and Grafana. It routes each path to its component.
  enabled: true
  replicas: 2
  # -- Image of nginx. It needs `sh`, and `getent` to notice that a Service has a new address.
  image: docker.io/nginxinc/nginx-unprivileged:1.30-alpine
  # -- HTTP port. With `closed.enabled`, the gateway serves HTTPS on port 443, and serves this port only during
  # `closed.transition`.
  port: 80
  # -- Port for OTLP over gRPC, or `0` for none. With `closed.enabled`, the gateway serves TLS on port 4443, and serves
  # this port only during `closed.transition`.
  otlpPort: 4317
  # -- Type of the gateway's Service. `NodePort` and `LoadBalancer` need a login, or `allowWithoutLogin`.
  serviceType: ClusterIP
  # -- Annotations and labels of that Service, for example to keep its load balancer internal.
  service: {annotations: {}, labels: {}}
  # -- Enables basic auth, with the key `.htpasswd` of this Secret. The user name is then the tenant, regardless of
  # `X-Scope-OrgID`. Only `networkPolicy.enabled` with `networkPolicy.httpFrom` keeps pods from bypassing the gateway.
  basicAuthSecret: ""
  # -- Maximum size of a request body. Larger ones are rejected with 413. Keep it at or above
  # `distributor.max_recv_msg_size`.
  maxBodySize: 100m
  # -- Takes the keys of `defaults.autoscaling`.
  autoscaling: {enabled: false, minReplicas: 2, maxReplicas: 5, targetCPU: 70}
  resources: {requests: {cpu: 50m, memory: 32Mi}, limits: {memory: 128Mi}}
  # -- This key and the following ones work as in `defaults`. They do not inherit from there, because those values often
  # grant access to the bucket or name Skald's ports.
  podAnnotations: {}
  podLabels: {}
  extraEnv: []
  extraEnvFrom: []
  extraContainers: []
  initContainers: []
  extraVolumes: []
  extraVolumeMounts: []

ingress:
  # -- Creates an Ingress that routes each path directly to its component's Service. With `gateway.basicAuthSecret`, it
  # routes to the gateway instead, which authenticates users. It needs a login, or `allowWithoutLogin`.
  enabled: false
  className: ""
  # -- Annotations of the Ingress. For ingress-nginx, set `nginx.ingress.kubernetes.io/proxy-body-size: 100m`, or it
  # rejects pushes above 1 MB.
  annotations: {}
  hosts: [skald.example.com]
  # -- TLS certificates of the Ingress, as entries `{secretName, hosts}`.
  tls: []
  otlp:
    # -- Adds an Ingress for OTLP over gRPC on the same hosts. Most controllers accept gRPC only with `ingress.tls`.
    enabled: false
    # -- Added to `ingress.annotations`, to select gRPC for the backend. The chart does so for ingress-nginx.
    annotations: {}

route:
  # -- Adds an HTTPRoute of the Gateway API (1.2 or later), with the same paths and backends as the Ingress. It needs a
  # login, or `allowWithoutLogin`.
  enabled: false
  # -- The Gateways to attach to, as entries `{name, namespace, sectionName}`.
  parentRefs: []
  hostnames: [skald.example.com]
  # -- Request timeout. If empty, the controller's default applies, which may be too short for queries.
  timeout: 10m
  # -- Adds a GRPCRoute for OTLP on these hosts. Controllers may reject a host that is also in `route.hostnames`.
  otlpHostnames: []

# -- The Service `<full name>-syslog`, which has only the ports of `config.syslog.listeners`.
syslog:
  # -- Type of the Service. Use `LoadBalancer` or `NodePort` for devices outside the cluster.
  serviceType: ClusterIP
  annotations: {}
  # -- Maps a listener's port to the Service's, such as `{"1514": 514}`, because pods may not listen below 1024.
  ports: {}
  # -- CIDR ranges that the load balancer allows. Syslog has no user authentication, so set this if the address is
  # public.
  loadBalancerSourceRanges: []
  # -- `Local` preserves the addresses of senders outside the cluster.
  externalTrafficPolicy: Local

networkPolicy:
  # -- Creates NetworkPolicies that let only this release's pods reach its gRPC and gossip ports, the S3 server and
  # Redis. Egress is not restricted. SeaweedFS always has such a policy.
  enabled: false
  # -- Peers that may reach the gateway, as under `from` in a NetworkPolicy. If empty, everyone may.
  gatewayFrom: []
  # -- Peers that may reach the components' HTTP and OTLP ports, such as Prometheus and the ingress controller.
  # If empty, everyone may. `gateway.basicAuthSecret` needs this list, because those ports have no login.
  httpFrom: []
  # -- Peers that may reach the syslog listeners. If empty, everyone may.
  syslogFrom: []

monitoring:
  # -- ServiceMonitor for the Prometheus operator. The operator ignores it unless it has the `labels` that Prometheus
  # selects: for kube-prometheus-stack, `release` with the name of that Helm release.
  serviceMonitor: {enabled: false, interval: 15s, labels: {}}
  # -- PrometheusRule with the alerts of `files/rules.yaml`. It needs `labels`, as `serviceMonitor` does. If
  # `serviceMonitor` is enabled, each component also gets an alert that fires when it is down. Jobs with a schedule get
  # one that needs kube-state-metrics. Set `runbookUrl` to the web address of your copy of `docs/runbooks.md`: each alert
  # then has the link `runbook_url` in place of the path `runbook`.
  rules: {enabled: false, labels: {}, runbookUrl: ""}
  # -- The overview dashboard as a ConfigMap that Grafana's sidecar picks up.
  dashboard: {enabled: false, labels: {grafana_dashboard: "1"}}

test:
  # -- Image for `helm test`, which pushes a line and waits until a query returns it.
  image: docker.io/curlimages/curl:8.10.1

# -- In-cluster S3 server for development: one pod, no replication.
minio:
  # -- Deploys the S3 server, and uses it instead of `storage.sharedVolume`.
  enabled: false
  # -- Image of SeaweedFS, MinIO, or any other S3 server that has a shell. Neither of the first two starts on the
  # other's volume, so an installation on MinIO must name its image here.
  image: docker.io/chrislusf/seaweedfs:4.18
  # -- Shell command that serves `$BUCKET` from `/data` on port 9000, for the keys `$AWS_ACCESS_KEY_ID` and
  # `$AWS_SECRET_ACCESS_KEY`. If empty, the chart starts the image's SeaweedFS or MinIO.
  command: ""
  volume: {size: 10Gi, storageClass: ""}
  resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {memory: 1Gi}}

# -- In-cluster Redis for development: one pod, no persistence.
redis:
  enabled: false
  image: docker.io/library/redis:7.4-alpine
  maxMemory: 128mb
  resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 192Mi}}
