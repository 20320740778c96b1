#!/usr/bin/env bash
# Builds all packages in artifacts/packages: a native executable that does not need .NET, a Debian package, a .NET tool, and the providers
# for ADO.NET and EF Core. Native code is linked with this machine's compiler, so each machine builds only for its own architecture.
# Usage: packaging/build.sh [linux-x64 | linux-arm64]; default: this machine's architecture
set -euo pipefail
cd "$(dirname "$0")/.."

fail() {
  echo "packaging/build.sh: $1" >&2
  exit 1
}

case $(uname -m) in
  x86_64) runtime=linux-x64 architecture=amd64 ;;
  aarch64) runtime=linux-arm64 architecture=arm64 ;;
  *) fail "native builds do not support $(uname -m)." ;;
esac
[[ ${1:-$runtime} == "$runtime" ]] || fail "this machine can only build $runtime; build $1 on a machine with that architecture."
command -v dpkg-deb >/dev/null || fail "dpkg-deb is missing; build on Debian or a derivative."
out=$PWD/artifacts/packages
mkdir -p "$out"
version=$(dotnet msbuild DistDb.csproj -getProperty:Version)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Prints the minimum version of glibc: the newest version of all symbols that the program uses.
glibc_needed() {
  objdump -T "$program" | grep -oE 'GLIBC_[0-9.]+' | cut -d _ -f 2 | sort -V | tail -n 1
}

debian_package() {
  local root=$work/deb
  install -D -m 0755 "$program" "$root/usr/bin/distdb"
  install -D -m 0644 packaging/distdb.service "$root/lib/systemd/system/distdb.service"
  install -D -m 0640 packaging/distdb.env "$root/etc/distdb/distdb.env"
  install -D -m 0644 LICENSE "$root/usr/share/doc/distdb/copyright"
  install -D -m 0644 "$work/distdb.1.gz" "$root/usr/share/man/man1/distdb.1.gz"
  install -m 0644 README.md CHANGELOG.md SECURITY.md "$root/usr/share/doc/distdb/"
  find docs -type f -exec install -D -m 0644 {} "$root/usr/share/doc/distdb/{}" \;
  install -d "$root/DEBIAN"
  install -m 0755 packaging/debian/postinst packaging/debian/prerm packaging/debian/postrm "$root/DEBIAN/"
  echo /etc/distdb/distdb.env >"$root/DEBIAN/conffiles"
  # For dpkg, a tilde marks a version before a release.
  cat >"$root/DEBIAN/control" <<CONTROL
Package: distdb
Version: ${version/-/\~}
Architecture: $architecture
Maintainer: The DistDb maintainers <maintainers@distdb.invalid>
Installed-Size: $(du -sk --exclude=DEBIAN "$root" | cut -f1)
Depends: libc6 (>= $(glibc_needed)), libssl3 | libssl3t64, adduser
Recommends: ca-certificates
Section: database
Priority: optional
Description: replicated SQL database based on SQLite
 Every node has complete SQLite databases and accepts reads and writes over
 HTTP. Writes are replicated to all nodes exactly once and in the same order.
CONTROL
  (cd "$root" && find . -path ./DEBIAN -prune -o -type f -printf '%P\0' | sort -z | xargs -0 md5sum) >"$root/DEBIAN/md5sums"
  dpkg-deb --build --root-owner-group -Zxz "$root" "$out/distdb_${version}_$architecture.deb" >/dev/null
}

echo "Building the .NET tool ..."
dotnet pack DistDb.csproj -c Release -p:PackAsTool=true -o "$out" --nologo -v quiet

echo "Building the packages for applications ..."
packaging/packages.sh "$out"

echo "Building for $runtime, which takes several minutes ..."
program=$(packaging/native.sh)
install -m 0755 "$program" "$out/distdb-$version-$runtime"

# The program prints its manual page. An empty environment keeps the documented defaults.
(cd "$work" && env -i PATH="$PATH" HOME="$work" "$program" man) | gzip -9n >"$work/distdb.1.gz"
debian_package

du -h --apparent-size "$out"/distdb*"$version"*
