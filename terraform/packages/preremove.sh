#!/bin/sh
# On removal, dpkg passes "remove" and rpm 0. An upgrade passes other values.
set -e
case "$1" in
remove | 0)
  [ ! -d /run/systemd/system ] || systemctl stop strandline-table.service strandline.service
  systemctl --no-reload disable strandline-table.service strandline.service >/dev/null 2>&1 || true
  ;;
esac
