# Not yet run on GitHub; only checked with actionlint.
name: Tests

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        system: [ubuntu-latest, windows-latest, macos-latest]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-dotnet@v5
        with:
          global-json-file: global.json
      - uses: actions/setup-node@v5
        with:
          node-version: 22

      - name: Run the checks for every change
        if: runner.os == 'Linux'
        run: .ci/run

      # The other tests need Linux: its signals, /proc, and Debian's packages.
      - name: Run the README's test command
        if: runner.os != 'Linux'
        run: dotnet test

      - name: Write to a cluster of three nodes
        if: ${{ !cancelled() && runner.os != 'Linux' }}
        shell: bash
        run: dotnet run -c Release -- cluster 2 -- distdb send-dummy

      - name: Restart the cluster with TLS, and compare its replicas
        if: ${{ !cancelled() && runner.os != 'Linux' }}
        shell: bash
        run: dotnet run -c Release -- cluster 2 --tls -- distdb verify

      - name: Back up a database, and restore it
        if: ${{ !cancelled() && runner.os != 'Linux' }}
        shell: bash
        run: |
          dotnet run -c Release -- cluster 2 -- distdb backup main --to main.db
          dotnet run -c Release -- cluster 2 -- distdb restore copy --from main.db

      - name: Load the web console
        if: ${{ !cancelled() && runner.os != 'Linux' }}
        shell: bash
        run: |
          dotnet run -c Release -- cluster 0 --fresh -- node --input-type=module -e "
            const page = await (await fetch(process.env.DISTDB_URL, { headers: { accept: 'text/html' } })).text()
            const script = await fetch(new URL(page.match(/src=.(\S+\.js)/)[1], process.env.DISTDB_URL))
            process.exitCode = script.ok ? 0 : 1"

      - name: Run the README's script with the system's bash 3.2
        if: ${{ !cancelled() && runner.os == 'macOS' }}
        run: /bin/bash run-cluster.sh 2 --fresh -- distdb status

      - name: Keep the nodes' logs
        if: failure() && runner.os != 'Linux'
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.system }}
          path: data/logs
