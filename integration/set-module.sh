#!/usr/bin/env bash
# Gives both Go modules a new path, as make set-module does: set-module.sh github.com/acme/strandline
# It rewrites imports, go.mod, the linter's settings and the addresses in the manual. All other code
# derives the path. Names that are stored or sent, such as the chart's annotations, stay.
set -euo pipefail
go=${GO:-go}
new=${1:-}

refuse() {
  echo "$1" >&2
  exit 2
}

address='^[a-z0-9-]+(\.[a-z0-9-]+)+(/[A-Za-z0-9_]([A-Za-z0-9._-]*[A-Za-z0-9_])?){2,}$'
if [[ ! $new =~ $address || $new =~ (\.git|/v[0-9]+)$ ]]; then
  refuse "MODULE=$new: want the repository's address without https:// or .git, such as github.com/acme/strandline"
fi
git ls-files --error-unmatch go.mod &>/dev/null ||
  refuse "git does not track this source; use a clone, or run git init and commit all files"
command -v gofmt >/dev/null || refuse "gofmt is missing; add Go's bin folder to PATH"
changes=$(git status --porcelain --untracked-files=no)
[[ -z $changes ]] || refuse "commit your changes first, so that git diff shows only the new path"

old=$(GOWORK=off "$go" list -m)
# The release workflow names the image after the repository, in lower case.
image_of() { cut -d/ -f2- <<<"$1" | tr '[:upper:]' '[:lower:]'; }
old_image=OWNER/strandline
old_repository=github.com/OWNER/strandline
if [[ $old == */* ]]; then
  old_image=$(image_of "$old")
  old_repository=$old
fi
old_owner=${old_image%%/*}
new_image=$(image_of "$new")
from=${old//./\\.}

# rewrite SCRIPT PATHSPEC...: applies a script of sed to tracked files. BSD's sed needs the backup's suffix.
rewrite() {
  local script=$1
  shift
  git grep -zlF -e "$old" -e "$old_owner" -- "$@" ':!integration/archrules/module_test.go' |
    xargs -0 sh -c 'sed -E -i.old "$0" "$@" && for file; do printf "%s.old\0" "$file"; done' "$script" | xargs -0 rm -f
}

rewrite "s#^((import)?[[:space:]]+([A-Za-z0-9_.]+ )?\")$from(/[a-z0-9_/]+\"( +//.*)?)\$#\1$new\4#" '*.go' '*.md'
rewrite "s#module-path: $from\$#module-path: $new#" .golangci.yml
rewrite "s#-require $from@#-require $new@#
  s#-replace $from=#-replace $new=#
  s#${old_repository//./\\.}([/@.])#$new\1#g
  s#ghcr\.io/$old_image:#ghcr.io/$new_image:#g
  s#ghcr\.io/$old_owner([/\".])#ghcr.io/${new_image%%/*}\1#g
  s# \`OWNER\` stands for [^.]*\.##" README.md 'docs/*.md' 'integration/*_test.go'
rewrite "s#^(module |replace |[[:space:]]+)$from(/table| |\$)#\1$new\2#" go.mod table/go.mod
"$go" mod edit -fmt table/go.mod
# The new path may sort elsewhere among the imports.
git ls-files -z '*.go' | xargs -0 gofmt -w

echo "The module is now $new. Run make test, commit and push. Then this installs the server, without the table writer:"
echo "    go install $new/cmd/strandline@latest"
