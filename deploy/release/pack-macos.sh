#!/usr/bin/env bash
# Builds and tests the .tar.gz for macOS, from a directory with `skald`, `skaldctl` and the output of `notices.sh macos`
# as NOTICES. The test needs the port 3100. Written for the bash 3.2 of macOS.
set -euo pipefail
umask 022

usage='usage: pack-macos.sh PROGRAMS OUT'
programs=$(cd "${1:?$usage}" && pwd)
mkdir -p "${2:?$usage}"
out=$(cd "$2" && pwd)
cd "$(dirname "$0")/../.."
name=skald-$(deploy/release/version.sh)-macos-$(uname -m)
scratch=$(mktemp -d)
server=
trap '[ -z "$server" ] || kill "$server"; rm -rf "$scratch"' EXIT

mkdir "$scratch/$name" "$scratch/trial"
install "$programs"/{skald,skaldctl} "$scratch/$name"
deploy/release/link-roles.sh "$scratch/$name"
install -m 644 "$programs/NOTICES" LICENSE docs/{install,configuration}.md "$scratch/$name"
# Without the variable, Apple's tar adds a hidden file for each file's attributes.
COPYFILE_DISABLE=1 tar -C "$scratch" -czf "$scratch/$name.tar.gz" "$name"

# Start the unpacked server twice in one directory. The second must return the line pushed to the first.
cd "$scratch/trial"
tar -xzf "../$name.tar.gz" --strip-components=1
export SKALD_ADDR=http://127.0.0.1:3100
for lines in 1 2; do
  ./skald -server.http_listen_address=127.0.0.1 -server.log_level=warn &
  server=$!
  ./skaldctl ready --wait 60s
  echo "trial line $lines" | ./skaldctl push --labels app=trial
  found=$(./skaldctl query '{app="trial"}' | grep -c 'trial line')
  [ "$found" = "$lines" ]
  kill "$server"
  wait "$server"
  server=
done

mv "../$name.tar.gz" "$out"
cd "$out"
shasum -a 256 "$name.tar.gz" > SHA256SUMS
