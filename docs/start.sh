# shellcheck shell=bash
# Starts Skald for the examples in these pages: `. docs/start.sh`.

# Runs `skald` with these flags in the background, for this machine only, and waits until it is ready. Sets `pid` and
# SKALD_ADDR. The address comes from its own log, skald.txt, since another Skald may answer at the usual one.
start_skald() {
  # If the start fails, commands pasted after this one must not reach any server.
  export SKALD_ADDR=none://skald-did-not-start
  local first
  touch skald.txt
  first=$(($(wc -l < skald.txt) + 1))
  skald -server.http_listen_address=127.0.0.1 "$@" >> skald.txt 2>&1 &
  pid=$!
  until tail -n "+$first" skald.txt | grep 'msg=started' > /dev/null; do
    if ! kill -0 "$pid" 2> /dev/null; then
      tail -n "+$first" skald.txt >&2
      return 1
    fi
    sleep 0.1
  done
  SKALD_ADDR=http://$(tail -n "+$first" skald.txt | sed -n 's/.*msg=listening http=\([^ ]*\).*/\1/p')
  skaldctl ready --wait 30s
}
