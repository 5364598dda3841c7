# table/go.mod repeats the root module's requirements, and does not build once they differ.
# Dependabot does not carry an update over, so this adds a commit to its pull request.
name: Tidy

on:
  pull_request:
    paths: [go.mod, table/go.mod]

permissions: {}

jobs:
  tidy:
    if: github.event.pull_request.user.login == 'dependabot[bot]' && github.event.pull_request.head.repo.full_name == github.repository
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    # No step runs code of the updated modules.
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          ref: ${{ github.head_ref }}
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27" # go.mod would select the first patch
          check-latest: true
          cache: false
      # The mark in the message lets Dependabot still rebase.
      # After a push with this token, the pull request's CI waits until a maintainer approves it.
      - run: |
          go mod tidy
          go -C table mod tidy
          if git diff --quiet; then exit 0; fi
          git config user.name 'github-actions[bot]'
          git config user.email '41898282+github-actions[bot]@users.noreply.github.com'
          git commit -am 'table: follow the root module [dependabot skip]'
          git push
