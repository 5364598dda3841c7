#!/usr/bin/env bash
set -euo pipefail

usage() {
  cat <<'TEXT'
Usage: resize.sh [STRANDLINE...]

Applies a changed broker_count, and moves the replicas. New brokers get their
share. Brokers that leave are drained first, and their volumes are then deleted.
Run it in place of the apply, in a root module that has the variables broker_count
and deletion_protection, and the output bootstrap_servers.
Variables must come from .tfvars files or the environment.

The commands need a route to the brokers. To run them elsewhere, on a machine
that stays: resize.sh ssh HOST strandline
Export STRANDLINE_COMMAND_CONFIG first, where the commands run. The output
fetch_admin_files is the command that writes that file.

TF            terraform or tofu; by default the first of them that is installed
MODULE        address of the module, if the root module has several clusters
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
  [[ -z $report ]] || echo "$report"
}

prefixes() { sed -nE 's/^(.*\.)?terraform_data\.protection\[.*/\1/p' <<<"$state" | sort -u; }

# Prints the module's address and a dot, or nothing if the module is the root.
module_prefix() {
  local found
  found=$(prefixes)
  [[ -z ${MODULE:-} ]] || found=$MODULE.
  [[ $found != *$'\n'* ]] || fail "the state has several clusters: set MODULE to the module's address"
  echo "$found"
}

# count RESOURCE prints how many of this resource of the module are in the state.
count() {
  local address found=0
  while read -r address; do
    [[ $address != "$prefix$1["* ]] || found=$((found + 1))
  done <<<"$state"
  echo "$found"
}

# The applies are not reviewed, so they must change no other resource. Outputs may differ.
refuse_other_changes() {
  local events
  events=$("$tf" plan -input=false -json -var "broker_count=$have") ||
    fail "the plan for $have brokers fails: see $tf plan -var broker_count=$have"
  [[ $events != *'"type":"planned_change"'* ]] ||
    fail "the plan has other changes: apply them first, with -var broker_count=$have"
}

# The drains reach only the cluster at bootstrap_servers, so no other may lose a broker.
refuse_other_clusters() {
  local events address
  events=$("$tf" plan -input=false -json -var "broker_count=$want") || fail "the plan for $want brokers fails"
  while read -r address; do
    [[ $address == "${prefix}terraform_data.protection["* ]] ||
      fail "broker_count also changes $address, which would not be drained: give each cluster its own variable"
  done < <(sed -nE '/"type":"planned_change"/s/.*"addr":"([^,]*terraform_data\.protection[^,]*)",.*/\1/p' <<<"$events" | sed 's/\\"/"/g')
  [[ $("$tf" console <<<"${prefix}bootstrap_servers") == *"\"$STRANDLINE_BOOTSTRAP\""* ]] ||
    fail "cannot confirm that the output bootstrap_servers belongs to $MODULE: correct it, or shrink by hand"
}

all_joined() {
  local report id
  report=$(cluster status --check -o json) || return
  for ((id = have + 1; id <= want; id++)); do
    [[ $report == *\"id\":$id,* ]] || { echo "broker $id has not joined"; return 1; }
  done
}

grow() {
  apply -var "broker_count=$want"
  say "waiting for the new brokers"
  await "once they run: strandline cluster rebalance --execute" all_joined
  move rebalance --execute
}

shrink() {
  local id
  [[ $(prefixes) != *$'\n'* ]] || refuse_other_clusters
  # All drains begin together, so that no replica moves to a broker that leaves too.
  for ((id = have; id > want; id--)); do move drain "$id" --no-wait; done
  for ((id = have; id > want; id--)); do move drain "$id"; done
  # The drains can take hours, in which the files may have been edited.
  refuse_other_changes
  trap 'say "the protection may still be off: run $tf apply -var broker_count=$want, and forget the brokers that left"' EXIT
  apply -var "broker_count=$have" -var deletion_protection=false
  apply -var "broker_count=$want"
  trap - EXIT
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

# A refused apply has already changed the outputs, so only the resources tell the number of brokers.
state=$("$tf" state list)
prefix=$(module_prefix)
have=$(count terraform_data.protection)
((have > 0)) || fail "the state has no brokers${MODULE:+ in $MODULE}: apply first, or correct MODULE"
# Going back to $have brokers would delete the further volumes, which have no protection.
(($(count aws_ebs_volume.data) <= have)) ||
  fail "a change of broker_count is half applied: finish it with $tf apply, and then rebalance, or forget the brokers that left"
# The console also reports a slow state lock on its standard output.
want=$("$tf" console <<<var.broker_count | grep -xE '[0-9]+') || fail "set the variable broker_count"
((want != have)) ||
  fail "the cluster has $have brokers already: change broker_count first. After an interrupted run, rebalance, or forget the brokers that left"

# Without this, a missing login would show only after the new brokers exist.
cluster status >/dev/null || fail "cannot ask the cluster: check the route, and STRANDLINE_COMMAND_CONFIG"
refuse_other_changes
"$tf" plan -input=false >/dev/null || fail "the plan for $want brokers fails"

if ((want > have)); then grow; else shrink; fi
say "done"
