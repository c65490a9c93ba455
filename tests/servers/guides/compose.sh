# shellcheck shell=bash
# The scenarios of docs/docker-compose.md.

LOCAL=http://localhost:3100
ROLES=(compactor distributor index-gateway ingester querier query-frontend query-scheduler ruler)

# Usage: address_of SERVICE
address_of() {
  docker inspect --format '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' "$(docker compose ps --quiet "$1")"
}

promql() {
  curl -sS "http://$(address_of prometheus):9090/api/v1/query" --data-urlencode "query=$1" | jq -r '.data.result[].value[1]'
}

# Usage: prometheus_scrapes TARGETS
prometheus_scrapes() {
  within 120 prints "$1" promql 'sum(up)'
  say "ok: Prometheus scrapes $1 targets"
}

images_in_use() {
  docker compose ps --format json | jq -r 'select(.Image | test("^(skald|sha256):")) | .ID' |
    xargs docker inspect --format '{{.Image}}' | sort -u
}

nothing_is_left() {
  unset "${!COMPOSE_@}"
  expect "no container or volume is left" "$(docker ps --all --quiet && docker volume ls --quiet)" ""
}

scenario_image() {
  local lines
  for lines in 1 2; do
    follow docker-compose 'docker run' &
    within 600 prints healthy health_of_only_container
    echo "line $lines" | skaldctl push --labels app=alone
    expect "start $lines of the image has all lines" "$(skaldctl query -o raw '{app="alone"}' | wc -l)" "$lines"
    docker cp "$(docker ps --quiet):/usr/share/doc/skald/NOTICES" - | tar -xO | grep -c '^==== tokio '
    has_files_of_image "$(docker ps --quiet)"
    docker stop "$(docker ps --quiet)"
    wait $!
  done
  docker volume rm skald-data
  nothing_is_left
}

# Usage: has_files_of_image CONTAINER
has_files_of_image() {
  local role
  for role in "${ROLES[@]}" kafka; do docker exec "$1" "/usr/bin/skald-$role" -version; done
  say "ok: the programs of the roles run"
  expect "Skald's user owns /loki" "$(docker cp "$1:/loki" - | tar -tv --numeric-owner | awk '{ print $2 }')" 10001/10001
}

health_of_only_container() {
  docker ps --quiet | xargs -r docker inspect --format '{{.State.Health.Status}}'
}

scenario_compose() {
  follow docker-compose 'export COMPOSE_FILE'
  start_load "$LOCAL"
  survived "start"
  follow docker-compose 'compose exec'
  save_rule
  prometheus_scrapes 10

  follow docker-compose 'compose kill'
  survived "crash of an ingester"

  docker compose stop compactor
  within 120 prints 1 promql 'ALERTS{alertname="SkaldComponentDown", instance="compactor:3100"}'
  docker compose start compactor
  survived "an alert for a stopped compactor"

  local before
  before=$(images_in_use)
  select_release next
  follow docker-compose 'for service in'
  survived "upgrade" outage
  [[ $(images_in_use) != *"$before"* ]] || fail "a container still has the old image"

  follow docker-compose 'detach promtail'
  docker compose --profile promtail down
  docker compose up --detach --wait
  survived "down and up" outage
  rule_fires
  stop_load
  verify_in_container compactor
  follow docker-compose 'down --volumes'
  nothing_is_left
}

# Usage: verify_in_container SERVICE
verify_in_container() {
  docker compose exec -T "$1" /usr/bin/skaldctl bucket verify --config.file=/etc/skald/config.yaml --config.expand-env
  say "ok: the store verifies"
}

# Lines must come from the S3 server once all other volumes are gone. Usage: keeps_lines_in_s3 SERVICE
keeps_lines_in_s3() {
  start_load "$LOCAL"
  survived "start"
  stop_load
  docker compose down
  docker volume ls --quiet | grep -v minio-data | xargs docker volume rm
  docker compose up --detach --wait
  every_line_is_there "from the S3 server alone"
  verify_in_container "$1"
  docker compose down --volumes
  nothing_is_left
}

scenario_compose_s3() {
  docker build -f deploy/docker/Dockerfile -t "$(image_name)" .
  export COMPOSE_FILE=deploy/docker/docker-compose.cluster.yaml
  follow docker-compose 'compose --env-file'
  export COMPOSE_ENV_FILES=deploy/docker/seaweedfs.env
  keeps_lines_in_s3 compactor
}

scenario_compose_single() {
  follow docker-compose 'docker-compose.yaml up'
  export COMPOSE_FILE=deploy/docker/docker-compose.yaml
  prometheus_scrapes 1
  keeps_lines_in_s3 skald
}

scenario_compose_closed() {
  follow docker-compose 'docker-compose.closed.yaml'
  export COMPOSE_FILE=deploy/docker/docker-compose.yaml:deploy/docker/docker-compose.closed.yaml
  local secrets=deploy/docker/secrets
  local client=(skaldctl --addr https://localhost:3100 --ca-cert "$secrets/ca.crt" --bearer-token-file)
  echo closed | "${client[@]}" "$secrets/agent.token" push --labels app=closed
  expect "Grafana's token reads the agents' line" "$("${client[@]}" "$secrets/grafana.token" query -o raw '{app="closed"}')" closed
  expect "a request needs a token" \
    "$(curl -s -o /dev/null -w '%{http_code}' --cacert "$secrets/ca.crt" https://localhost:3100/loki/api/v1/labels)" 401
  prometheus_scrapes 1
  docker compose down --volumes
  nothing_is_left
}
