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
  linux:
    uses: ./.github/workflows/debian.yml
    with:
      command: .ci/run

  other-systems:
    strategy:
      fail-fast: false
      matrix:
        system: [windows-latest, macos-latest]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-dotnet@v6
        with:
          dotnet-version: 11.0.x
      - uses: actions/setup-node@v7
        with:
          node-version: 26

      # The other tests need Linux: its signals, /proc, and Debian's packages.
      - name: Run the README's test command, with the extended tests
        run: dotnet test -p:ExtendedTests=true

      - name: Write to a cluster of three nodes
        if: ${{ !cancelled() }}
        shell: bash
        run: dotnet run -c Release -- cluster 2 -- distdb send-dummy

      - name: Restart the cluster with TLS, and compare its replicas
        if: ${{ !cancelled() }}
        shell: bash
        run: dotnet run -c Release -- cluster 2 --tls -- distdb verify

      - name: Back up a database, and restore it
        if: ${{ !cancelled() }}
        shell: bash
        run: |
          dotnet run -c Release -- cluster 2 -- distdb backup main --to main.db
          dotnet run -c Release -- cluster 2 -- distdb restore copy --from main.db

      - name: Load the web console
        if: ${{ !cancelled() }}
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
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ matrix.system }}
          path: data/logs
