#!/bin/sh
# The data and the user that owns it stay, even on a purge.
set -e
case "$1" in
remove | 0)
  [ -s /etc/strandline/environment ] || rm -f /etc/strandline/environment
  [ ! -d /run/systemd/system ] || systemctl daemon-reload || true
  echo "Strandline's data stays in /var/lib/strandline."
  ;;
esac
