#!/usr/bin/env bash
set -euo pipefail

usage() {
  cat <<'TEXT'
Usage: roll.sh [CHECK...]

Replaces the instances of outdated brokers, one at a time. Run it after an apply,
in a root module that has the outputs outdated_brokers and bootstrap_servers.
Variables must come from .tfvars files or the environment. Edit nothing
while it runs, because it applies without asking.

The command CHECK has to succeed before each replacement and after the last.
The default is `strandline cluster status --check`, which needs a route to the
brokers. To run it elsewhere: roll.sh ssh HOST strandline cluster status --check
Export STRANDLINE_COMMAND_CONFIG first, where the commands run. The output
fetch_admin_files is the command that writes that file.

While the check fails, the script replaces nothing. It prints the command that
replaces a broker which cannot recover by itself.

TF            terraform or tofu; by default the first of them that is installed
MODULE        address of the module; by default module.strandline; empty for the root
WAIT_SECONDS  how long to wait for a healthy cluster; by default 1800
TEXT
}

say() { echo "roll: $*" >&2; }
fail() { say "$*"; exit 1; }
plan() { "$tf" plan -input=false -detailed-exitcode >/dev/null; }
apply() { "$tf" apply -input=false -auto-approve "$@"; }
instance() { echo "${module:+$module.}aws_instance.broker[\"$1\"]"; }

# Prints the ids of the brokers that are down. It fails if the check names none.
down_brokers() {
  [[ ${check[*]} == *"cluster status"* ]] || return 1
  { "${check[@]}" -o json 2>/dev/null || true; } |
    grep -oE '"id":[0-9]+,[^{}]*"state":"(fenced|unreachable)"' | sed -E 's/^"id":([0-9]+).*/\1/'
}

way_out() {
  local id
  say "a new instance needs a few minutes. If a broker stays down or its disk is full, stop this script, correct the inputs and apply."
  say "then replace only that broker's instance, which keeps its volume, and run this script again:"
  for id in $(down_brokers || echo ID); do
    echo "  $manual_apply -replace='$(instance "$id")'" >&2
  done
  say "to see why an installation failed: aws ec2 get-console-output --latest --output text --instance-id INSTANCE"
}

await_health() {
  local end=$((SECONDS + ${WAIT_SECONDS:-1800})) report shown=
  until report=$("${check[@]}" 2>&1); do
    if ((SECONDS >= end)); then
      say "the cluster is not healthy, so no further broker is replaced:"$'\n'"$report"
      way_out
      exit 1
    fi
    if [[ -z $shown ]]; then
      say "waiting for a healthy cluster:"$'\n'"$report"
      way_out
      shown=1
    fi
    sleep 5
  done
  # A check that passes can still warn, as of a wrong advertised address.
  grep '^strandline: warning:' <<<"$report" >&2 || true
}

# The outputs name the brokers and the cluster to check. They belong to MODULE only if a
# replacement there changes outdated_brokers. Names cannot tell, because two regions may share them.
refuse_other_cluster() {
  local events changed='"outdated_brokers":\{[^{}]*"action":"update"'
  if ! events=$("$tf" plan -input=false -json ${module:+"-target=$module"} -replace="$(instance "$1")"); then
    grep '"type":"diagnostic"' <<<"$events" >&2 || true # with -json, errors go to standard output
    fail "the plan that replaces $(instance "$1") fails"
  fi
  [[ $events =~ $changed ]] ||
    fail "the output outdated_brokers does not belong to ${module:-the root module}: set MODULE to its module's address"
}

replace() {
  # A resource that depends on the module passes its create_before_destroy on to the brokers, which
  # would attach the volume while the old instance has it. -target leaves such resources out.
  apply ${module:+"-target=$module"} -replace="$(instance "$1")" ||
    fail "broker $1 may be down: correct the cause, run $manual_apply, and run this script again"
  # Those resources may need the new instance's id or address before the next broker stops.
  plan || apply
}

[[ ${1:-} != -* ]] || { usage; exit; }
tf=${TF:-$(command -v terraform || command -v tofu)} || fail "install terraform or tofu"
module=${MODULE-module.strandline}
manual_apply="$tf apply"
[[ -z $module ]] || manual_apply+=" -target='$module'"
check=("$@")
(($#)) || check=(strandline cluster status --check -b "$("$tf" output -raw bootstrap_servers)")
command -v "${check[0]}" >/dev/null || fail "the check needs ${check[0]}, which is not installed"
# Without a command, as resize.sh takes it, strandline prints its help and succeeds.
case " ${check[*]} " in
*--check* | *"|"*) ;;
*[\ /]"strandline " | *"strandline cluster " | *" cluster status "*)
  fail "this check also passes in an unhealthy cluster: use strandline cluster status --check"
  ;;
esac

# The applies below are not reviewed, so they must contain no other change.
plan || fail "the plan fails or is not empty: apply first"
outdated=$("$tf" output -json outdated_brokers | tr -c '0-9' ' ')
state=$("$tf" state list)
clusters=$(grep -cF 'terraform_data.protection["1"]' <<<"$state") || true

for id in $outdated; do
  ((clusters < 2)) || refuse_other_cluster "$id"
  await_health
  say "replacing broker $id"
  replace "$id"
  left=$("$tf" output -json outdated_brokers)
  [[ $left != *\"$id\"* ]] || fail "broker $id was not replaced: set MODULE to the module's address"
done
await_health
say "done"
