#!/usr/bin/env bash
# Builds distdb for this machine as one native file that does not need .NET, and prints its path.
# Usage: packaging/native.sh [--find]
#   --find  do not build; fail if there is no build of the current sources
set -euo pipefail
cd "$(dirname "$0")/.."

folder=$PWD/artifacts/native
program=$folder/distdb

fail() {
  echo "packaging/native.sh: $1" >&2
  exit 1
}

# Prints a digest of all source files. It detects changed, new and deleted files.
digest_sources() {
  find DistDb.csproj Directory.*.props global.json Program.cs Node Master Tools Clients/{*.props,Core,Data,S3,Sqlite,StartupHook} \
    \( -name bin -o -name obj -o -name node_modules -o -name .build-lock -o -name openapi.d.ts \) -prune -o -type f -print0 |
    LC_ALL=C sort -z | xargs -0 sha256sum | sha256sum | cut -d ' ' -f 1
}

# The file loads SQLite from memory, which needs Linux. On macOS, run-cluster.sh gets this far, with bash 3.2 and without GNU's tools.
if [[ $(uname -s) != Linux ]]; then
  [[ ${1:-} == --find ]] || fail "native builds require Linux; use packaging/build.sh."
  exit 1
fi

sources=$(digest_sources)
if [[ ${1:-} == --find ]]; then
  [[ -x $program && $(cat "$folder/sources" 2>/dev/null) == "$sources" ]] || exit 1
  echo "$program"
  exit
fi

command -v clang >/dev/null || command -v gcc >/dev/null ||
  fail "native builds require clang or gcc; install one (on Debian: apt-get install build-essential)."
case $(uname -m) in
  x86_64) runtime=linux-x64 ;;
  aarch64) runtime=linux-arm64 ;;
  *) fail "native builds do not support $(uname -m)." ;;
esac

rm -rf "$folder"
# The libraries come from the regular build, which the tests have usually made already.
dotnet build DistDb.csproj --nologo -v quiet -clp:NoSummary >&2
packaging/fast-gc.sh dotnet publish DistDb.csproj -c Release -r "$runtime" -p:PublishAot=true -p:StrictBuild=false \
  -p:RestoreRecursive=false -p:BuildProjectReferences=false -o "$folder" --nologo -v quiet >&2
files=$(find "$folder" -type f -printf '%P\n')
[[ $files == distdb ]] || fail "more than one file was published: $files"
# Written last, so that an interrupted build is never used.
echo "$sources" >"$folder/sources"
echo "$program"
