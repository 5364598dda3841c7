#!/usr/bin/env bash
# built-as.sh FILE VERSION: succeeds if the installed series of Go built that program from that
# version of its module. A linter of another version or series panics on newer code.
set -euo pipefail

series=$(go env GOVERSION | grep -oE 'go1\.[0-9]+')
go version -m "$1" 2>/dev/null | awk -v series="$series" -v version="$2" '
  NR == 1 { sameGo = match($0, /: go1\.[0-9]+/) && substr($0, RSTART + 2, RLENGTH - 2) == series }
  $1 == "mod" { sameModule = $3 == version }
  END { exit !(sameGo && sameModule) }'
