#!/usr/bin/env bash
set -euo pipefail

usage() {
  cat <<'TEXT'
Usage: roll.sh [CHECK...]

Replaces the instances of outdated brokers, one at a time. Run it after an apply,
in a root module that has the outputs outdated_brokers and bootstrap_servers.
Variables must come from .tfvars files or the environment.

The command CHECK has to succeed before each replacement and after the last.
The default is `strandline cluster status --check`, which needs a route to the
brokers. To run it elsewhere: roll.sh ssh HOST strandline cluster status --check
For a secured cluster, export STRANDLINE_COMMAND_CONFIG first.

TF            terraform or tofu; by default the first of them that is installed
MODULE        address of the module; by default module.strandline
WAIT_SECONDS  how long to wait for a healthy cluster; by default 1800
TEXT
}

say() { echo "roll: $*" >&2; }
fail() { say "$*"; exit 1; }

await_health() {
  local end=$((SECONDS + ${WAIT_SECONDS:-1800})) report shown=
  until report=$("${check[@]}" 2>&1); do
    ((SECONDS < end)) || fail "the cluster is not healthy, so no further broker is replaced:"$'\n'"$report"
    [[ -n $shown ]] || say "waiting for a healthy cluster:"$'\n'"$report"
    shown=1
    sleep 5
  done
}

[[ ${1:-} != -* ]] || { usage; exit; }
tf=${TF:-$(command -v terraform || command -v tofu)} || fail "install terraform or tofu"
check=("$@")
(($#)) || check=(strandline cluster status --check -b "$("$tf" output -raw bootstrap_servers)")
command -v "${check[0]}" >/dev/null || fail "the check needs ${check[0]}, which is not installed"

# The applies below are not reviewed, so they must contain no other change.
"$tf" plan -input=false -detailed-exitcode >/dev/null || fail "the plan fails or is not empty: apply first"
outdated=$("$tf" output -json outdated_brokers | tr -c '0-9' ' ')

for id in $outdated; do
  await_health
  say "replacing broker $id"
  "$tf" apply -input=false -auto-approve -replace="${MODULE:-module.strandline}.aws_instance.broker[\"$id\"]"
  left=$("$tf" output -json outdated_brokers)
  [[ $left != *\"$id\"* ]] || fail "broker $id was not replaced: set MODULE to the module's address"
done
await_health
say "done"
