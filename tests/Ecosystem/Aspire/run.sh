#!/usr/bin/env bash
# Runs an Aspire application with a DistDb cluster.
set -euo pipefail
cd "$(dirname "$0")/../../.."
if ! DISTDB_EXECUTABLE=$(packaging/native.sh --find); then
  dotnet build DistDb.csproj --nologo -v quiet -clp:ErrorsOnly
  DISTDB_EXECUTABLE=$PWD/bin/Debug/net11.0/distdb
fi
export DISTDB_EXECUTABLE
dotnet test tests/Ecosystem/Aspire --nologo
