#!/usr/bin/env bash
# Builds packages, with checksums and SBOMs. Any machine with the .NET SDK 11 can build them for all systems.
#
# Usage: packaging/build.sh [--output DIRECTORY] [TARGET...]  default: artifacts/packages, and all targets
#   nuget        the NuGet packages for applications
#   tool         the .NET tool
#   npm          the npm package for the failover of libSQL clients
#   linux-x64, linux-arm64, osx-arm64, win-x64
#                an archive with a program that does not need .NET. For this machine's Linux, it is a native executable, which is also
#                packaged for Debian. For other systems, and without clang or gcc, it contains the .NET runtime.
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd -P)

usage() {
  sed -nE '/^# Usage/,/^set /s/^# //p' "$root/packaging/build.sh"
}

has() { # program
  command -v "$1" >/dev/null
}

# Native code is linked with this machine's compiler and C library.
can_compile() { # runtime
  case "$1 on $(uname -sm)" in
    "linux-x64 on Linux x86_64" | "linux-arm64 on Linux aarch64") has clang || has gcc ;;
    *) return 1 ;;
  esac
}

# CI analyzes the code in its regular build. With a separate directory, neither build invalidates the other.
build() { # pack|publish project arguments...
  dotnet "$@" -c Release -p:StrictBuild=false -p:ContinuousIntegrationBuild=true --artifacts-path "$root/artifacts/packages-build" \
    --nologo -v quiet
}

