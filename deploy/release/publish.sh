#!/usr/bin/env bash
# Publishes the output of assemble.sh: the image for both architectures as REGISTRY/skald, the chart as
# REGISTRY/charts/skald, and all files as a release on GitHub. Needs buildah, helm and gh.
set -euo pipefail

usage='usage: REGISTRY=HOST/PATH publish.sh ASSETS'
: "${REGISTRY:?$usage}"
assets=$(realpath "${1:?$usage}")
cd "$(dirname "$0")/../.."
version=$(deploy/release/version.sh)
registry=${REGISTRY,,}
host=${registry%%/*}
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

log_in() {
  local user=${REGISTRY_USER:-} password=${REGISTRY_PASSWORD:-}
  # GitHub's token may go to no registry but GitHub's own.
  if [[ -z $password && $host = ghcr.io ]]; then
    user=${GITHUB_ACTOR:-} password=${GH_TOKEN:-}
  fi
  if [[ -z $user || -z $password ]]; then
    echo "publish.sh: $host needs REGISTRY_USER and REGISTRY_PASSWORD" >&2
    exit 1
  fi
  # The logins end with this script.
  export REGISTRY_AUTH_FILE=$scratch/buildah.json HELM_REGISTRY_CONFIG=$scratch/helm.json
  buildah login --username "$user" --password-stdin "$host" <<< "$password"
  helm registry login --username "$user" --password-stdin "$host" <<< "$password"
}

push_image() {
  local list architecture
  list=$(buildah manifest create "skald-release-$$")
  for architecture in x86_64 aarch64; do
    buildah manifest add "$list" "docker-archive:$assets/skald-$version-linux-$architecture-image.tar"
  done
  buildah manifest push --all --rm --format v2s2 "$list" "docker://$registry/skald:$version"
}

(cd "$assets" && sha256sum --check --quiet SHA256SUMS)
log_in
push_image
helm push "$assets/skald-$version.tgz" "oci://$registry/charts"
# Last, so that a release exists only if its image and chart do.
awk -v version="$version" '/^## / { inside = ($2 == version); next } inside' CHANGELOG.md > "$scratch/notes.md"
gh release create "v$version" --verify-tag --title "Skald $version" --notes-file "$scratch/notes.md" "$assets"/*
