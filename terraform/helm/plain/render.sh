#!/usr/bin/env bash
# Renders the plain manifests from the chart. `make manifests` runs it.
#
#   render.sh DIR    writes into DIR/kubernetes-insecure and DIR/kubernetes-secure
set -euo pipefail

here=$(dirname "$0")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -R "$here/../strandline" "$work/chart"
cp "$here/secure.yaml" "$work/chart/templates"

# The annotations named strandline/* serve only Helm's upgrades.
render() {
  echo "# Rendered from terraform/helm by \`make manifests\`. See docs/kubernetes.md."
  helm template strandline "$work/chart" --kube-version 1.28.0 --set zones.lookup=false "$@" |
    sed -E '1d; /^$/d; /^# Source: /d; /strandline\/(values|checksum):/d'
}
render --show-only templates/brokers.yaml --set security.enabled=false >"$work/strandline.yaml"
render --show-only templates/secure.yaml >"$work/secure.yaml"
mkdir -p "$1/kubernetes-insecure" "$1/kubernetes-secure"
mv "$work/strandline.yaml" "$1/kubernetes-insecure"
mv "$work/secure.yaml" "$1/kubernetes-secure"
