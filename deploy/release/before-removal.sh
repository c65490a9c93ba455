#!/bin/sh
# Runs before a removal, for which dpkg passes `remove` and rpm `0`. The data and the user remain.
set -e

[ "$1" = remove ] || [ "$1" = 0 ] || exit 0
rm -f /etc/skald/.installed
if [ -d /run/systemd/system ]; then
  systemctl stop skald.service
fi
if command -v systemctl > /dev/null; then
  systemctl disable --quiet skald.service || true
fi
