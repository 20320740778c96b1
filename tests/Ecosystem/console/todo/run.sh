#!/usr/bin/env bash
# Tests samples/todo in Chromium, on free ports. Requires npm with Node.js 26 or newer, and Chromium.
set -euo pipefail
. "$(dirname "$0")/../../../Support/need.sh"
. "$(dirname "$0")/../../../Support/free-port.sh"
# The test uses the npm packages of the console's tests.
cd "$(dirname "$0")/.."

need_chromium
dotnet build ../../../samples/todo --nologo -v quiet
need_npm_packages .
npx tsc --project todo

export_todo_ports
npx playwright test --config todo "$@"
