#!/usr/bin/env bash
# Starts empty servers on loopback addresses, runs skald-bench against them, and removes them.
set -euo pipefail

usage() {
  echo "usage: $0 mix|dashboards|recent|pods|logs KIND[:NAME]=PROGRAM... [OPTIONS OF skald-bench]" >&2
  echo "KIND is skald, loki or victorialogs. BENCH names skald-bench, and TMPDIR the place for the data." >&2
  echo "RETENTION=false turns Skald's retention rules off. The suite logs needs --folder." >&2
  exit 2
}

[[ ${1:-} =~ ^(mix|dashboards|recent|pods|logs)$ && ${2:-} == *=* ]] || usage
suite=$1
shift
here=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
pids=()
probes=()
servers=()
# Larger results would take most of the time of a check.
[[ " $*" != *" --check"* ]] || export CHECK=true SERIES=2000
# In real time, Skald compacts at its default interval.
[[ " $*" != *" --real-time"* ]] || export COMPACTION_INTERVAL=1m

finish() {
  local status=$?
  { kill -KILL "${pids[@]}" || true; wait; } 2>/dev/null
  if ((status != 0)); then
    find "$work" -maxdepth 2 -name '*.log' -size +0 -exec tail -v -n 3 {} + >&2
  fi
  rm -rf "$work"
}
trap finish EXIT

# start ADDRESS READINESS_PATH FLAGS...: one process of $program in $directory.
start() {
  # Otherwise the server of another run would pass for this one, and get its lines.
  if (: <"/dev/tcp/$1/23100") 2>/dev/null; then
    echo "$1:23100 is in use" >&2
    exit 1
  fi
  env -C "$directory" ADDRESS="$1" "$program" "${@:3}" >"$directory/$1.log" 2>&1 &
  pids+=($!)
  probes+=("http://$1:23100$2")
}

start_role() {
  start "$1" /ready -config.file="$here/$kind.yaml" -config.expand-env=true -target="$2"
}

start_single() {
  export REPLICAS=1 RING=inmemory MEMBERS='' SCHEDULER='' COMPACTOR=$network.1:23101
  start_role "$network.1" all
}

# The position of a role is the last part of its address.
start_cluster() {
  local index roles=(query-frontend distributor query-scheduler compactor querier ingester ingester ingester)
  # Loki's queriers read the index themselves.
  [[ $kind == loki ]] || roles+=(index-gateway)
  export REPLICAS=3 RING=memberlist MEMBERS="'$network.2:23102'" SCHEDULER=$network.3:23101 COMPACTOR=$network.4:23101
  for index in "${!roles[@]}"; do
    start_role "$network.$((index + 1))" "${roles[index]}"
  done
}

# await COMMAND...: repeats the command until it succeeds. Fails if a server ends, or after three minutes.
await() {
  local pid
  until "$@"; do
    for pid in "${pids[@]}"; do kill -0 "$pid"; done
    ((SECONDS < 180)) || { echo "timed out: $*" >&2; exit 1; }
    sleep 0.5
  done
}

get() {
  curl --silent --fail --noproxy '*' --max-time 5 "$1"
}

has_three_ingesters() {
  (($(get "$1" | grep -o ACTIVE | wc -l) >= 3))
}

rings=()
while [[ $# -gt 0 && $1 != -* ]]; do
  [[ $1 =~ ^(skald|loki|victorialogs)(:([^=,]+))?=(.+)$ ]] || usage
  kind=${BASH_REMATCH[1]}
  name=${BASH_REMATCH[3]}
  program=$(realpath -e "${BASH_REMATCH[4]}")
  shift
  network=127.78.${#servers[@]}
  directory=$work/$network
  mkdir "$directory"
  first=${#pids[@]}
  server="$kind${name:+,name=$name},url=http://$network.1:23100,data=$directory/stored"
  if [[ $kind == victorialogs ]]; then
    start "$network.1" /health -httpListenAddr="$network.1:23100" -storageDataPath=stored -retentionPeriod=1y \
      -search.maxQueryDuration=10m -loggerLevel=WARN -defaultMsgValue=-
  elif [[ $suite == recent ]]; then
    start_cluster
    server+=",push=http://$network.2:23100"
    rings+=("http://$network.2:23100/ring")
  else
    start_single
  fi
  servers+=("--server=$server,pids=${pids[*]:first}")
done

for url in "${probes[@]}"; do await get "$url" >/dev/null; done
for url in "${rings[@]}"; do await has_three_ingesters "$url"; done
"${BENCH:-$here/../../target/release/skald-bench}" "$suite" "${servers[@]}" "$@"
