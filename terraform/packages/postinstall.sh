#!/bin/sh
# The package neither starts nor restarts the service. A new broker would found a
# cluster of its own, and unattended upgrades could stop several brokers at once.
set -e
[ -e /var/lib/strandline ] || install -d -m 750 -o strandline -g strandline /var/lib/strandline
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
  if systemctl --quiet is-active strandline.service; then
    echo "Strandline still runs the old version. On one broker at a time, run: systemctl restart strandline"
    exit 0
  fi
fi
echo "To start Strandline, edit /etc/strandline/server.properties and run: systemctl enable --now strandline"
