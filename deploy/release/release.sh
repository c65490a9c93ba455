#!/usr/bin/env bash
# The release job: packages the programs in PROGRAMS (default: target/release) into target/packages, and tests each
# package. Needs root. See CONTRIBUTING.md.
set -euo pipefail
umask 022

here=$(realpath "$(dirname "$0")")
target=$(realpath -m "${CARGO_TARGET_DIR:-$here/../../target}")
programs=${1:-$target/release}
out=$target/packages

fail() {
  echo "release.sh: $1" >&2
  exit 1
}
[[ -x $programs/skald && -x $programs/skaldctl ]] || fail "no programs in $programs: run deploy/release/build.sh"
"$programs/skald" -kafka.brokers=localhost:9092 -kafka.topics=logs -verify-config > /dev/null ||
  fail "releases include the role kafka: run deploy/release/build.sh"
[ "$(id -u)" = 0 ] || fail "clean roots need root; pack.sh makes the packages without it"
hash objcopy dpkg-deb rpmbuild debootstrap systemd-nspawn buildah ip ||
  fail "apt-get install binutils rpm debootstrap systemd-container buildah iproute2"

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
"$here/pack.sh" "$programs" "$scratch/new"
# Without an earlier release, the upgrade starts from the same programs under a lower revision.
[ -n "${PREVIOUS:-}" ] || "$here/pack.sh" "$programs" "$scratch/old" 0
"$here/try.sh" "${PREVIOUS:-$scratch/old}" "$scratch/new"
"$here/image.sh" "$scratch/new"
rm -rf "$out"
mkdir -p "$target"
mv "$scratch/new" "$out"
du -h "$out"/*
