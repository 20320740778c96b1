#!/usr/bin/env bash
# Compares vector search on three nodes with libSQL on a file. Requires npm with Node.js 26 or newer.
set -euo pipefail
. "$(dirname "$0")/../../Support/need.sh"
. "$(dirname "$0")/../../Support/free-port.sh"
cd "$(dirname "$0")"

need sqlite3=sqlite3

# LangChain's peers include a browser, which its vector store does not use.
npm_config_legacy_peer_deps=true need_npm_packages .
[[ -n ${NATIVE_DISTDB:-} ]] || dotnet build ../../../DistDb.csproj --nologo -v quiet -clp:ErrorsOnly
work=$(mktemp -d)
MASTRA_TELEMETRY_DISABLED=1 node run.mjs "${NATIVE_DISTDB:-$PWD/../../../bin/Debug/net11.0/distdb}" "$work" "$(free_port 4)" ||
  { echo "The logs are in $work." >&2; exit 1; }
rm -rf "$work"
