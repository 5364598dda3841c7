# The tests that the gate leaves out, and new seeds. A randomised test logs its seed.
name: Nightly

on:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:
    inputs:
      seed:
        description: The first seed, to repeat a night. By default it is the date as YYYYMMDD00.

permissions:
  contents: read

jobs:
  nightly:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade tests build the previous release
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          check-latest: true
          cache: false # the tests run as root, with root's caches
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
      - run: sudo env "PATH=$PATH" make test-nightly ${SEED:+"SEED=$SEED"}
        env:
          SEED: ${{ inputs.seed }}
      # A failed seed keeps a folder with its history and logs, which only root may read.
      - if: failure()
        run: sudo find /tmp -maxdepth 1 -name 'strandline-se*' -exec tar -czf failed-seeds.tgz {} +
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: failed-seeds
          path: failed-seeds.tgz
          if-no-files-found: ignore
