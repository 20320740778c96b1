# Not yet run on GitHub; only checked with actionlint.
name: Long suites

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  suites:
    uses: ./.github/workflows/debian.yml
    with:
      # The exit code 77 means that none has failed, but that this machine cannot run some of them.
      command: tests/run.sh --install release || test $? = 77

  # These suites need cgroup v1, which GitHub's own machines lack. The variable CONTAINER_RUNNER names a machine that has it.
  containers:
    if: vars.CONTAINER_RUNNER != ''
    uses: ./.github/workflows/debian.yml
    with:
      command: tests/run.sh --install release docker kubernetes
      runner: ${{ vars.CONTAINER_RUNNER }}
