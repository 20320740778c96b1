#!/usr/bin/env bash
# Builds the NuGet packages and uses them in a new application with ASP.NET Core Identity: the commands of `dotnet ef` with a cluster of
# three nodes, and a node inside the application.
set -euo pipefail
. "$(dirname "$0")/../../Support/free-port.sh"
root=$(cd "$(dirname "$0")/../../.." && pwd)

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
"$root/packaging/build.sh" --output "$work/packages" nuget
version=$(sed -nE 's/.*EntityFrameworkCore.Sqlite.Core" Version="\[([0-9.]+).*/\1/p' "$root/Directory.Packages.props")

# A separate cache, because the user's may contain an older build with the same version.
cat >"$work/nuget.config" <<XML
<configuration>
  <config><add key="globalPackagesFolder" value="$work/cache" /></config>
  <packageSources><add key="distdb" value="$work/packages" /></packageSources>
</configuration>
XML
dotnet new web -o "$work/App"
cd "$work/App"
add() { dotnet add package "$@" >"$work/add.log" || { cat "$work/add.log" >&2; exit 1; }; }
add DistDb.EntityFrameworkCore --prerelease
add DistDb.Hosting --prerelease
add "Microsoft.EntityFrameworkCore.Design@$version"
add "Microsoft.AspNetCore.Identity.EntityFrameworkCore@$version"
dotnet tool install dotnet-ef --version "$version" --tool-path "$work/tools"
PATH=$work/tools:$PATH
cp "$root/tests/Ecosystem/NuGet/Program.cs" .

port=$(free_port)
# Not the master's address: the provider must find it.
export ConnectionStrings__Accounts="Servers=http://127.0.0.1:$((port + 1));Database=accounts"
dotnet ef migrations add Initial
dotnet ef migrations script -o script.sql
grep -q 'CREATE TABLE "AspNetUsers"' script.sql
dotnet ef migrations bundle

use_cluster() {
  ./efbundle
  dotnet run --no-build --no-launch-profile
  dotnet ef dbcontext scaffold Name=Accounts DistDb.EntityFrameworkCore --no-build -o Scaffolded
  grep -q 'ICollection<AspNetRole>' Scaffolded/AspNetUser.cs
  dotnet ef database update 0 --no-build
}
export -f use_cluster
"$root/run-cluster.sh" 2 --base-port "$port" --data "$work/cluster" -- bash -ec use_cluster
dotnet run --no-launch-profile -- --node "http://127.0.0.1:$(free_port)"
echo "The packages work."
