# shellcheck shell=bash
# The scenario of docs/minikube.md, from the log generator to Grafana's data source.

scenario_stack() {
  minikube start
  offer_volumes 5
  build_micromamba
  load_images "$(named redis)" "$(named busybox)"
  # Up to 1.2.0, a link to `skald` runs all roles.
  select_release next
  follow minikube 'minikube start'
  follow minikube 'helm test'
  start_load "$(gateway_url)"
  settles 13
  runs_role_programs
  follow minikube 'shop.yaml'
  if [ -n "$THIRD_PARTY" ]; then install_third_party; else ship_without_agent; fi
  survived "installation"

  within 120 grafana_finds_errors
  say "ok: Grafana's data source returns the generator's lines"
  follow minikube 'hello, minikube' > "$SCRATCH/answers"
  kill $!
  expect "the guide's query returns its line" "$(grep -c '"values":.*hello, minikube' "$SCRATCH/answers")" 1
  within 300 bucket_has_objects
  say "ok: MinIO has an object of each ingester"
  survived "flush"
  redis_serves_new_querier

  follow minikube 'image.tag'
  settles 13
  runs_image skald:next
  survived "upgrade"
  if [ -n "$THIRD_PARTY" ]; then
    ships_every_line shop
    ships_pod_with_many_labels
  fi

  helm upgrade skald deploy/helm/skald --reuse-values --set "$VERIFY" --wait --timeout 10m \
    -f - <<< "rules: {fake: {guides.yaml: {groups: [$RULE_GROUP]}}}"
  rule_fires
  stop_load
  verify_in_job
  if [ -n "$THIRD_PARTY" ]; then follow minikube 'helm uninstall grafana'; else kubectl delete namespace shop; fi
  uninstall
}

# Reads the node's processes, since a pod's specification shows only what should run.
runs_role_programs() {
  expect "each role runs as its own program" \
    "$(pgrep -af '^/usr/bin/skald' | cut -d ' ' -f 2 | sort -u)" "$(printf '/usr/bin/skald-%s\n' "${ROLES[@]}")"
}

install_third_party() {
  build_third_party
  load_images "$(image_of_chart "$THIRD_PARTY/fluent-bit-collector")" "$(image_of_chart "$THIRD_PARTY/grafana")"
  # Helm prefers a folder to a repository of the same name.
  mkdir fluent grafana-community
  cp -r "$THIRD_PARTY/fluent-bit-collector" fluent
  cp -r "$THIRD_PARTY/grafana" grafana-community
  follow minikube 'helm install fluent-bit'
  follow minikube 'helm install grafana'
}

ship_without_agent() {
  say "skipped: Fluent Bit and Grafana's chart, which need --third-party"
  # The stream ends when the generator is deleted.
  kubectl logs --follow --namespace shop deployment/checkout | skaldctl --addr "$GATEWAY" push --labels namespace=shop &
}

# Sends the guide's query as Grafana would: from a pod, to the URL in the provisioning file.
grafana_finds_errors() {
  local pod=(--namespace shop deployment/checkout) url query
  if [ -n "$THIRD_PARTY" ]; then
    pod=(deployment/grafana)
    url=$(kubectl exec "${pod[@]}" -- sh -c 'cat /etc/grafana/provisioning/datasources/*')
  else
    url=$(cat deploy/minikube/grafana.yaml)
  fi
  url=$(sed -n 's/^ *url: http/http/p' <<< "$url")
  query=$(block logql minikube shop | jq -Rr @uri)
  kubectl exec "${pod[@]}" -- wget -qO- --header 'X-Loki-Response-Encoding-Flags: categorize-labels' \
    "$url/loki/api/v1/query_range?direction=backward&limit=1000&query=$query" |
    jq -e '[.data.result[].values[][1]] | length > 0 and all(test("^level=error order=[0-9]+ status=502 trace_id=[0-9a-f]{32}$"))'
}

bucket_has_objects() {
  follow minikube 'mc ls' > "$SCRATCH/objects"
  cat "$SCRATCH/objects"
  [ "$(grep -cE ' log/skald-ingester-[0-2]-.*/0{19}1$' "$SCRATCH/objects")" = 3 ]
}

# Prints the bytes that the querier has read from Redis.
read_from_redis() {
  curl -sS "http://$(kubectl get service skald-querier -o 'jsonpath={.spec.clusterIP}'):3100/metrics" |
    awk '/^loki_querier_fetched_bytes_total.*"redis"/ { sum += $2 } END { print sum + 0 }'
}

redis_serves_new_querier() {
  grafana_finds_errors
  follow minikube 'rollout restart'
  settles 13
  grafana_finds_errors
  follow minikube 'keyspace_hits' | grep -E '^keyspace_hits:[1-9]'
  (($(read_from_redis) > 0)) || fail "the new querier has read nothing from Redis"
  survived "a new querier reads from Redis"
}

# Usage: stored_lines SELECTOR
stored_lines() {
  skaldctl --addr "$GATEWAY" query --limit 0 -o raw "$1" | sort
}

# Usage: has_all_of FILE SELECTOR
has_all_of() {
  stored_lines "$2" > "$SCRATCH/stored"
  [ -z "$(comm -23 "$1" "$SCRATCH/stored")" ]
}

# The lines of a namespace's only pod must be stored once, with the labels that the guide names. Usage: ships_every_line NAMESPACE
ships_every_line() {
  local pod container
  read -r pod container < <(kubectl get pods --namespace "$1" -o json | jq -r '.items[] | "\(.metadata.name) \(.spec.containers[0].name)"')
  kubectl logs --namespace "$1" "$pod" | sort > "$SCRATCH/written"
  [ -s "$SCRATCH/written" ] || fail "$pod has written nothing"
  within 120 has_all_of "$SCRATCH/written" "{namespace=\"$1\", container=\"$container\", service_name=\"$container\"} | pod=\"$pod\""
  expect "Fluent Bit ships all $(wc -l < "$SCRATCH/written") lines of $pod, none twice" "$(uniq -d "$SCRATCH/stored")" ""
}

# Fluent Bit's defaults fail on a dot in a pod's name, and on metadata above 32 KB. The runtime splits the long line into several records.
ships_pod_with_many_labels() {
  kubectl create namespace storage
  within 60 kubectl get serviceaccount default --namespace storage
  # shellcheck disable=SC2016 # The pod's shell expands it.
  kubectl run disk.node-1 --namespace storage --image "$(named busybox)" --labels "$(seq -s , -f 'label-%g=x' 20)" \
    --annotations "filler=$(seq -s - 10000)" --restart Never \
    --override-type json --overrides '[{"op": "replace", "path": "/spec/containers/0/name", "value": "disk"}]' -- \
    sh -c 'seq 5000 | sed "s/^/line /"; echo "{\"text\": \"größer\"}" >&2; echo $(seq 10000)'
  kubectl wait --namespace storage pod/disk.node-1 '--for=jsonpath={.status.phase}=Succeeded' --timeout 2m
  ships_every_line storage
  kubectl delete namespace storage
}
