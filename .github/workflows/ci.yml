name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    name: ${{ matrix.stage }}
    strategy:
      fail-fast: false
      matrix:
        stage: [test, test-rest, test-table, test-deploy, test-simulated, lint]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade test builds the last release
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27" # go.mod would select the first patch
          check-latest: true
          cache: false # its one key cannot hold what each stage compiles
      - uses: actions/cache@v5
        with:
          path: ${{ runner.temp }}/cache
          key: go-${{ matrix.stage }}-${{ hashFiles('go.sum', 'table/go.sum', 'Makefile', 'integration/kit/builds.go') }}
          restore-keys: go-${{ matrix.stage }}-
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: "25"
      - uses: actions/setup-node@v6
        with:
          node-version: "26"
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # The tests of disks, packages and containers need root.
      - run: >-
          sudo env "PATH=$PATH" "GOCACHE=$RUNNER_TEMP/cache/build" "GOMODCACHE=$RUNNER_TEMP/cache/modules"
          "TEST_EARLIER_BUILDS=$RUNNER_TEMP/cache/releases" .ci/run ${{ matrix.stage }}
      - run: sudo chown -R "$USER" "$RUNNER_TEMP/cache" # so that the runner can save it

  # The README's commands, with the Go that a new user installs. The action sets GOTOOLCHAIN, so make keeps that Go.
  newest-go:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          check-latest: true
      - run: make test build-table

  # The README's commands on a Mac, with its own make and bash.
  macos:
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
      - run: make test
