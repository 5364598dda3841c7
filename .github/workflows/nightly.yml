# The tests that the gate leaves out, and new seeds. A failure prints the command for its seed.
name: Nightly

on:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false # the tests run as root, with root's caches
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      # The tests of disks, packages and containers need root.
      - run: sudo env "PATH=$PATH" make test-nightly
