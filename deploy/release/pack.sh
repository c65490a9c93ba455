#!/usr/bin/env bash
# Builds the .tar.gz, its symbols, the .deb and the .rpm from a directory with `skald` and `skaldctl`. Needs no root.
set -euo pipefail
umask 022

usage='usage: pack.sh PROGRAMS OUT [REVISION]'
programs=$(realpath "${1:?$usage}")
out=$(realpath -m "${2:?$usage}")
revision=${3:-1}
cd "$(dirname "$0")"
version=$(./version.sh)
name=skald-$version-linux-$(uname -m)
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
tree=$scratch/tree
made=$scratch/made
mkdir -p "$out" "$made" "$scratch"/{archive,symbols}/"$name"

# The packages declare no other libraries than these.
check_libraries() {
  local others
  others=$(LC_ALL=C readelf --dynamic "$programs"/{skald,skaldctl} | sed -n 's/.*(NEEDED).*\[\(.*\)\]$/\1/p' |
    sed -E '/^(lib(c|m|dl|rt|pthread|gcc_s)\.so|ld-linux)/d')
  if [ -n "$others" ]; then
    echo "pack.sh: the programs need ${others//$'\n'/, }: build them with deploy/release/build.sh" >&2
    exit 1
  fi
}

archives() {
  local program symbols
  for program in skald skaldctl; do
    symbols=$scratch/symbols/$name/$program.debug
    objcopy --only-keep-debug "$programs/$program" "$symbols"
    objcopy --strip-all --add-gnu-debuglink="$symbols" "$programs/$program" "$scratch/archive/$name/$program"
  done
  ./link-roles.sh "$scratch/archive/$name"
  if [ -f "$programs/NOTICES" ]; then cat "$programs/NOTICES"; else ./notices.sh; fi > "$scratch/archive/$name/NOTICES"
  install -m 644 skald.{service,yaml} ../../LICENSE ../../docs/{install,configuration}.md "$scratch/archive/$name"
  tar -C "$scratch/archive" --owner=0 --group=0 -czf "$made/$name.tar.gz" "$name"
  tar -C "$scratch/symbols" --owner=0 --group=0 -czf "$made/$name-symbols.tar.gz" "$name"
}

lay_out() {
  install -D -t "$tree/usr/bin" "$scratch/archive/$name"/{skald,skaldctl}
  ./link-roles.sh "$tree/usr/bin"
  install -D -m 644 -t "$tree/usr/lib/systemd/system" skald.service
  install -D -m 644 -t "$tree/etc/skald" skald.yaml
  install -D -m 644 -t "$tree/usr/share/doc/skald" "$scratch/archive/$name"/{LICENSE,NOTICES} ../../docs/*.md
}

pack_rpm() {
  rpmbuild --quiet -bb skald.spec --define "_topdir $scratch/rpm" --define "_sourcedir $PWD" \
    --define "skald_tree $tree" --define "skald_version $version" --define "skald_revision $revision"
  mv "$scratch"/rpm/RPMS/*/*.rpm "$made"
}

pack_deb() {
  local glibc
  # The newest glibc version that the programs require. Weak references are optional.
  glibc=$(LC_ALL=C readelf --version-info "$tree"/usr/bin/{skald,skaldctl} |
    sed -n 's/.*Name: GLIBC_\([0-9.]*\) *Flags: none.*/\1/p' | sort -V | tail -n 1)
  install -D after-install.sh "$tree/DEBIAN/postinst"
  install before-removal.sh "$tree/DEBIAN/prerm"
  echo /etc/skald/skald.yaml > "$tree/DEBIAN/conffiles"
  cat > "$tree/DEBIAN/control" << END
Package: skald
Version: $version-$revision
Architecture: $(dpkg --print-architecture)
Maintainer: ${MAINTAINER:-Skald project}
Installed-Size: $(du -sk "$tree" | cut -f 1)
Depends: libc6 (>= $glibc), libgcc-s1, ca-certificates, passwd
Section: admin
Priority: optional
Description: Log server that speaks Loki's API
 The server skald as a systemd service, and its command line tool skaldctl.
END
  dpkg-deb --root-owner-group -Zgzip --build "$tree" "$made" > /dev/null
}

check_libraries
archives
lay_out
pack_rpm
pack_deb
(cd "$made" && sha256sum skald*) > "$out/SHA256SUMS"
mv "$made"/* "$out"
