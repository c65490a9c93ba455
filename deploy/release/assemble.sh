#!/usr/bin/env bash
# Gathers the files of a release in the new directory OUT: the packages of every BUILD, the chart, and SHA256SUMS.
# The packaged chart takes its image from REGISTRY.
set -euo pipefail
shopt -s failglob

usage='usage: REGISTRY=HOST/PATH assemble.sh OUT BUILD...'
: "${REGISTRY:?$usage}" "${2:?$usage}"
out=$1
shift
here=$(realpath "$(dirname "$0")")
version=$("$here/version.sh")
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

mkdir -p "$(dirname "$out")"
mkdir "$out"
for build in "$@"; do
  (cd "$build" && sha256sum --check --quiet SHA256SUMS)
  cp "$build"/skald* "$out"
done
for file in "skald-$version"-linux-{x86_64,aarch64}{.tar.gz,-symbols.tar.gz,-image.tar} \
  "skald_$version"-1_{amd64,arm64}.deb "skald-$version"-1.{x86_64,aarch64}.rpm \
  "skald-$version"-macos-{x86_64,arm64}.tar.gz; do
  [ -s "$out/$file" ] || { echo "assemble.sh: no build has $file" >&2 && exit 1; }
done

cp -r "$here/../helm/skald" "$scratch"
# Image names are in lower case, unlike the names of GitHub's accounts.
sed -i "s|^  registry: \"\"$|  registry: \"${REGISTRY,,}\"|" "$scratch/skald/values.yaml"
helm package "$scratch/skald" --destination "$out"
(cd "$out" && sha256sum skald* > SHA256SUMS)
