#!/bin/sh
# The package neither starts nor restarts the service. A new broker would found a
# cluster of its own, and unattended upgrades could stop several brokers at once.
set -e
[ -e /var/lib/strandline ] || install -d -m 750 -o strandline -g strandline /var/lib/strandline
# This file takes secrets. It is not in the archive, because dpkg would stop an upgrade to ask about an existing one.
[ -e /etc/strandline/environment ] || install -m 600 /dev/null /etc/strandline/environment
chmod 600 /etc/strandline/environment
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
  if systemctl --quiet is-active strandline.service; then
    echo "Strandline still runs the old version. On one broker at a time, run: systemctl restart strandline"
    exit 0
  fi
fi
echo "To start Strandline, edit /etc/strandline/server.properties and run: systemctl enable --now strandline"
