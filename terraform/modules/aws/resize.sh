#!/usr/bin/env bash
set -euo pipefail

usage() {
  cat <<'TEXT'
Usage: resize.sh [STRANDLINE...]

Applies a changed broker_count, and moves the replicas. New brokers get their
share. Brokers that leave are drained first, and their volumes are then deleted.
Run it in place of the apply, in a root module that has the variables broker_count
and deletion_protection, and the outputs admin_urls and bootstrap_servers.
Variables must come from .tfvars files or the environment.

The commands need a route to the brokers. To run them elsewhere, on a machine
that stays: resize.sh ssh HOST strandline
For a secured cluster, export STRANDLINE_COMMAND_CONFIG first.

TF            terraform or tofu; by default the first of them that is installed
RATE          the --rate of the moves; by default the cluster's
WAIT_SECONDS  how long to wait for brokers to start or stop; by default 1800
TEXT
}

say() { echo "resize: $*" >&2; }
fail() { say "$*"; exit 1; }
cluster() { "${strandline[@]}" cluster "$@"; }
move() { cluster "$@" ${RATE:+--rate "$RATE"} --timeout 10m; }
apply() { "$tf" apply -input=false -auto-approve "$@"; }

# await REMEDY COMMAND...
await() {
  local end=$((SECONDS + ${WAIT_SECONDS:-1800})) remedy=$1 report
  shift
  until report=$("$@" 2>&1); do
    ((SECONDS < end)) || fail "$report"$'\n'"$remedy"
    sleep 5
  done
}

all_joined() {
  local report id
  report=$(cluster status --check -o json) || return
  for ((id = have + 1; id <= want; id++)); do
    [[ $report == *\"id\":$id,* ]] || { echo "broker $id has not joined"; return 1; }
  done
}

grow() {
  apply
  say "waiting for the new brokers"
  await "once they run: strandline cluster rebalance --execute" all_joined
  move rebalance --execute
}

shrink() {
  local id
  # All drains begin together, so that no replica moves to a broker that leaves too.
  for ((id = have; id > want; id--)); do move drain "$id" --no-wait; done
  for ((id = have; id > want; id--)); do move drain "$id"; done
  apply -var "broker_count=$have" -var deletion_protection=false
  apply
  for ((id = have; id > want; id--)); do
    await "once it has stopped: strandline cluster forget $id" cluster forget "$id"
  done
}

[[ ${1:-} != -* ]] || { usage; exit; }
tf=${TF:-$(command -v terraform || command -v tofu)} || fail "install terraform or tofu"
strandline=("${@:-strandline}")
command -v "${strandline[0]}" >/dev/null || fail "install ${strandline[0]}"
STRANDLINE_BOOTSTRAP=$("$tf" output -raw bootstrap_servers)
export STRANDLINE_BOOTSTRAP
have=$("$tf" output -json admin_urls | grep -o :// | grep -c .)
want=$("$tf" console <<<var.broker_count)
[[ $want =~ ^[0-9]+$ ]] || fail "set the variable broker_count"
((want != have)) || fail "the cluster has $have brokers already: change broker_count first"

# The applies are not reviewed, so they must contain no other change.
"$tf" plan -input=false -detailed-exitcode -var "broker_count=$have" >/dev/null ||
  fail "the plan has other changes: apply them first, with -var broker_count=$have"
"$tf" plan -input=false >/dev/null || fail "the plan for $want brokers fails"

if ((want > have)); then grow; else shrink; fi
say "done"
