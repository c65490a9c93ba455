#!/usr/bin/env bash
# Checks that TAG, the programs, the chart and the changelog name one version.
set -euo pipefail
tag=${1:?usage: check-tag.sh TAG}
cd "$(dirname "$0")/../.."
version=$(deploy/release/version.sh)

fail() {
  echo "check-tag.sh: $1" >&2
  exit 1
}
[ "$tag" = "v$version" ] || fail "the tag is $tag, but Cargo.toml has the version $version"
for key in version appVersion; do
  grep -qxF "$key: $version" deploy/helm/skald/Chart.yaml || fail "Chart.yaml lacks \"$key: $version\""
done
grep -qxF "## $version" CHANGELOG.md || fail "CHANGELOG.md has no section $version"
