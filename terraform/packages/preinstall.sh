#!/bin/sh
# The group must exist before the configuration file is unpacked.
set -e
getent group strandline >/dev/null || groupadd --system strandline
getent passwd strandline >/dev/null ||
  useradd --system --gid strandline --home-dir /var/lib/strandline --no-create-home \
    --shell /usr/sbin/nologin --comment "Strandline log service" strandline
