#!/usr/bin/env bash
# Builds and tests the image archive for `docker load`, from the programs of the .tar.gz in OUT. Needs root.
set -euo pipefail

out=$(realpath "${1:?usage: image.sh OUT}")
docker=$(realpath "$(dirname "$0")/../docker")
archive=$(echo "$out"/*"$(uname -m)".tar.gz)
image=${archive%.tar.gz}-image.tar
scratch=$(mktemp -d -p /var/tmp)
trap 'rm -rf --one-file-system "$scratch"' EXIT
# A separate store leaves the machine's images untouched.
buildah=(buildah --root "$scratch/store" --runroot "$scratch/run" --storage-driver vfs)

# Supplies the output of the Dockerfile's first stage, so that the stage is skipped.
mkdir -p "$scratch/build/out/"{usr/bin,usr/share/doc/skald,var/lib}
install -d -o 10001 -g 10001 "$scratch/build/out/var/lib/"{skald,skald-store} "$scratch/build/out/loki" "$scratch/volume"
tar -C "$scratch/build/out/usr/bin" -xzf "$archive" --strip-components=1 --wildcards '*/skald' '*/skaldctl'
"$docker/../release/link-roles.sh" "$scratch/build/out/usr/bin"
tar -C "$scratch/build/out/usr/share/doc/skald" -xzf "$archive" --strip-components=1 --wildcards '*/LICENSE' '*/NOTICES'
version=$("$scratch/build/out/usr/bin/skald" -version)
tag=skald:${version##* }
tar -C "$scratch/build" -cf "$scratch/build.tar" out
# Files unpacked from an archive keep their owners.
{
  sed -n '/^ARG RUNTIME/p' "$docker/Dockerfile"
  printf 'FROM scratch AS build\nADD build.tar /\n'
  sed -n '/^FROM .*RUNTIME/,$p' "$docker/Dockerfile"
} > "$scratch/Dockerfile"
"${buildah[@]}" build --quiet --format docker ${RUNTIME:+--build-arg "RUNTIME=$RUNTIME"} --tag "$tag" "$scratch" > /dev/null
rm -f "$image"
"${buildah[@]}" push --quiet "$tag" "docker-archive:$image:$tag"

# Run two containers in turn on one volume. The second must return the line pushed to the first.
life() {
  local inside=(chroot --userspec=10001:10001 "$1")
  ip link set lo up
  mount -t proc proc "$1/proc"
  mount --bind "$2" "$1/var/lib/skald"
  "${inside[@]}" /usr/bin/skald -common.path_prefix=/var/lib/skald &
  "${inside[@]}" /usr/bin/skaldctl ready --wait 60s
  echo "trial line $3" | "${inside[@]}" /usr/bin/skaldctl push --labels app=trial
  [ "$("${inside[@]}" /usr/bin/skaldctl query '{app="trial"}' | grep -c 'trial line')" = "$3" ]
  kill $!
  wait $!
}
export -f life
export SKALD_ADDR=http://127.0.0.1:3100
for lines in 1 2; do
  container=$("${buildah[@]}" from --quiet "docker-archive:$image")
  root=$("${buildah[@]}" mount "$container")
  [ "$(stat -c %u "$root"/{var/lib/skald,loki} | sort -u)" = 10001 ]
  [ -x "$root/usr/bin/skald-ingester" ]
  [ -s "$root/usr/share/doc/skald/NOTICES" ]
  mkdir -p "$root/proc"
  unshare --net --mount --pid --fork bash -ec 'life "$@"' bash "$root" "$scratch/volume" "$lines" > "$scratch/life.txt" 2>&1 ||
    { cat "$scratch/life.txt" >&2 && exit 1; }
  "${buildah[@]}" rm "$container" > /dev/null
done
(cd "$out" && sha256sum skald* > SHA256SUMS)
echo "image: started, removed and started again on its volume; every line was kept"
