#!/usr/bin/env bash
# Runs unchanged applications for SQLite with two instances: on a file, and on three nodes whose leader is killed (run.mjs).
# Requires npm with Node.js 20.19 or newer.
# Usage: tests/run.sh applications [umbraco | hangfire | wolverine | cache | payload]...
set -euo pipefail
. "$(dirname "$0")/../../Support/need.sh"
. "$(dirname "$0")/../../Support/free-port.sh"
cd "$(dirname "$0")"

(($# > 0)) || set -- umbraco hangfire wolverine cache payload
if [[ -z ${NATIVE_DISTDB:-} ]]; then
  dotnet build ../../../DistDb.csproj --nologo -v quiet -clp:ErrorsOnly
fi

work=$(mktemp -d)
for name in "$@"; do
  if [[ $name == payload ]]; then
    need_npm_packages payload
  else
    dotnet build "$name" --nologo -v quiet -clp:ErrorsOnly
  fi

  node run.mjs "$name" "${NATIVE_DISTDB:-$PWD/../../../bin/Debug/net10.0/distdb}" "$work/$name" "$(free_port)" ||
    { echo "The logs are in $work/$name." >&2; exit 1; }
done
rm -rf "$work"
