# shellcheck shell=bash
# The scenarios of the other stores in docs/minikube.md: the shared volume and SeaweedFS.

CHART=(skald deploy/helm/skald -f deploy/helm/skald/values-trial.yaml)
INGESTERS=app.kubernetes.io/component=ingester
VERIFY='jobs.verify.args={bucket,verify}'

gateway_url() {
  kubectl get service skald-gateway -o 'jsonpath=http://{.spec.clusterIP}'
}

# Usage: pods JSONPATH [OPTION...]
pods() {
  kubectl get pods -l 'app.kubernetes.io/instance=skald,app.kubernetes.io/component!=test' \
    -o "jsonpath={range .items[*]}$1{'\n'}{end}" "${@:2}"
}

# Prints the number of pods that are ready, and then of all.
readiness() {
  pods '{.status.containerStatuses[0].ready}' | awk '{ ready += $1 == "true" } END { print ready "/" NR }'
}

# Usage: settles PODS
settles() {
  within 600 prints "$1/$1" readiness
  expect "$1 pods are ready, and none has crashed" "$(pods '{.status.containerStatuses[0].restartCount}' | sort -u)" 0
}

job_has_ended() {
  kubectl get job verify -o 'jsonpath={.status.conditions[*].type}' | grep -qwE 'Complete|Failed'
}

# Needs the values in $VERIFY.
verify_in_job() {
  kubectl create job verify --from=cronjob/skald-verify
  within 300 job_has_ended
  kubectl logs job/verify
  expect "the chart's job verifies the store" "$(kubectl get job verify -o 'jsonpath={.status.succeeded}')" 1
  kubectl delete job verify --cascade=foreground
}

# Usage: runs_image NAME
runs_image() {
  expect "all pods have the new image" "$(pods '{.spec.containers[0].image}' | grep -cxF "$1")" 10
}

uninstall() {
  follow minikube 'helm uninstall skald'
  within 600 prints "" kubectl get all,persistentvolumeclaims,configmaps,secrets -l app.kubernetes.io/instance=skald -o name
  say "ok: nothing is left"
}

scenario_chart() {
  minikube start
  offer_volumes 5
  follow minikube 'minikube start'
  follow minikube 'values-trial.yaml'
  helm test skald --logs
  start_load "$(gateway_url)"
  settles 11
  save_rule
  survived "installation"

  select_release next
  docker build -f deploy/docker/Dockerfile -t skald:next .
  minikube image load skald:next
  helm upgrade "${CHART[@]}" --set "image.tag=next,$VERIFY" --wait --timeout 10m
  settles 11
  runs_image skald:next
  survived "upgrade"

  replace_distributor
  drain_ingesters
  drain_node
  rule_fires
  stop_load
  verify_in_job

  # Without the ingesters' volumes, only the shared one can have the lines.
  helm uninstall skald --wait
  kubectl delete persistentvolumeclaims -l "$INGESTERS"
  offer_volumes 3
  helm install "${CHART[@]}" --set image.tag=next --wait
  use_gateway "$(gateway_url)"
  every_line_is_there "from the shared volume alone"
  uninstall
}

# The steady load is too slow to meet the moment in which a pod closes its connections, so empty pushes are added.
replace_distributor() {
  local clients=() client
  for client in {1..4}; do
    stdbuf -oL curl -s --rate 100/s -w '\n%{http_code}\n' "$(gateway_url)/loki/api/v1/push?n=[1-30000]" \
      -H 'Content-Type: application/json' -d '{"streams":[]}' > "$SCRATCH/statuses-$client" &
    clients+=($!)
  done
  kubectl rollout restart deployment/skald-distributor
  kubectl rollout status deployment/skald-distributor --timeout 4m
  settles 11
  kill "${clients[@]}"
  local answers
  answers=$(cat "$SCRATCH"/statuses-* | grep -cxE '[0-9]{3}')
  expect "none of $answers empty pushes is cut off" "$(cat "$SCRATCH"/statuses-* | grep -cxE '000|5[0-9]{2}')" 0
  survived "replacement of the distributor"
}

# The evicted ingester has no other node to go to, so its budget must keep the other two.
drain_ingesters() {
  if kubectl drain node --pod-selector "$INGESTERS" --delete-emptydir-data --timeout 30s; then
    fail "the drain took all ingesters"
  fi
  local staying='[.items[] | select(.spec.nodeName and (.metadata.deletionTimestamp | not))] | length'
  expect "a drain takes one ingester" "$(kubectl get pods -l "$INGESTERS" -o json | jq "$staying")" 2
  kubectl uncordon node
  settles 11
  survived "drain of an ingester"
}

drain_node() {
  kubectl drain node --disable-eviction --delete-emptydir-data --force --timeout 10m
  kubectl uncordon node
  settles 11
  survived "drain of all pods" outage
}

scenario_chart_s3() {
  minikube start
  offer_volumes 5
  follow minikube 'minikube start'
  local values=("${CHART[@]}" -f deploy/helm/skald/values-seaweedfs.yaml --set "$VERIFY")
  helm install "${values[@]}" --wait
  helm test skald --logs
  start_load "$(gateway_url)"
  settles 12
  survived "installation"

  if helm upgrade "${CHART[@]}" 2> "$SCRATCH/refusal"; then fail "an upgrade has moved the store"; fi
  expect "an upgrade to another store is refused" "$(grep -c 'an upgrade cannot move them' "$SCRATCH/refusal")" 1

  kubectl rollout restart statefulset/skald-ingester
  kubectl rollout status statefulset/skald-ingester --timeout 10m
  survived "restart of the ingesters"
  stop_load
  verify_in_job
  uninstall
}
