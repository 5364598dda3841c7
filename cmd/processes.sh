# Starts and stops the servers of cluster.sh and run-minio.sh, which source this file.
# It needs only bash 3, which is what macOS has.

port_in_use() { (: <"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

# guard stops a process if the script is killed.
guard() {
  while kill -0 "$1"; do
    kill -0 $$ || { kill "$1"; return; }
    sleep 1
  done
}

# spawn starts a command, and sets `spawned` to its id. The command gets its own process
# group. Otherwise Ctrl-C would reach it twice, and a second signal cuts a broker's stop short.
spawn() {
  set -m
  "$@" </dev/null &
  spawned=$!
  guard $spawned </dev/null >/dev/null 2>&1 &
  set +m
}

# stop_processes stops spawned processes, also suspended ones, and waits for them.
stop_processes() {
  local pid
  for pid; do kill "$pid" && kill -CONT "$pid"; done 2>/dev/null
  for pid; do wait "$pid"; done 2>/dev/null
}
