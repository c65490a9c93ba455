# shellcheck shell=bash
# The scenario of docs/kubernetes.md. The chart is rendered without access to the cluster, and applied as Argo CD does.

# Usage: sync_chart VALUES
sync_chart() {
  helm template "${CHART[@]}" -f deploy/helm/skald/values-seaweedfs.yaml --no-hooks --kube-version 1.34.0 \
    --set "image.tag=gitops,$VERIFY,$1" | kubectl apply -f - --prune -l app.kubernetes.io/instance=skald \
    --prune-allowlist={apps/v1/StatefulSet,core/v1/Service,policy/v1/PodDisruptionBudget}
}

ring_members() {
  curl -sS "$GATEWAY/ring" -H 'Accept: application/json' | jq -r '[.shards[] | select(.state != "LEFT").id] | sort | join(" ")'
}

# Checks that the ring has only three members, and deletes the volumes of the others. Usage: three_remain SET GONE_POD...
three_remain() {
  within 60 prints "$1-0 $1-1 $1-2" ring_members
  say "ok: ${*:2} have left the ring"
  shift
  kubectl delete persistentvolumeclaims "${@/#/data-}"
}

scenario_chart_gitops() {
  minikube start
  offer_volumes 14
  # Pods of 1.0.0 cannot leave by themselves.
  select_release next
  docker build -f deploy/docker/Dockerfile -t skald:gitops .
  minikube image load skald:gitops

  sync_chart mode=replicated
  settles 5
  start_load "$(gateway_url)"
  save_rule
  survived "replicated mode"

  sync_chart mode=replicated,replicated.replicas=6
  settles 8
  survived "scale-up to six pods"
  sync_chart mode=replicated
  settles 5
  three_remain skald-all skald-all-{3..5}
  survived "scale-down to three pods"

  grow_to_microservices
  sync_chart mode=microservices
  settles 12
  three_remain skald-ingester skald-ingester-{3..5}
  survived "scale-down to three ingesters"

  rule_fires
  stop_load
  verify_in_job
  kubectl delete all,persistentvolumeclaims,configmaps,secrets,serviceaccounts,roles,rolebindings,poddisruptionbudgets,networkpolicies \
    -l app.kubernetes.io/instance=skald
}

grow_to_microservices() {
  kubectl logs --follow skald-all-2 > "$SCRATCH/restarted" &
  sync_chart mode=growing,components.ingester.replicas=6
  kubectl rollout status statefulset/skald-all --timeout 10m
  settles 18
  expect "a pod that restarts knows that it stays" "$(grep -oE 'scaled down|cannot learn|msg=stopped' "$SCRATCH/restarted")" msg=stopped
  survived "both shapes in one ring"

  sync_chart mode=microservices,components.ingester.replicas=6
  settles 15
  kubectl delete persistentvolumeclaims data-skald-all-{0..2}
  # The gateway has the address of the replicated pods until it is replaced.
  survived "removal of the replicated pods" outage
}
