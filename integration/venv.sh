#!/usr/bin/env bash
# venv.sh ARGUMENT...: makes the working directory an environment of the Python in .python-version,
# and gives the arguments to its pip install.
#
# That file names 3.14, because lz4 and pyiceberg have no wheel for 3.15.
set -euo pipefail

root=$(dirname "${BASH_SOURCE[0]}")/..
name=python$(cat "$root/.python-version")
# pyenv chooses the interpreter by the working directory.
if ! python=$(cd "$root" && "$name" -c 'import sys; print(sys.executable)'); then
  echo "tools: put $name on the PATH, for example with pyenv or uv, and run make tools again" >&2
  exit 1
fi
"$python" -m venv .
bin/pip install -q --disable-pip-version-check "$@"
