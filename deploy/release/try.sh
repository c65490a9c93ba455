#!/usr/bin/env bash
# Tests the packages in a clean Debian with systemd and without a network. Needs root.
# OLD and NEW are output directories of pack.sh. The test upgrades from OLD to NEW.
set -euo pipefail

usage='usage: try.sh OLD NEW'
old=$(realpath "${1:?$usage}")
new=$(realpath "${2:?$usage}")
here=$(realpath "$(dirname "$0")")
scratch=$(mktemp -d -p /var/tmp)
trap 'rm -rf --one-file-system "$scratch"' EXIT

clean=${CLEAN_ROOT:-$scratch/clean}
[ -d "$clean" ] || debootstrap --variant=minbase --include=systemd,ca-certificates,rpm bookworm "$clean" > /dev/null

for kind in tar deb rpm; do
  root=$scratch/$kind
  cp -a "$clean" "$root"
  echo "127.0.0.1 localhost" > "$root/etc/hosts"
  install "$here/trial.sh" "$root/trial.sh"
  cat > "$root/etc/systemd/system/trial.service" << END
[Unit]
SuccessAction=poweroff
FailureAction=poweroff
[Service]
Type=oneshot
TimeoutStartSec=300
ExecStart=/trial.sh $kind
StandardOutput=file:/trial.txt
END
  systemd-nspawn --quiet --register=no --keep-unit --link-journal=no --private-network --console=read-only \
    --directory="$root" --bind-ro="$old:/old" --bind-ro="$new:/new" --boot systemd.unit=trial.service > "$scratch/boot.txt"
  if [ ! -e "$root/passed" ]; then
    cat "$scratch/boot.txt" "$root/trial.txt" >&2
    exit 1
  fi
  echo "$kind: installed, upgraded, removed and installed again; every line was kept"
done
