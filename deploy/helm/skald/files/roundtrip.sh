# shellcheck shell=sh
# Pushes one line and waits until a query returns it, once. Needs PUSH_URL, QUERY_URL and TENANT; for a closed
# cluster also CA_FILE and TOKEN_FILE.
set -eu
set --
if [ -n "${CA_FILE:-}" ]; then set -- --cacert "$CA_FILE"; fi
if [ -n "${TOKEN_FILE:-}" ]; then set -- "$@" --oauth2-bearer "$(cat "$TOKEN_FILE")"; fi
now=$(date +%s)
line="roundtrip $now $$"

# Pods may still be starting. A repeated push stores no second line.
attempt=0
while :; do
  status=$(curl "$@" -sS -o /dev/null -w '%{http_code}' --max-time 10 "$PUSH_URL/loki/api/v1/push" \
    -H "X-Scope-OrgID: $TENANT" -H 'Content-Type: application/json' \
    -d "{\"streams\":[{\"stream\":{\"app\":\"roundtrip\"},\"values\":[[\"${now}000000000\",\"$line\"]]}]}") || true
  attempt=$((attempt + 1))
  case $status in
    000 | 429 | 5??) [ "$attempt" -lt "${PUSH_ATTEMPTS:-60}" ] || break ;;
    *) break ;;
  esac
  sleep 1
done
if [ "$status" != 204 ]; then
  echo "the push was answered with $status"
  exit 1
fi

attempt=0
while [ "$attempt" -lt 30 ]; do
  found=$(curl "$@" -sS -G --max-time 10 "$QUERY_URL/loki/api/v1/query_range" -H "X-Scope-OrgID: $TENANT" \
    --data-urlencode "query={app=\"roundtrip\"} |= \"$line\"" \
    --data-urlencode "start=$((now - 60))" --data-urlencode "end=$((now + 60))" \
    | grep -o "\"$line\"" | wc -l)
  if [ "$found" -eq 1 ]; then
    echo "pushed and queried back: $line"
    exit 0
  fi
  attempt=$((attempt + 1))
  sleep 1
done
echo "not found once, but $found times: $line"
exit 1
