# shellcheck shell=bash
# A writer that pushes as an agent does, and a reader that compares every answer with what was acknowledged.

SELECTOR='{job="guides"}'
RULE_GROUP="{name: lines, interval: 5s, rules: [{alert: LinesArrive, expr: 'sum(count_over_time(${SELECTOR}[1h])) > 0'}]}"

use_gateway() {
  GATEWAY=$1
}

# Usage: start_load GATEWAY_URL
start_load() {
  use_gateway "$1"
  LOAD=$(mktemp -d -p "$SCRATCH")
  touch "$LOAD"/{sent,acknowledged,retries,answers,failures,wrong}
  write_lines &
  WRITER=$!
  read_lines &
  READER=$!
  REPORTED=(0 0 0 0)
}

# Pushes batches of 32 lines in 8 streams, and repeats each until it is acknowledged.
write_lines() {
  local batch=0 time stream number line values streams lines
  until [ -e "$LOAD/stop" ]; do
    batch=$((batch + 1)) time=${EPOCHREALTIME/./} streams='' lines=''
    for stream in {1..8}; do
      values=
      for number in {1..4}; do
        line="level=info method=GET path=/orders/$RANDOM duration=$((RANDOM % 900))ms id=$batch-$stream-$number"
        values+=",[\"${time}0$stream$number\",\"$line\"]"
        lines+=$line$'\n'
      done
      streams+=",{\"stream\":{\"job\":\"guides\",\"pod\":\"shop-$stream\"},\"values\":[${values#,}]}"
    done
    printf %s "$lines" >> "$LOAD/sent"
    until curl -sS --fail-with-body --max-time 30 "$GATEWAY/loki/api/v1/push" -H 'Content-Type: application/json' \
      -d "{\"streams\":[${streams#,}]}" &> "$LOAD/push"; do
      note retries "$LOAD/push"
      sleep 1
    done
    printf %s "$lines" >> "$LOAD/acknowledged"
    sleep 0.5
  done
}

read_lines() {
  until [ -e "$LOAD/stop" ]; do
    compare_lines || note failures "$LOAD/query"
    sleep 2
  done
}

# Counts an error, and logs it. Usage: note COUNTER FILE
note() {
  echo "$(date +%T) $(tr -d '\r\n' < "$2" | head -c 400)" | tee -a "$LOAD/$1" >> "$LOGS/$1.log"
}

# Prints all lines. It pages with curl, because skaldctl would hide a failed query by repeating it.
fetch_lines() {
  local start=$((EPOCHSECONDS - 7200))000000000
  while :; do
    curl -sS --fail-with-body --max-time 60 -G "$GATEWAY/loki/api/v1/query_range" --data-urlencode "query=$SELECTOR" \
      -d "direction=forward&limit=5000&start=$start" -o "$LOAD/page" || { cat "$LOAD/page" >&2 && return 1; }
    jq -r '.data.result[].values[] | .[0] + " " + .[1]' "$LOAD/page" | sort > "$LOAD/entries" || return
    cut -d ' ' -f 2- "$LOAD/entries"
    (($(wc -l < "$LOAD/entries") == 5000)) || return 0
    # No two lines have the same time.
    start=$(($(tail -n 1 "$LOAD/entries" | cut -d ' ' -f 1) + 1))
  done
}

# Fails if the query does. An answer must have each line that was acknowledged before it, and none more often than sent.
compare_lines() {
  head -n "$(count acknowledged)" "$LOAD/acknowledged" | sort > "$LOAD/expected"
  : > "$LOAD/page"
  fetch_lines 2> "$LOAD/query" | sort > "$LOAD/answer" || return
  {
    comm -23 "$LOAD/expected" "$LOAD/answer" | sed 's/^/missing: /'
    sort "$LOAD/sent" | comm -13 - "$LOAD/answer" | sed 's/^/duplicate or never sent: /'
  } >> "$LOAD/wrong"
  echo >> "$LOAD/answers"
}

count() {
  wc -l < "$LOAD/$1"
}

exceeds() {
  (($(count "$1") > $2))
}

no_wrong_answer() {
  [ ! -s "$LOAD/wrong" ] || fail "$(count wrong) wrong lines, such as $(head -n 3 "$LOAD/wrong")"
}

# Waits until pushes and queries succeed, and reports what happened since the last report. Failed requests are an error
# unless the second argument is `outage`. Usage: survived DESCRIPTION [outage]
survived() {
  within 300 exceeds acknowledged "$(count acknowledged)"
  # The first answer may be to an earlier query.
  within 300 exceeds answers "$(($(count answers) + 1))"
  no_wrong_answer
  local now=("$(count acknowledged)" "$(count retries)" "$(count answers)" "$(count failures)")
  local retries=$((now[1] - REPORTED[1])) failures=$((now[3] - REPORTED[3]))
  local figures="$((now[0] - REPORTED[0])) lines, $retries pushes repeated,"
  figures+=" $failures of $((now[2] - REPORTED[2] + failures)) queries failed"
  REPORTED=("${now[@]}")
  [ "${2:-}" = outage ] || ((retries + failures == 0)) || fail "$1: $figures; see retries.log and failures.log"
  say "ok: $1: $figures"
}

stop_load() {
  touch "$LOAD/stop"
  wait "$WRITER" "$READER"
  every_line_is_there "at the end"
}

every_line_is_there() {
  within 300 compare_lines
  no_wrong_answer
  expect "all $(count sent) lines are returned once $1" "$(count answer)" "$(count sent)"
}

# The ruler needs the store for the rule, and the query frontend's name to evaluate it.
save_rule() {
  curl -sS --fail-with-body "$GATEWAY/loki/api/v1/rules/guides" --data-binary "$RULE_GROUP"
}

alert_state() {
  curl -sS "$GATEWAY/prometheus/api/v1/alerts" | jq -r '.data.alerts[].state'
}

rule_fires() {
  within 180 prints firing alert_state
  say "ok: the rule fires"
}
