#!/bin/bash
# Runs three brokers on this machine until Ctrl-C; `make cluster` calls it.
# It needs only bash 3, which is what macOS has.
#
#   cluster.sh BINARY
#
#   CLUSTER_DIR         folder of all data (./data/cluster)
#   SECURE              1 runs what `strandline security init` writes, in ./data/secure-cluster,
#                       with a third port for each broker
#   STORE               minio starts MinIO as the tier (see minio.sh), and adds -minio to the default folder
#   CLUSTER_PORT        first of six ports: clients and controller of each broker (9092)
#   CLUSTER_ADMIN_PORT  first of three admin ports, or 0 for any free ones (9644)
#   CLUSTER_SCHEMA_PORT first of three ports of the schema registry, or 0 for any free ones (8081)
set -u
. "$(dirname "$0")/processes.sh"
. "$(dirname "$0")/minio.sh"

binary=${1:?usage: cluster.sh BINARY}
minio=''
[ "${STORE:-}" != minio ] || minio=1
case ${SECURE:-0} in
0) secure='' ports_each=2 dir=${CLUSTER_DIR:-data/cluster${minio:+-minio}} ;;
1) secure=1 ports_each=3 dir=${CLUSTER_DIR:-data/secure-cluster${minio:+-minio}} ;;
*) echo "cluster | SECURE=$SECURE: want 1 or 0" >&2 && exit 2 ;;
esac
port=${CLUSTER_PORT:-9092}
admin=${CLUSTER_ADMIN_PORT:-9644}
schemas=${CLUSTER_SCHEMA_PORT:-8081}
nodes="1 2 3"
pids=("" "" "" "") # by node id; empty once a broker has ended

say() { printf 'cluster | %s\n' "$@"; }
client_port() { echo $((port + ports_each * ($1 - 1))); }
controller_port() { echo $(($(client_port "$1") + 1)); }
last_port() { echo $(($(client_port "$1") + ports_each - 1)); }
zone() { echo abc | cut -c "$1"; }
schema_port() { echo $((schemas == 0 ? 0 : schemas + $1 - 1)); }
admin_port() { echo $((admin == 0 ? 0 : admin + $1 - 1)); }

# set_command sets the array `command` to what starts a broker.
set_command() {
  command=("$binary" server)
  [ -z "$secure" ] || command+=(--config "$dir/security/node-$1/server.properties")
  command+=(--config "$dir/$1/server.properties")
}

start_command() {
  set_command "$1"
  printf '%q ' "${command[@]}" | sed 's/ $//'
}

check_ports() {
  local id p number='^(0|[1-9][0-9]{0,4})$'
  if ! [[ $port =~ $number && $admin =~ $number ]] || ((port < 1 || port > 65536 - 3 * ports_each || admin > 65533)); then
    say "CLUSTER_PORT=$port CLUSTER_ADMIN_PORT=$admin: want port numbers, as in 19092 and 19644" >&2
    exit 2
  fi
  if ! [[ $schemas =~ $number ]] || ((schemas > 65533)); then
    say "CLUSTER_SCHEMA_PORT=$schemas: want a port number, as in 18081" >&2
    exit 2
  fi
  for id in $nodes; do
    for p in $(client_port "$id") $(controller_port "$id") $(last_port "$id") $(admin_port "$id"); do
      if ((p > 0)) && port_in_use "$p"; then
        say "port $p is in use. Stop what listens there (make run, or another make cluster), or choose other ports:" \
          "  make cluster CLUSTER_PORT=19092 CLUSTER_ADMIN_PORT=19644" >&2
        exit 4
      fi
    done
  done
}

store_properties() {
  if [ -n "$minio" ]; then
    minio_properties
  else
    echo "remote.store.url=file://$(printf %s "$root" | sed 's/%/%25/g; s/#/%23/g; s/?/%3F/g')/tier"
  fi
}

properties() {
  echo "# make cluster writes this file at every start."
  [ -n "$secure" ] || cat <<EOF
node.id=$1
process.roles=broker,controller
controller.quorum.voters=1@localhost:$(controller_port 1),2@localhost:$(controller_port 2),3@localhost:$(controller_port 3)
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://localhost:$(client_port "$1"),CONTROLLER://localhost:$(controller_port "$1")
EOF
  cat <<EOF
broker.rack=$(zone "$1")
admin.listeners=http${secure:+s}://localhost:$(admin_port "$1")
schema.registry.listeners=http${secure:+s}://localhost:$(schema_port "$1")
schema.registry.listeners.optional=true
log.dirs=$root/$1/logs
metadata.log.dir=$root/$1/metadata
remote.cache.dir=$root/$1/cache
ready.file=$root/$1/ready.json
$(store_properties)

# Small segments and short pauses show the tier at work after a few megabytes.
log.segment.bytes=1048576
log.roll.ms=10000
log.local.retention.bytes=4194304
log.initial.task.delay.ms=1000
log.retention.check.interval.ms=2000
remote.log.manager.task.interval.ms=1000
log.cleaner.backoff.ms=2000
group.initial.rebalance.delay.ms=0
EOF
}

