#!/usr/bin/env bash
# Runs the commands of docs/docker-compose.md and docs/minikube.md in real containers, under load, and checks every line.
# Needs root. `cargo xtask test-guides` installs the tools and calls this script.
#
# Usage, from the workspace root: run.sh TOOLS PROGRAMS PREVIOUS [SCENARIO...]
#
# PROGRAMS and PREVIOUS are folders with `skald` and `skaldctl`. A scenario installs PREVIOUS and upgrades to PROGRAMS.
# THIRD_PARTY may name a folder with the program `fluent-bit` and the charts `fluent-bit-collector` and `grafana`.
# The logs of the last run stay in TOOLS/logs.
set -euo pipefail
shopt -s inherit_errexit
here=$(dirname "$0")
# shellcheck source=tests/servers/guides/sandbox.sh
. "$here/sandbox.sh"
# shellcheck source=tests/servers/guides/steps.sh
. "$here/steps.sh"
# shellcheck source=tests/servers/guides/images.sh
. "$here/images.sh"
# shellcheck source=tests/servers/guides/load.sh
. "$here/load.sh"
# shellcheck source=tests/servers/guides/node.sh
. "$here/node.sh"
# shellcheck source=tests/servers/guides/compose.sh
. "$here/compose.sh"
# shellcheck source=tests/servers/guides/chart.sh
. "$here/chart.sh"
# shellcheck source=tests/servers/guides/stack.sh
. "$here/stack.sh"
# shellcheck source=tests/servers/guides/gitops.sh
. "$here/gitops.sh"

ALL=(image compose compose-s3 compose-single compose-closed stack chart chart-s3 chart-gitops)

prepare() {
  [ $# -ge 3 ] || fail "usage: run.sh TOOLS PROGRAMS PREVIOUS [SCENARIO...]"
  [ "$(id -u)" = 0 ] || fail "containers need root"
  TOOLS=$(realpath "$1") PROGRAMS=$(realpath "$2") PREVIOUS=$(realpath "$3")
  shift 3
  for program in {"$PROGRAMS","$PREVIOUS"}/{skald,skaldctl}; do
    [ -x "$program" ] || fail "$program does not exist"
  done
  for file in ${THIRD_PARTY:+fluent-bit fluent-bit-collector/Chart.yaml grafana/Chart.yaml}; do
    [ -f "$THIRD_PARTY/$file" ] || fail "$THIRD_PARTY/$file does not exist"
  done
  for scenario in "$@"; do
    [[ " ${ALL[*]} " == *" $scenario "* ]] || fail "no scenario $scenario; there are: ${ALL[*]}"
  done
  LOGS=$TOOLS/logs
  rm -rf "$LOGS"
  mkdir "$LOGS"
  create_sandbox
  # The guides write into the checkout, so they get a copy.
  git ls-files -z --cached --others --exclude-standard |
    tar --null --ignore-failed-read -T - -c | tar -x --one-top-level="$SCRATCH/checkout"
  record_crates
  run_in_sandbox "$0" "${@:-${ALL[@]}}"
}

run_scenarios() {
  CALLERS_LOGS=$LOGS
  furnish_sandbox
  cd "$SCRATCH/checkout"
  # Results go to the terminal, and the output of commands to the log.
  exec 3>&1 4>&2 &>> "$LOGS/commands.log"
  trap '[ $? = 0 ] || report_failure' EXIT
  start_containerd
  start_docker
  build_stand_ins
  for scenario in "$@"; do
    say "== $scenario"
    select_release previous
    "scenario_${scenario//-/_}"
  done
  say "All passed: $*"
}

report_failure() {
  set +e
  describe_containers &> "$LOGS/containers.log"
  describe_pods &> "$LOGS/pods.log"
  tail -n 20 "$LOGS/commands.log" >&4
  echo "FAILED. The logs are in $CALLERS_LOGS" >&4
}

if [ $$ = 1 ] && [ -n "${SANDBOXED:-}" ]; then
  run_scenarios "$@"
else
  prepare "$@"
fi
