# Skald's microservices on one machine, with a shared volume as object store. Also a log generator, Alloy, Fluent Bit,
# Prometheus and Grafana (http://localhost:3000, no login). See docs/docker-compose.md.
#
#   docker build -f deploy/docker/Dockerfile -t skald:1.5.0 .
#   docker compose -f deploy/docker/docker-compose.cluster.yaml up
#
# Each kind of store is a project with volumes of its own, because an ingester's volume belongs to one store.
name: skald-cluster-${STORE:-filesystem}

x-skald: &skald
  image: skald:1.5.0
  # The image is built here. One of the same name in a registry is not ours.
  pull_policy: never
  environment:
    STORE: ${STORE:-filesystem}
    S3_ACCESS_KEY: skald
    S3_SECRET_KEY: skald-development
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 1m
  restart: unless-stopped
  depends_on:
    s3: {condition: service_healthy, required: false}

x-config: &config ./cluster/skald.yaml:/etc/skald/config.yaml:ro
x-store: &store store:/var/lib/skald-store

services:
  distributor:
    <<: *skald
    hostname: distributor
    command: [-config.file=/etc/skald/config.yaml, -config.expand-env, -target=distributor]
    volumes: [*config, *store, "distributor:/var/lib/skald"]

  ingester-1:
    <<: *skald
    hostname: ingester-1
    command: [-config.file=/etc/skald/config.yaml, -config.expand-env, -target=ingester]
    volumes: [*config, *store, "ingester-1:/var/lib/skald"]

  ingester-2:
    <<: *skald
    hostname: ingester-2
    command: [-config.file=/etc/skald/config.yaml, -config.expand-env, -target=ingester]
    volumes: [*config, *store, "ingester-2:/var/lib/skald"]

  ingester-3:
    <<: *skald
    hostname: ingester-3
    command: [-config.file=/etc/skald/config.yaml, -config.expand-env, -target=ingester]
    volumes: [*config, *store, "ingester-3:/var/lib/skald"]

  querier:
    <<: *skald
    hostname: querier
    command: [-config.file=/etc/skald/config.yaml, -config.expand-env, -target=querier]
    volumes: [*config, *store, "querier:/var/lib/skald"]

  query-frontend:
    <<: *skald
    hostname: query-frontend
    command: [-config.file=/etc/skald/config.yaml, -config.expand-env, -target=query-frontend]
    volumes: [*config, *store, "query-frontend:/var/lib/skald"]

  query-scheduler:
    <<: *skald
    hostname: query-scheduler
    command: [-config.file=/etc/skald/config.yaml, -config.expand-env, -target=query-scheduler]
    volumes: [*config, *store, "query-scheduler:/var/lib/skald"]

  index-gateway:
    <<: *skald
    hostname: index-gateway
    command: [-config.file=/etc/skald/config.yaml, -config.expand-env, -target=index-gateway]
    volumes: [*config, *store, "index-gateway:/var/lib/skald"]

  compactor:
    <<: *skald
    hostname: compactor
    command: [-config.file=/etc/skald/config.yaml, -config.expand-env, -target=compactor]
    volumes: [*config, *store, "compactor:/var/lib/skald"]

  ruler:
    <<: *skald
    hostname: ruler
    command: [-config.file=/etc/skald/config.yaml, -config.expand-env, -target=ruler]
    volumes: [*config, *store, "ruler:/var/lib/skald"]

  # The gateway: the one address for agents, Grafana and the host.
  skald:
    image: docker.io/nginxinc/nginx-unprivileged:1.30-alpine
    entrypoint: [nginx, -c, /etc/skald-gateway/nginx.conf, -e, stderr, -g, "daemon off;"]
    ports: ["127.0.0.1:3100:3100"]
    volumes:
      - ./cluster/nginx.conf:/etc/skald-gateway/nginx.conf:ro
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    restart: unless-stopped
    depends_on:
      distributor: {condition: service_healthy}
      query-frontend: {condition: service_healthy}

  # Runs only with an environment file such as seaweedfs.env.
  s3:
    extends: {file: docker-compose.yaml, service: minio}
    profiles: [s3]

  generator:
    extends: {file: docker-compose.yaml, service: generator}

  alloy:
    extends: {file: docker-compose.yaml, service: alloy}

  fluent-bit:
    extends: {file: docker-compose.yaml, service: fluent-bit}

  promtail:
    extends: {file: docker-compose.yaml, service: promtail}

  prometheus:
    extends: {file: docker-compose.yaml, service: prometheus}
    volumes:
      - ./cluster/prometheus.yaml:/etc/prometheus/prometheus.yaml:ro
      - ./cluster/rules.yaml:/etc/prometheus/components.yaml:ro

  grafana:
    extends: {file: docker-compose.yaml, service: grafana}

volumes:
  store:
  distributor:
  ingester-1:
  ingester-2:
  ingester-3:
  querier:
  query-frontend:
  query-scheduler:
  index-gateway:
  compactor:
  ruler:
  minio-data:
  logs:
