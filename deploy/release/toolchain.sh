#!/usr/bin/env bash
# Installs the project's version of Rust with rustup, and selects it for this checkout.
set -euo pipefail
cd "$(dirname "$0")/../.."

rust=$(sed -n 's/^rust-version = "\(.*\)"$/\1/p' Cargo.toml)
rustup toolchain install --profile minimal --no-self-update "$rust"
rustup override set "$rust"
