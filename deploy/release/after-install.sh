#!/bin/sh
# Runs after an installation or upgrade, for both dpkg and rpm. Sets up the user, directories and service.
set -e

getent group skald > /dev/null || groupadd --system skald
getent passwd skald > /dev/null ||
  useradd --system --gid skald --home-dir /var/lib/skald --no-create-home --shell /usr/sbin/nologin skald
[ -d /var/lib/skald ] || install -d -o skald -g skald -m 750 /var/lib/skald
# The configuration may contain bucket credentials.
chgrp skald /etc/skald
chmod 750 /etc/skald

# Enable the service only once, so that an upgrade keeps the operator's choice. A marker file is needed because
# dpkg's arguments do not distinguish an upgrade from a reinstallation after removal.
command -v systemctl > /dev/null || exit 0
action=try-restart
if [ ! -e /etc/skald/.installed ]; then
  systemctl enable --quiet skald.service || true
  touch /etc/skald/.installed
  action=start
fi
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
  # Debian's wrapper checks the machine's policy first.
  "$(command -v deb-systemd-invoke || echo systemctl)" "$action" skald.service || true
fi
