#!/usr/bin/env bash
# Runs DistDb for Windows under Wine, and for Linux on Arm64 under qemu (docs/install.md#platforms).
# Usage: tests/run.sh platforms [--quick | --filter TEXT]
#   --quick        only Windows, and fewer tests
#   --filter TEXT  these system tests, with Windows for all nodes and tools
set -euo pipefail
cd "$(dirname "$0")/../../.."
. tests/Support/need.sh
. tests/Support/free-port.sh

builds=$PWD/artifacts/platforms
work=$(mktemp -d)
export WINEPREFIX=$work/wine WINEDEBUG=-all
trap 'trap "" INT TERM; /usr/lib/wine/wineserver64 -k || true; /usr/lib/wine/wineserver64 -w; rm -rf "$work"' EXIT

publish() { # project runtime folder option...
  dotnet publish "$1" -c Release -r "$2" --self-contained --artifacts-path "$builds" -o "$builds/$3" -p:BuildConsole=false \
    -p:StrictBuild=false --nologo -v quiet "${@:4}"
}

# Creates a script that runs a program in an emulator, as the same process, so that it receives signals.
wrap() { # script command...
  printf '#!/usr/bin/env bash\nexec %s"$@"\n' "$(printf '%q ' "${@:2}")" >"$work/$1"
  chmod +x "$work/$1"
}

prepare_windows() {
  need wine=wine curl=curl

  # Under Wine 8, .NET ends with an internal error when it frees code that was generated at run time.
  publish DistDb.csproj win-x64 windows -p:DynamicCodeSupport=false

  # Wine's services must not inherit the output of a program, or its reader would wait for them.
  mkdir "$WINEPREFIX"
  /usr/lib/wine/wineserver64 -p &>/dev/null
  WINEDLLOVERRIDES='mscoree=;mshtml=' /usr/lib/wine/wine64 wineboot -i &>/dev/null </dev/null
  wrap distdb.exe /usr/lib/wine/wine64 "$builds/windows/distdb.exe"
  export WINDOWS_DISTDB=$work/distdb.exe
}

prepare_arm() {
  need qemu-aarch64=qemu-user
  publish DistDb.csproj linux-arm64 arm

  # The libraries of Debian for arm64, without installing them.
  local apt=(-qq -o APT::Architecture=arm64 -o APT::Architectures::=arm64 -o "Dir::State::Lists=$work/lists" -o "Dir::Cache=$work/cache")
  mkdir -p "$work/lists/partial" "$work/cache" "$work/arm"
  (
    cd "$work/arm"
    apt-get "${apt[@]}" -o APT::Sandbox::User=root update
    apt-get "${apt[@]}" -o APT::Sandbox::User=root download {libc6,libgcc-s1,libstdc++6,libssl3,zlib1g}:arm64
    for package in *.deb; do
      dpkg-deb -x "$package" .
    done
  )

  # qemu needs minutes for the address space that .NET reserves by default.
  wrap distdb-arm env DOTNET_GCHeapHardLimit=0x40000000 DOTNET_EnableWriteXorExecute=0 qemu-aarch64 -L "$work/arm" "$builds/arm/distdb"
  export ARM_DISTDB=$work/distdb-arm
}

run_tests() { # filter
  dotnet test tests/Full --no-build --nologo --filter "$1" -- xUnit.ParallelizeTestCollections=false
}

until_ok() { # command...
  local deadline=$((SECONDS + 120))
  until "$@"; do
    ((SECONDS < deadline)) || { cat "$work"/todo-*.log; echo "Waited in vain for: $*"; exit 1; } >&2
    sleep 0.2
  done
}

shows() { # id text
  [[ $(curl -s --max-time 60 "localhost:$((TODO_PORT + $1))/") == *"$2"* ]]
}

add() { # id text
  curl -fsS --max-time 60 -o /dev/null "localhost:$((TODO_PORT + $1))/add" -d "text=$2"
}

test_embedded_sample() (
  publish samples/todo win-x64 todo
  cd "$work"

  # EF Core needs generated code. With 1 GiB for new objects, none of it is freed during this test.
  export DOTNET_GCgen0size=0x40000000
  export_todo_ports
  pids=()
  for id in 0 1 2; do
    /usr/lib/wine/wine64 "$builds/todo/todo.exe" "$id" &>"todo-$id.log" </dev/null &
    pids+=($!)
    disown
  done

  for id in 0 1 2; do
    until_ok shows "$id" "To do"
  done
  add 1 milk
  until_ok shows 0 milk
  kill -KILL "${pids[0]}"
  add 2 bread
  until_ok shows 1 bread
  echo "The embedded sample works under Wine."
)

dotnet build tests/Full --nologo -v quiet
prepare_windows
case ${1:-} in
  --quick) run_tests 'FullyQualifiedName~PlatformTests.Nodes|FullyQualifiedName~PlatformTests.Databases' ;;
  --filter) NATIVE_DISTDB=$WINDOWS_DISTDB run_tests "FullyQualifiedName~DistDb.Tests.System&($2)" ;;
  *)
    prepare_arm
    run_tests 'FullyQualifiedName~PlatformTests|FullyQualifiedName~SQL_features_work_in_a_cluster'
    ;;
esac
[[ ${1:-} == --filter ]] || test_embedded_sample
