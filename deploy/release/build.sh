#!/usr/bin/env bash
# Builds the programs of a release into target/release, with the role kafka. Arguments are passed on to cargo.
set -euo pipefail
cd "$(dirname "$0")/../.."

# Distributions have incompatible versions of OpenSSL, so the packages contain their own.
OPENSSL_LIB_DIR=/usr/lib/$(cc -print-multiarch)
export OPENSSL_STATIC=1 OPENSSL_LIB_DIR OPENSSL_INCLUDE_DIR=/usr/include
exec cargo build --release --locked --features kafka "$@"
