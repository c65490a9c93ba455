#!/usr/bin/env bash
# Fails if RustSec knows a vulnerability of a crate in Cargo.lock. Arguments are passed on to cargo-audit.
set -euo pipefail
cd "$(dirname "$0")/../.."

command -v cargo-audit > /dev/null || cargo install --locked cargo-audit@0.22.1

# Cargo.lock lists hickory-proto 0.25 as an optional dependency of `agnostic`, which no build selects. Its advisories,
# which 0.26.1 fixes, are ignored only while that holds for every feature and platform.
built=$(cargo tree --locked --workspace --all-features --target all --edges all --prefix none)
ignored=(--ignore RUSTSEC-2026-0118 --ignore RUSTSEC-2026-0119)
if grep -Eq '^hickory-proto v0\.(1?[0-9]\.|2[0-5]\.|26\.0)' <<< "$built"; then
  echo "A build selects a hickory-proto older than 0.26.1, so its advisories count." >&2
  ignored=()
fi
cargo audit "${ignored[@]}" "$@"
