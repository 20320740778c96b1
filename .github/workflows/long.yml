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
      # Together, the suites would exceed the time limit of a job.
      matrix:
        suites:
          - large
          - simulate
          - mutations
          - coverage
          - soak overload fuzz
          - endurance
          - libsql orms openapi console todo aspire s3 nuget upgrade
          - efcore
          - applications
          - platforms packages
    uses: ./.github/workflows/debian.yml
    with:
      command: tests/run.sh --install long ${{ matrix.suites }}

  # These suites need cgroup v1, which GitHub's own machines lack. The variable CONTAINER_RUNNER names a machine that has it.
  containers:
    if: vars.CONTAINER_RUNNER != ''
    uses: ./.github/workflows/debian.yml
    with:
      command: tests/run.sh --install long docker kubernetes
      runner: ${{ vars.CONTAINER_RUNNER }}
