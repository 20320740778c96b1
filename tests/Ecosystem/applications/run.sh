#!/usr/bin/env bash
# Runs unchanged applications for SQLite on a file, and with two instances on three nodes whose leader is killed (run.mjs).
# Requires npm with Node.js 26 or newer.
# Usage: tests/run.sh applications [smtp4dev | identity | dotnet8 | umbraco | hangfire | wolverine | cache | payload]...
set -euo pipefail
. "$(dirname "$0")/../../Support/need.sh"
. "$(dirname "$0")/../../Support/free-port.sh"
cd "$(dirname "$0")"

(($# > 0)) || set -- smtp4dev identity dotnet8 umbraco hangfire wolverine cache payload
if [[ -z ${NATIVE_DISTDB:-} ]]; then
  dotnet build ../../../DistDb.csproj --nologo -v quiet -clp:ErrorsOnly
fi

work=$(mktemp -d)
for name in "$@"; do
  installed=$work/$name/installed
  case $name in
    payload) need_npm_packages payload ;;
    smtp4dev) dotnet tool install Rnwood.Smtp4dev --version 3.15.0 --tool-path "$installed" >/dev/null ;;
    identity)
      dotnet new webapp --auth Individual --no-update-check --name identity --output "$installed" >/dev/null
      dotnet build "$installed" --output "$installed/out" --nologo -v quiet -clp:ErrorsOnly
      ;;
    *) dotnet build "$name" --nologo -v quiet -clp:ErrorsOnly ;;
  esac

  node run.mjs "$name" "${NATIVE_DISTDB:-$PWD/../../../bin/Debug/net11.0/distdb}" "$work/$name" "$(free_port)" ||
    { echo "The logs are in $work/$name." >&2; exit 1; }
done
rm -rf "$work"
