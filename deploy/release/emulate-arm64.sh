#!/usr/bin/env bash
# Checks under emulation that `skald` for ARM64 and for x86-64 read each other's data, and the stored samples alike.
# PROGRAMS is a folder with `skald` and `skaldctl` for x86-64. Without ARM64_SKALD, the script builds one. See
# CONTRIBUTING.md.
set -euo pipefail

programs=$(realpath "${1:?usage: emulate-arm64.sh PROGRAMS [ARM64_SKALD]}")
arm64_skald=${2:+$(realpath "$2")}
cd "$(dirname "$0")/../.."

fail() {
  echo "emulate-arm64.sh: $1" >&2
  exit 1
}
hash aarch64-linux-gnu-gcc qemu-aarch64 curl || fail "apt-get install gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user curl"

if [ -z "$arm64_skald" ]; then
  CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc \
    cargo build --locked --target aarch64-unknown-linux-gnu -p skald --bin skald
  arm64_skald=${CARGO_TARGET_DIR:-target}/aarch64-unknown-linux-gnu/debug/skald
fi

scratch=$(mktemp -d)
server=
trap '[ -z "$server" ] || kill -KILL "$server"; rm -rf "$scratch"' EXIT
address=127.253.$((RANDOM % 256)).1
export SKALD_ADDR=http://$address:3100
PATH=$programs:$PATH
began=$(date +%s)

# Usage: start x86-64|arm64 FOLDER [FLAG...]
start() {
  local program=(skald)
  [ "$1" = x86-64 ] || program=(qemu-aarch64 -L /usr/aarch64-linux-gnu "$arm64_skald")
  "${program[@]}" -common.path_prefix="$scratch/$2" -server.http_listen_address="$address" \
    -server.grpc_listen_address="$address" -server.log_level=error "${@:3}" > /dev/null &
  server=$!
  skaldctl ready --wait 10m > /dev/null
}

# Leaves the unflushed lines in the write-ahead log.
crash() {
  kill -KILL "$server"
  wait "$server" 2> /dev/null || true
  server=
}

# Pushes 1000 lines of JSON and of logfmt. Usage: push FIRST_NUMBER
push() {
  seq "$1" $(($1 + 999)) | awk '{ printf "{\"level\":\"%s\",\"n\":%d,\"status\":%d,\"took\":%.3f,\"order\":\"%08x%08x\"}\n",
    $1 % 7 ? "info" : "error", $1, $1 % 5 ? 200 : 503, $1 % 97 / 8, $1 * 104729, $1 * 7919 }' | skaldctl push --quiet --labels app=json
  seq "$1" $(($1 + 999)) | awk '{ printf "level=warn n=%d user=u%d msg=\"Zürich answered in %dms\"\n", $1, $1 % 13, $1 % 311 }' |
    skaldctl push --quiet --labels app=logfmt
}

flush() {
  curl -sS --fail -X POST "$SKALD_ADDR/flush"
  until curl -sS "$SKALD_ADDR/metrics" | grep -x 'loki_ingester_flush_queue_length 0' > /dev/null; do sleep 1; done
}

# Leaves lines in each place: folded, flushed, and only in the write-ahead log. Usage: write FIRST_NUMBER
write() {
  push "$1"
  flush
  skaldctl bucket compact --wait
  push $(($1 + 1000))
  flush
  push $(($1 + 2000))
}

# Prints the answers to queries that use labels, filters, columns and sums. Usage: answers LINES
answers() {
  local query range=(--from $((began - 60)) --to $((began + 7200)) --limit 0 --forward --output jsonl)
  skaldctl query "${range[@]}" '{app=~".+"}' > "$scratch/all"
  [ "$(wc -l < "$scratch/all")" = "$1" ] || fail "$(wc -l < "$scratch/all") lines instead of $1"
  cat "$scratch/all"
  for query in "{app=\"json\"} |= \"$(printf %08x%08x $((500 * 104729)) $((500 * 7919)))\"" \
    '{app="json"} | json | status >= 500 and level="error"' '{app="logfmt"} |~ "(?i)ZÜRICH.* 31[0-9]ms"'; do
    skaldctl query "${range[@]}" "$query" | grep . || fail "no lines for $query"
  done
  for query in 'sum by (status) (sum_over_time({app="json"} | json | unwrap took [3h]))' \
    'sum by (user) (count_over_time({app="logfmt"} | logfmt [3h]))'; do
    skaldctl instant-query --time $((began + 7200)) --output jsonl "$query" | sort | grep . || fail "no series for $query"
  done
}

# Usage: hand_over WRITER READER LINES
hand_over() {
  start "$1" data
  write $(($3 / 2 - 2999)) > /dev/null
  answers "$3" > "$scratch/written"
  crash
  start "$2" data
  answers "$3" > "$scratch/read"
  cmp "$scratch"/{read,written} || fail "$2 answers differently from $1"
  crash
  skaldctl bucket verify --folder "$scratch/data/objects" > /dev/null
  echo "$2 reads what $1 wrote: the same answers about $3 lines"
}

# Prints the first stream of each section of the stored samples. Usage: read_samples x86-64|arm64
read_samples() {
  local objects=$scratch/$1/objects number=0 sample tenant from to selector
  mkdir -p "$objects/objects/seg/0/20260101"
  for sample in "${samples[@]}"; do
    number=$((number + 1))
    cp "$sample" "$objects/objects/seg/0/20260101/01KDVDNA$(printf %018d $number)"
  done
  # This builds a catalog of the objects.
  skaldctl bucket repair --apply --folder "$objects" > /dev/null
  start "$1" "$1" -auth.enabled=true
  for sample in "${samples[@]}"; do
    skaldctl segment inspect "$sample" |
      sed -nE 's|^section ([^/]+)/.*|\1|p; s/.* streams, (\S+) to (\S+)$/\1\n\2/p; s/^  streams (\{.*\}) to .*/\1/p'
  done > "$scratch/sections"
  [ -s "$scratch/sections" ] || fail "the samples have no sections"
  while read -r tenant && read -r from && read -r to && read -r selector; do
    skaldctl --org-id "$tenant" query --from "$from" --to "$(date -u -d "$to + 1 second" +%FT%TZ)" --limit 0 --output jsonl \
      "$selector" | grep . || fail "$1 finds no lines of $selector in the samples"
  done < "$scratch/sections"
  crash
}

samples=(crates/core/segment/tests/samples/*.seg)
read_samples x86-64 > "$scratch/x86-64.lines"
read_samples arm64 > "$scratch/arm64.lines"
cmp "$scratch"/{x86-64,arm64}.lines || fail "arm64 reads other lines from the samples"
echo "both read the same $(wc -l < "$scratch/arm64.lines") lines from ${#samples[@]} stored samples"
hand_over x86-64 arm64 6000
hand_over arm64 x86-64 12000
