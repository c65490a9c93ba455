#!/usr/bin/env bash
# Prints the licences of the third-party code in the programs of a release. Run it on Debian, after a build.
# With the argument `macos`, they are those of the programs for macOS, which lack the role kafka.
set -euo pipefail
export LC_ALL=C
cd "$(dirname "$0")/../.."

build=(--features kafka)
openssl='OpenSSL, '
if [ "${1:-}" = macos ]; then
  build=(--target aarch64-apple-darwin --target x86_64-apple-darwin)
  openssl=
fi

# One line for each crate that is linked: name, version, licence. Ours have a path after the version.
crates=$(cargo tree --quiet --locked "${build[@]}" --edges normal,no-proc-macro --prefix none --format '{p} {l}' |
  sed -E '/^$/d; /^\S+ \S+ \(\//d; s/ \(\*\)$//; s/ v/ /' | sort -u)

cat << END
Skald's programs contain ${openssl}Rust's standard library (MIT OR Apache-2.0) and the crates below, all unchanged.
The source of a crate is at https://crates.io/crates/NAME/VERSION.

$crates
END

# Many crates have the same licence file, which is printed only once.
declare -A title_of
section() {
  local sum
  sum=$(sha256sum < "$2")
  if [ -n "${title_of[$sum]:-}" ]; then
    printf '\n==== %s: the same as %s\n' "$1" "${title_of[$sum]}"
  else
    title_of[$sum]=$1
    printf '\n==== %s\n\n' "$1"
    cat "$2"
  fi
}

# Some crates name these licences without including the text.
section Apache-2.0 /usr/share/common-licenses/Apache-2.0
section MPL-2.0 /usr/share/common-licenses/MPL-2.0
[ -z "$openssl" ] || section OpenSSL /usr/share/doc/libssl-dev/copyright

while read -r name version _; do
  folders=("${CARGO_HOME:-$HOME/.cargo}"/registry/src/*/"$name-$version")
  # Subfolders hold the licences of bundled C libraries.
  files=$(cd "${folders[0]}" && find . -type f -iregex '.*/\(licen[cs]e\|copying\|copyright\|notice\)[^/]*' \
    ! -name '*.rs' -printf '%P\n' | sort)
  while read -r file; do
    [ -z "$file" ] || section "$name $version, $file" "${folders[0]}/$file"
  done <<< "$files"
done <<< "$crates"
