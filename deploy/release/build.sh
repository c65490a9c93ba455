#!/usr/bin/env bash
# Builds the programs of a release, with the role kafka, and their NOTICES into target/release. Arguments are passed on
# to cargo.
set -euo pipefail
cd "$(dirname "$0")/../.."

# Distributions have incompatible versions of OpenSSL, so the packages contain their own.
OPENSSL_LIB_DIR=/usr/lib/$(cc -print-multiarch)
export OPENSSL_STATIC=1 OPENSSL_LIB_DIR OPENSSL_INCLUDE_DIR=/usr/include
cargo build --release --locked --features kafka "$@"
# The rest of the job runs as root, which may have no cargo.
programs=${CARGO_TARGET_DIR:-target}/release
mkdir -p "$programs"
deploy/release/notices.sh > "$programs/NOTICES"
