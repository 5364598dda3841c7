#!/usr/bin/env bash
# Prints the Go modules that strandline and strandline-table link, with the names of their
# licences, and then each licence and notice in full. It fails for a module whose licence
# it does not recognise. `make dependencies` runs it in the root of a clone.
#
#   dependencies.sh TARGET...    such as linux_amd64
set -euo pipefail
export LC_ALL=C CGO_ENABLED=0
go=${GO:-go}

# A phrase from the text of each accepted licence.
phrases='Apache-2.0 apache license,? version 2\.0
BSD redistribution and use in source and binary forms
ISC permission to use, copy, modify, and(/or)? distribute this software for any
MIT permission is hereby granted, free of charge
MPL-2.0 mozilla public license,? version 2\.0'

own=$("$go" list -m)
format='{{with .Module}}{{if not (eq .Path "'$own'" "'$own'/table")}}{{.Path}} {{.Version}} {{.Dir}}{{end}}{{end}}'
modules=$(for target; do
  for program in cmd/strandline table; do
    GOOS=${target%_*} GOARCH=${target#*_} "$go" list -C "$program" -deps -f "$format" . || exit
  done
done | sort -u)

# Some distributions of Go move its licence out of GOROOT. The modules vendored there have the same one.
modules="std $("$go" env GOVERSION | cut -d' ' -f1) $("$go" env GOROOT)/src/vendor/golang.org/x/net${modules:+$'\n'}$modules"

shopt -s nullglob nocaseglob
texts() {
  local file
  for file in "$1"/{licen[cs]e,copying,notice,patents}* "$1"/licenses/*; do
    if [ -f "$file" ]; then printf '%s\n\n' "$(<"$file")"; fi
  done
}

printf 'strandline and strandline-table contain these Go modules. The full licences follow the list.\n\n'
shopt -s nocasematch
while read -r path version dir; do
  text=$(texts "$dir" | tr -s '[:space:]' ' ')
  names=
  while read -r name phrase; do
    if [[ $text =~ $phrase ]]; then names+="${names:+, }$name"; fi
  done <<<"$phrases"
  if [ -z "$names" ]; then
    echo "$path has no known licence in $dir; drop the module, or accept its licence in $0" >&2
    exit 1
  fi
  echo "$path $version: $names"
done <<<"$modules"

while read -r path version dir; do
  printf '\n======== %s %s ========\n\n' "$path" "$version"
  texts "$dir"
done <<<"$modules"
