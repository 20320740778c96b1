#!/usr/bin/env bash
# Tests the web console in Chromium, with clusters that it starts on free ports. Requires npm with Node.js 26 or newer, and Chromium.
# Arguments are those of `playwright test`, for example specs/cluster.spec.ts.
set -euo pipefail
. "$(dirname "$0")/../../Support/need.sh"
cd "$(dirname "$0")"

need_npm_packages .
[ -n "${NATIVE_DISTDB:-}" ] || dotnet build ../../../DistDb.csproj --nologo -v quiet
need_chromium

npm run check --silent --prefix ../../../Node/Console
npx tsc
npx playwright test "$@"
