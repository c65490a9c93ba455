#!/usr/bin/env bash
# Runs build.sh in the Dockerfile's builder, so that the programs need no newer glibc than Debian's, whatever the host has.
set -euo pipefail
cd "$(dirname "$0")/../.."

builder=$(sed -n 's/^ARG BUILDER=//p' deploy/docker/Dockerfile)
docker run --rm --user "$(id -u):$(id -g)" --volume "$PWD:/src" --workdir /src "$builder" deploy/release/build.sh
