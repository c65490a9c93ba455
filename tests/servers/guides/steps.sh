# shellcheck shell=bash
# The vocabulary of the scenarios.

say() {
  echo "$(date +%T) $*"
  echo "$(date +%T) $*" >&3
}

fail() {
  echo "$*" >&2
  exit 1
}

# Usage: expect DESCRIPTION FOUND EXPECTED
expect() {
  [ "$2" = "$3" ] || fail "$1: found '$2', expected '$3'"
  say "ok: $1"
}

# Repeats a command until it succeeds. Usage: within SECONDS COMMAND...
within() {
  local limit=$1 began=$SECONDS
  shift
  until "$@"; do
    ((SECONDS - began < limit)) || fail "not within $limit s: $*"
    sleep 1
  done
}

# Usage: prints EXPECTED COMMAND...
prints() {
  [ "$("${@:2}")" = "$1" ]
}

# Prints the first block in a guide that contains some text. Usage: block LANGUAGE PAGE TEXT
block() {
  awk -v fence="\`\`\`$1" -v text="$3" '
    $0 == fence { inside = 1; block = ""; next }
    /^```/ { if (inside && index(block, text)) { printf "%s", block; exit }; inside = 0 }
    inside { block = block $0 "\n" }' "docs/$2.md" | grep '' || fail "docs/$2.md has no $1 block with '$3'"
}

# Runs such a block of commands. Usage: follow PAGE TEXT
follow() {
  local commands
  commands=$(block sh "$@")
  echo "$commands" >&2
  eval "$commands"
}

# Starts a server in the background, with a log of its own.
serve() {
  "$@" &> "$LOGS/$1.log" 3>&- 4>&- &
}
