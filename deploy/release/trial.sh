#!/usr/bin/env bash
# Tests the life cycle of one package type (tar, deb, rpm). try.sh runs it inside the clean root.
set -euxo pipefail
kind=$1
[ -d /old ] && [ -d /new ] || exit 2
trap 'journalctl --unit=skald --no-pager --lines=30' EXIT

put() {
  case $kind in
    deb) dpkg --install "$1"/*.deb ;;
    # On Debian, rpm's database does not list the installed libraries.
    rpm) rpm --upgrade --nodeps "$1"/*.rpm ;;
    # The steps of docs/install.md.
    tar)
      cd "$(mktemp -d)"
      tar -xzf "$1"/*"$(uname -m)".tar.gz --strip-components=1
      install skald skaldctl /usr/bin
      if ! id skald; then
        useradd --system --user-group skald
        install -D -m 640 -g skald skald.yaml /etc/skald/skald.yaml
      fi
      install -m 644 skald.service /etc/systemd/system
      systemctl enable skald
      systemctl restart skald
      ;;
  esac
  skaldctl ready --wait 60s
  systemctl is-enabled skald
}

remove() {
  case $kind in
    deb) dpkg "--$1" skald ;;
    rpm) rpm --erase skald ;;
    tar)
      systemctl disable --now skald
      rm /usr/bin/skald{,ctl} /etc/systemd/system/skald.service
      ;;
  esac
  [ ! -e /usr/bin/skald ]
  [ ! -L /etc/systemd/system/multi-user.target.wants/skald.service ]
  [ "$(pid)" = 0 ]
}

pid() { systemctl show --value --property=MainPID skald; }

# Pushes one more line, and checks that all lines so far are returned.
lines=0
push_and_count() {
  lines=$((lines + 1))
  echo "trial line $lines" | skaldctl push --labels app=trial
  [ "$(skaldctl query '{app="trial"}' | grep -c 'trial line')" = "$lines" ]
}

put /old
push_and_count
before=$(pid)
[ "$(stat -c %U "/proc/$before")" = skald ]
echo '# edited' >> /etc/skald/skald.yaml

put /new
[ "$(pid)" != "$before" ]
grep '^# edited' /etc/skald/skald.yaml
push_and_count

for how in remove purge; do
  remove "$how"
  put /new
  push_and_count
done
touch /passed
