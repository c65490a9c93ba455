#!/bin/sh
# The step after an installation or upgrade, for dpkg and rpm alike: user, folders, service.
set -e

getent group skald > /dev/null || groupadd --system skald
getent passwd skald > /dev/null ||
  useradd --system --gid skald --home-dir /var/lib/skald --no-create-home --shell /usr/sbin/nologin skald
[ -d /var/lib/skald ] || install -d -o skald -g skald -m 750 /var/lib/skald
# The configuration may hold the keys of a bucket.
chgrp skald /etc/skald
chmod 750 /etc/skald

# Enabled once, so that an upgrade leaves the operator's choice alone. dpkg's arguments do not tell an upgrade from an
# installation after a removal; the mark does.
command -v systemctl > /dev/null || exit 0
action=try-restart
if [ ! -e /etc/skald/.installed ]; then
  systemctl enable --quiet skald.service || true
  touch /etc/skald/.installed
  action=start
fi
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
  # Debian's wrapper asks the machine's policy first.
  "$(command -v deb-systemd-invoke || echo systemctl)" "$action" skald.service || true
fi
