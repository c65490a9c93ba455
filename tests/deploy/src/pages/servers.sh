# shellcheck shell=bash
# The start of every page's script: functions for its hidden steps.

set -euo pipefail
shopt -s expand_aliases
trap 'jobs -p | xargs -r kill -KILL 2> /dev/null || true' EXIT
# Tests must not depend on how full the host's disk is.
alias skald='skald -ingester.wal.disk_full_threshold=1'
export SKALD_ADDR=http://127.0.0.1:3100 TZ=UTC TERM=dumb NO_COLOR=1

# Runs `skald` with these flags in the background, and waits until it is ready. It logs to skald.txt.
start_skald() {
  skald -server.http_listen_address=127.0.0.1 "$@" >> skald.txt 2>&1 &
  pid=$!
  skaldctl ready --wait 2m || { cat skald.txt; return 1; }
}

stop_skald() {
  kill -TERM "$pid"
  wait "$pid"
}

# Repeats a command until its output has the text of the first argument.
await() {
  until "${@:2}" | grep -- "$1"; do sleep 0.2; done
}