build_archive() { # runtime
  local name=distdb-$version-$1 program
  local folder=$work/$name
  mkdir "$folder"
  if can_compile "$1"; then
    program=$(packaging/native.sh --find || packaging/native.sh)
    cp "$program" "$folder"
    if has dpkg-deb; then
      build_debian_package "$program"
    fi
  else
    # SQLite's libraries stay beside the program, so that nothing is unpacked at run time. A composite image would take minutes, because
    # it compiles all of .NET again.
    build publish DistDb.csproj -r "$1" --self-contained -p:PublishSingleFile=true -p:PublishReadyToRunComposite=false \
      -p:PublishDocumentationFiles=false -o "$work/publish-$1"
    cp "$work/publish-$1"/distdb* "$work/publish-$1"/*e_sqlite3* "$folder"
  fi
  cp LICENSE README.md CHANGELOG.md "$folder"
  chmod -R u=rwX,go=rX "$folder"
  if [[ $1 == win-* ]]; then
    rm -f "$out/$name.zip"
    (cd "$work" && zip -qrX "$out/$name.zip" "$name")
  else
    tar -C "$work" --owner=0 --group=0 -czf "$out/$name.tar.gz" "$name"
  fi
}

# Prints the minimum version of glibc: the newest version of all symbols that the program uses.
glibc_needed() { # program
  objdump -T "$1" | grep -oE 'GLIBC_[0-9.]+' | cut -d _ -f 2 | sort -V | tail -n 1
}

build_debian_package() { # program
  local program=$1 tree=$work/deb architecture
  architecture=$(dpkg --print-architecture)
  # The program prints its manual page. An empty environment keeps the documented defaults.
  (cd "$work" && env -i PATH="$PATH" HOME="$work" "$program" man) | gzip -9n >"$work/distdb.1.gz"
  install -D -m 0755 "$program" "$tree/usr/bin/distdb"
  install -D -m 0644 packaging/distdb.service "$tree/lib/systemd/system/distdb.service"
  install -D -m 0640 packaging/distdb.env "$tree/etc/distdb/distdb.env"
  install -D -m 0644 LICENSE "$tree/usr/share/doc/distdb/copyright"
  install -D -m 0644 "$work/distdb.1.gz" "$tree/usr/share/man/man1/distdb.1.gz"
  install -m 0644 README.md CHANGELOG.md SECURITY.md "$tree/usr/share/doc/distdb/"
  find docs -type f -exec install -D -m 0644 {} "$tree/usr/share/doc/distdb/{}" \;
  install -d "$tree/DEBIAN"
  install -m 0755 packaging/debian/postinst packaging/debian/prerm packaging/debian/postrm "$tree/DEBIAN/"
  echo /etc/distdb/distdb.env >"$tree/DEBIAN/conffiles"
  # For dpkg, a tilde marks a version before a release.
  cat >"$tree/DEBIAN/control" <<CONTROL
Package: distdb
Version: ${version/-/\~}
Architecture: $architecture
Maintainer: The DistDb maintainers <maintainers@distdb.invalid>
Installed-Size: $(du -sk --exclude=DEBIAN "$tree" | cut -f1)
Depends: libc6 (>= $(glibc_needed "$program")), libssl3 | libssl3t64, adduser
Recommends: ca-certificates
Section: database
Priority: optional
Description: replicated SQL database based on SQLite
 Every node has complete SQLite databases and accepts reads and writes over
 HTTP. Writes are replicated to all nodes exactly once and in the same order.
CONTROL
  (cd "$tree" && find . -path ./DEBIAN -prune -o -type f -printf '%P\0' | sort -z | xargs -0 md5sum) >"$tree/DEBIAN/md5sums"
  dpkg-deb --build --root-owner-group -Zxz "$tree" "$out/distdb_${version}_$architecture.deb" >/dev/null
}

# Lists the libraries of a project in the format CycloneDX, with that project's own tool.
write_sbom() { # project-file name
  [[ -x $work/tools/dotnet-CycloneDX ]] || dotnet tool install CycloneDX --version 6.3.1 --tool-path "$work/tools" >/dev/null
  "$work/tools/dotnet-CycloneDX" "$1" --output "$out" --filename "$2.$version.cdx.json" --output-format Json --exclude-dev \
    --set-name "$2" --set-version "$version" >"$work/sbom.log" || { cat "$work/sbom.log" >&2; return 1; }
}

out=$root/artifacts/packages
if [[ ${1:-} == --output && $# -ge 2 ]]; then
  out=$2
  shift 2
fi
(($# > 0)) || set -- nuget tool npm linux-x64 linux-arm64 osx-arm64 win-x64
for target in "$@"; do
  case $target in
    nuget | tool | linux-x64 | linux-arm64 | osx-arm64) ;;
    npm) has npm || { echo "packaging/build.sh: the target npm requires Node.js and npm; install them." >&2; exit 1; } ;;
    win-x64) has zip || { echo "packaging/build.sh: win-x64 requires zip; install it (on Debian: apt-get install zip)." >&2; exit 1; } ;;
    -h | --help) usage; exit ;;
    *) usage >&2; exit 2 ;;
  esac
done

mkdir -p "$out"
out=$(cd "$out" && pwd)
cd "$root"
version=$(dotnet msbuild DistDb.csproj -getProperty:Version)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

for target in "$@"; do
  echo "Building $target ..."
  case $target in
    nuget)
      for project in Clients/Data Clients/Sqlite Clients/EntityFrameworkCore Node/Host Clients/Hosting Clients/S3 Clients/Aspire; do
        build pack "$project" -o "$out"
        write_sbom "$project"/*.csproj "$(basename "$project"/*.csproj .csproj)"
      done
      ;;
    tool) build pack DistDb.csproj -p:PackAsTool=true -o "$out" ;;
    npm) npm pack ./Clients/JavaScript --pack-destination "$out" --silent >/dev/null ;;
    *) build_archive "$target" ;;
  esac
done
[[ $* == nuget ]] || write_sbom DistDb.csproj distdb
# The console has no version of its own, which npm needs for an SBOM.
if has npm; then
  mkdir "$work/console"
  cp Node/Console/package{,-lock}.json "$work/console"
  (cd "$work/console" && npm version "$version" --no-git-tag-version >/dev/null &&
    npm sbom --sbom-format cyclonedx --package-lock-only --omit dev) >"$out/distdb-console.$version.cdx.json"
fi

# macOS has only shasum.
checksum=(sha256sum)
has sha256sum || checksum=(shasum -a 256)
(cd "$out" && "${checksum[@]}" -- *"$version"* >SHA256SUMS)
du -h "$out"/*"$version"*
