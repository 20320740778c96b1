#!/usr/bin/env bash
# Builds a node of dqlite into artifacts/dqlite, unless it exists, and prints its path. Requires Debian and cc, but not root.
# Debian 12's dqlite is from 2022. So this unpacks that of Debian unstable with its libraries, and installs nothing.
set -euo pipefail
cd "$(dirname "$0")/.."
folder=$PWD/artifacts/dqlite

build() {
  local mirror libraries apt
  rm -rf "$folder"
  mkdir -p "$folder"/{lists,cache/archives}/partial
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror unstable main" >"$folder/sources.list"
  apt=(apt-get -qq -o "Dir::Etc::SourceList=$folder/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$folder/lists"
    -o "Dir::Cache=$folder/cache" -o Dir::State::Status=/dev/null -o Debug::NoLocking=1 -o "APT::Sandbox::User=$(id -un)")
  "${apt[@]}" update
  "${apt[@]}" install --download-only --no-install-recommends libdqlite-dev libsqlite3-dev
  for package in "$folder"/cache/archives/*.deb; do
    dpkg-deb -x "$package" "$folder"
  done
  dpkg-deb --show "$folder"/cache/archives/libdqlite0_*.deb

  libraries=$folder/usr/lib/$(cc -dumpmachine)
  cc bench/Compare/dqlite-node.c -o "$folder/dqlite-node" -idirafter "$folder/usr/include" "$libraries/libdqlite.so" \
    -Wl,--allow-shlib-undefined,--disable-new-dtags,-rpath,"$libraries",--dynamic-linker,"$(echo "$libraries"/ld-linux-*)"
}

[[ $folder/dqlite-node -nt bench/Compare/dqlite-node.c ]] || build >&2
echo "$folder/dqlite-node"
