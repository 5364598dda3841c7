#!/bin/bash
# Runs MinIO and one broker until Ctrl-C; `make run STORE=minio` calls it.
#
#   run-minio.sh BINARY [FLAG OF THE SERVER...]
set -u
. "$(dirname "$0")/processes.sh"
. "$(dirname "$0")/minio.sh"

binary=${1:?usage: run-minio.sh BINARY [FLAG...]}
shift
dir=data/minio
broker_pid='' # empty unless the broker runs

stop() {
  trap '' INT TERM HUP PIPE
  stop_processes $broker_pid
  stop_minio
  minio_say "stopped; the data stays in $dir"
}

prepare_minio $dir
mkdir -p $dir || exit 1
{ echo "# make run writes this file at every start." && minio_properties; } >$dir/store.properties || exit 1
trap stop EXIT
trap 'exit 0' INT TERM HUP PIPE
start_minio "$PWD/$dir"
minio_say "$(minio_summary)"
spawn "$binary" server --dev --data-dir $dir --config $dir/store.properties "$@"
broker_pid=$spawned
while kill -0 "$broker_pid"; do
  sleep 0.3
  watch_minio
done 2>/dev/null
wait "$broker_pid"
status=$?
broker_pid=''
exit $status
