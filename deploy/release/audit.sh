#!/usr/bin/env bash
# Fails if RustSec knows a vulnerability of a crate in Cargo.lock. Arguments are passed on to cargo-audit.
set -euo pipefail
cd "$(dirname "$0")/../.."

command -v cargo-audit > /dev/null || cargo install --locked cargo-audit@0.22.1
cargo audit "$@"