# prefix keeps reading when the terminal is gone, so the broker can stop in order.
prefix() {
  trap '' INT TERM HUP PIPE
  local line
  while IFS= read -r line; do printf 'node %s  | %s\n' "$1" "$line" 2>/dev/null; done
}

start() {
  rm -f "$dir/$1/ready.json"
  set_command "$1"
  spawn run_broker "$1"
  pids[$1]=$spawned
}

run_broker() { exec "${command[@]}" 2> >(prefix "$1") >/dev/null; }

# ended succeeds once for each broker that has ended, and sets its status.
ended() {
  [ -n "${pids[$1]}" ] && ! kill -0 "${pids[$1]}" 2>/dev/null || return 1
  wait "${pids[$1]}" 2>/dev/null
  status=$?
  pids[$1]=
}

stop() {
  trap '' INT TERM HUP PIPE
  stop_processes ${pids[*]}
  stop_minio
  say "stopped; the data stays in $dir"
}

await_ready() {
  local id
  until [ -e "$dir/1/ready.json" ] && [ -e "$dir/2/ready.json" ] && [ -e "$dir/3/ready.json" ]; do
    for id in $nodes; do
      if ended "$id"; then
        say "broker $id ended with status $status during the start; its last line above says why" >&2
        exit $((status == 0 ? 1 : status))
      fi
    done
    sleep 0.1
  done
}

summary() {
  local id setting registries
  setting="STRANDLINE_BOOTSTRAP=localhost:$(client_port 1),localhost:$(client_port 2),localhost:$(client_port 3)"
  [ -z "$secure" ] || setting=$(printf 'STRANDLINE_COMMAND_CONFIG=%q' "$root/security/admin/client.properties")
  say "" "three brokers are ready, with data and tier in $dir"
  for id in $nodes; do say "  broker $id  localhost:$(client_port "$id")  zone $(zone "$id")  pid ${pids[$id]}"; done
  say "  console   $(sed 's/.*"admin":"\([^"]*\)".*/\1/' "$dir/1/ready.json")"
  [ -z "$secure" ] || say "            log in as admin, with the password in $dir/security/ca/cluster.properties"
  registries=$(sed -n 's/.*"schemas":"\([^"]*\)".*/\1/p' "$dir"/{1,2,3}/ready.json | paste -sd, -)
  say "  schemas   ${registries:-no port is free; choose others with CLUSTER_SCHEMA_PORT=18081}"
  [ -z "$minio" ] || say "  MinIO     $(minio_summary)"
  cat <<EOF

Try, in another terminal:
  export $setting
  seq 1000000 | $binary produce numbers
  $binary tier status
  kill -9 ${pids[2]}
  $binary cluster status
  $binary consume numbers --last 3
  $(start_command 2)

The last line starts broker 2 again. Ctrl-C here stops the brokers of this terminal${minio:+, and MinIO}.

EOF
}

check_ports
[ -z "$minio" ] || prepare_minio "$dir"
mkdir -p "$dir"/{1,2,3} && root=$(CDPATH='' cd "$dir" && pwd) || exit 1
if [ -n "$secure" ]; then
  "$binary" security init "$dir/security" --node "1=localhost:$(client_port 1)" --node "2=localhost:$(client_port 2)" \
    --node "3=localhost:$(client_port 3)" >/dev/null || exit
fi
for id in $nodes; do properties "$id" >"$dir/$id/server.properties" || exit 1; done
trap stop EXIT
trap 'exit 0' INT TERM HUP PIPE
[ -z "$minio" ] || start_minio "$root"
for id in $nodes; do start "$id"; done
await_ready
summary
# MinIO outlasts these brokers, because those that were started by hand need it.
while [ -n "${pids[1]}${pids[2]}${pids[3]}$minio_pid" ]; do
  sleep 0.3
  watch_minio
  for id in $nodes; do
    if ended "$id"; then
      say "broker $id has ended with status $status. To start it again, in another terminal:" "  $(start_command "$id")"
    fi
  done
done 2>/dev/null # hides bash's own notice of a killed job
trap - EXIT
say "all brokers of this terminal have ended; those started by hand are not affected"
