#!/bin/sh
# Prints the version of the release.
sed -n 's/^version = "\(.*\)"$/\1/p' "$(dirname "$0")/../../Cargo.toml"
