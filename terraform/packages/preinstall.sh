#!/bin/sh
# The group must exist before the configuration file is unpacked.
set -e
getent group strandline >/dev/null || groupadd --system strandline
getent passwd strandline >/dev/null ||
  useradd --system --gid strandline --home-dir /var/lib/strandline --no-create-home \
    --shell /usr/sbin/nologin --comment "Strandline log service" strandline

# An upgrade replaces a configuration that was never edited, and must not open a recovery
# window with it, because that delays erasure. postinstall.sh reads the mark.
config=/etc/strandline/server.properties
rm -f "$config.no-window"
if [ -e "$config" ] && ! grep -q '^[[:space:]]*remote\.recovery\.window\.ms' "$config"; then
  touch "$config.no-window"
fi
