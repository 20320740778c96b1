# Not yet run on GitHub; only checked with actionlint.
name: Long suites

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  suite:
    strategy:
      fail-fast: false
      # All of "tests/run.sh long". Together they would exceed the time limit of a job.
      matrix:
        suites:
          - large
          - simulate
          - soak overload fuzz
          - libsql openapi console todo aspire s3 nuget upgrade
          - efcore
          - platforms packages
          - docker kubernetes
    # The container suites need cgroup v1, which GitHub's own machines lack. The variable CONTAINER_RUNNER names a machine that has it.
    runs-on: ${{ contains(matrix.suites, 'docker') && vars.CONTAINER_RUNNER || 'ubuntu-latest' }}
    # The suites expect the versions of Debian 12, such as SQLite 3.40 and Wine 8, and some mount file systems.
    container:
      image: buildpack-deps:bookworm
      options: --privileged --init
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v5
        with:
          # The suite "upgrade" builds the previous release.
          fetch-depth: 0
      - uses: actions/setup-dotnet@v5
        with:
          global-json-file: global.json
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - uses: mamba-org/setup-micromamba@v2
        if: contains(matrix.suites, 'docker')

      - name: Run the suites
        run: |
          git config --global --add safe.directory "$PWD"
          tests/run.sh --install long ${{ matrix.suites }}
