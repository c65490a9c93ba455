# Skald as one process, with an object store, Redis, two agents, a log generator,
# Prometheus and Grafana (http://localhost:3000, no login). See docs/docker-compose.md.
#
#   docker compose -f deploy/docker/docker-compose.yaml up --build
name: skald

services:
  skald:
    image: skald:1.5.0
    build:
      context: ../..
      dockerfile: deploy/docker/Dockerfile
    command: [-config.file=/etc/skald/config.yaml, -config.expand-env]
    environment:
      S3_ACCESS_KEY: skald
      S3_SECRET_KEY: skald-development
    ports: ["127.0.0.1:3100:3100"]
    volumes:
      - ./skald.yaml:/etc/skald/config.yaml:ro
      - skald-data:/var/lib/skald
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    # The write-ahead log preserves unflushed lines if the container is killed.
    stop_grace_period: 1m
    restart: unless-stopped
    depends_on:
      minio: {condition: service_healthy}
      redis: {condition: service_healthy}

  # SeaweedFS, unless S3_IMAGE names another S3 server. Do not rename the service: the write-ahead log records its address.
  minio:
    image: ${S3_IMAGE:-docker.io/chrislusf/seaweedfs:4.18}
    entrypoint: [sh, /s3-server.sh]
    environment:
      BUCKET: skald
      S3_COMMAND: ${S3_COMMAND:-}
      IMAGE_SETTING: S3_IMAGE
      COMMAND_SETTING: S3_COMMAND
      NEXT_STEP: See docs/docker-compose.md#keep-minio.
      MINIO_ROOT_USER: skald
      MINIO_ROOT_PASSWORD: skald-development
      AWS_ACCESS_KEY_ID: skald
      AWS_SECRET_ACCESS_KEY: skald-development
    ports: ["127.0.0.1:9001:9001"] # MinIO's console
    volumes:
      - ../helm/skald/files/s3-server.sh:/s3-server.sh:ro
      - minio-data:/data
    healthcheck:
      test:
        - CMD
        - sh
        - -c
        - >-
          ${S3_CHECK:-if command -v weed; then wget -q -O /dev/null http://127.0.0.1:9000/healthz &&
          echo s3.bucket.list | weed shell | grep -qw skald; else mc ready local; fi}
      interval: 5s
      retries: 12

  redis:
    image: docker.io/library/redis:7.4-alpine
    command: [redis-server, --save, "", --appendonly, "no", --maxmemory, 128mb, --maxmemory-policy, allkeys-lru]
    healthcheck:
      test: [CMD, redis-cli, ping]
      interval: 5s
      retries: 12

  # Sample data: an access log, written to a file that an agent follows. Fluent Bit generates its own lines.
  generator:
    image: docker.io/mingrammer/flog:0.4.3
    command: [--format=json, --loop, --delay=100ms, --type=log, --output=/logs/access.log, --overwrite]
    volumes:
      - logs:/logs

  alloy:
    image: docker.io/grafana/alloy:v1.23.0
    command: [run, --disable-reporting, --storage.path=/var/lib/alloy/data, /etc/alloy/config.alloy]
    volumes:
      - ./config.alloy:/etc/alloy/config.alloy:ro
      - logs:/logs:ro
    depends_on: [skald, generator]

  # Promtail is no longer maintained, so it runs only if a command names it.
  promtail:
    image: docker.io/grafana/promtail:3.6.11
    profiles: [promtail]
    command: [-config.file=/etc/promtail/config.yaml]
    volumes:
      - ./promtail.yaml:/etc/promtail/config.yaml:ro
      - logs:/logs:ro
    depends_on: [skald, generator]

  fluent-bit:
    image: docker.io/fluent/fluent-bit:5.2.2
    command: [--config=/fluent-bit/etc/skald.yaml]
    volumes:
      - ./fluent-bit.yaml:/fluent-bit/etc/skald.yaml:ro
    depends_on: [skald]

  prometheus:
    image: docker.io/prom/prometheus:v3.16.0
    command: [--config.file=/etc/prometheus/prometheus.yaml, --storage.tsdb.retention.time=1d]
    volumes:
      - ./prometheus.yaml:/etc/prometheus/prometheus.yaml:ro
      - ../helm/skald/files/rules.yaml:/etc/prometheus/rules.yaml:ro

  grafana:
    image: docker.io/grafana/grafana:13.4.1
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Admin
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      # Otherwise Grafana replaces its Loki plugin at each start.
      GF_PLUGINS_PREINSTALL_AUTO_UPDATE: "false"
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - ./grafana/datasources.yaml:/etc/grafana/provisioning/datasources/skald.yaml:ro
      - ./grafana/dashboards.yaml:/etc/grafana/provisioning/dashboards/skald.yaml:ro
      - ../helm/skald/files/dashboard.json:/var/lib/grafana/dashboards/skald-overview.json:ro
    depends_on: [skald, prometheus]

volumes:
  skald-data:
  minio-data:
  logs:
