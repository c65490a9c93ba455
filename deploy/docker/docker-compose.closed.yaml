# Overlay for docker-compose.yaml: Skald requires TLS and authentication, and its clients have tokens. See
# docs/docker-compose.md.
#
#   deploy/secrets.sh deploy/docker/secrets skald localhost
#   docker compose -f deploy/docker/docker-compose.yaml -f deploy/docker/docker-compose.closed.yaml up --build
services:
  skald:
    command:
      - -config.file=/etc/skald/config.yaml
      - -config.expand-env
      - -server.http_tls_config.cert_file=/run/skald/tls.crt
      - -server.http_tls_config.key_file=/run/skald/tls.key
      - -cluster_tls.enabled=true
      - -cluster_tls.cert_file=/run/skald/tls.crt
      - -cluster_tls.key_file=/run/skald/tls.key
      - -cluster_tls.ca_file=/run/skald/ca.crt
      - -cluster_tls.server_name=skald
      - -auth.users_file=/run/skald/users.yaml
    volumes:
      - ./secrets/ca.crt:/run/skald/ca.crt:ro
      - ./secrets/tls.crt:/run/skald/tls.crt:ro
      - ./secrets/tls.key:/run/skald/tls.key:ro
      - ./secrets/users.yaml:/run/skald/users.yaml:ro
    healthcheck:
      test: [CMD, /usr/bin/skaldctl, ready, --addr, "https://localhost:3100", --ca-cert, /run/skald/ca.crt]
      interval: 10s
      retries: 3

  alloy:
    volumes:
      - ./closed/config.alloy:/etc/alloy/config.alloy:ro
      - ./secrets/ca.crt:/run/skald/ca.crt:ro
      # Overwrite this file to rotate the token. The mount would not follow a renamed one.
      - ./secrets/agent.token:/run/skald/agent.token:ro

  promtail:
    volumes:
      - ./closed/promtail.yaml:/etc/promtail/config.yaml:ro
      - ./secrets/ca.crt:/run/skald/ca.crt:ro
      - ./secrets/agent.token:/run/skald/agent.token:ro

  fluent-bit:
    # After a rotation, put the new token here too, and run `docker compose up` again. `restart` keeps the old variable.
    env_file: [./secrets/agent.env]
    volumes:
      - ./closed/fluent-bit.yaml:/fluent-bit/etc/skald.yaml:ro
      - ./secrets/ca.crt:/run/skald/ca.crt:ro

  prometheus:
    volumes:
      - ./closed/prometheus.yaml:/etc/prometheus/prometheus.yaml:ro
      - ./secrets/ca.crt:/run/skald/ca.crt:ro
      - ./secrets/metrics.token:/run/skald/metrics.token:ro

  grafana:
    volumes:
      - ./closed/datasources.yaml:/etc/grafana/provisioning/datasources/skald.yaml:ro
      - ./secrets/ca.crt:/run/skald/ca.crt:ro
      - ./secrets/grafana.token:/run/skald/grafana.token:ro
