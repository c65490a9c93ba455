# Values with every source of lines, an external cache and an external ring.
config:
  syslog:
    listeners:
      - {listen_address: ":1514", tenant: network}
      - {listen_address: "[::]:1514", listen_protocol: udp, tenant: network}
  kafka:
    brokers: ["kafka:9092"]
    topics: [{name: logs, tenant: shop}]
    authentication:
      type: sasl
      sasl_config: {user: skald, password: "${KAFKA_PASSWORD}"}
  cache:
    memcached: {addresses: ["dns+memcached.logs.svc:11211"]}
  common:
    ring:
      kvstore: {store: etcd, etcd: {endpoints: ["etcd:2379"]}}
  memberlist: {join_members: []}
defaults:
  extraEnv:
    - {name: KAFKA_PASSWORD, valueFrom: {secretKeyRef: {name: mine, key: password}}}
syslog:
  serviceType: LoadBalancer
  ports: {"1514": 514}
  loadBalancerSourceRanges: [192.0.2.0/24]
allowWithoutLogin: true
ingress:
  enabled: true
  annotations:
    cert-manager.io/cluster-issuer: public
    nginx.ingress.kubernetes.io/whitelist-source-range: 192.0.2.0/24
  otlp: {enabled: true}
networkPolicy:
  enabled: true
  httpFrom: [{namespaceSelector: {matchLabels: {name: monitoring}}}]
  syslogFrom: [{ipBlock: {cidr: 192.0.2.0/24}}]
