# Not yet run on GitHub; only checked with actionlint.
name: Run a command as root on Debian 12

on:
  workflow_call:
    inputs:
      command:
        type: string
        required: true
      runner:
        type: string
        default: ubuntu-latest

jobs:
  run:
    runs-on: ${{ inputs.runner }}
    # The tests expect the versions of Debian 12, such as SQLite 3.40 and Wine 8, and some mount file systems.
    container:
      image: buildpack-deps:bookworm
      options: --privileged --init
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v7
        with:
          # The suite "upgrade" builds the previous release.
          fetch-depth: 0
      - uses: actions/setup-dotnet@v6
        with:
          dotnet-version: 11.0.x
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
        if: contains(inputs.command, 'docker')

      - run: git config --global --add safe.directory "$PWD"
      - run: ${{ inputs.command }}
