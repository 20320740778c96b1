#!/usr/bin/env bash
# Builds the NuGet packages and uses them in a new application with ASP.NET Core Identity: the commands of `dotnet ef` with a cluster of
# three nodes, and with a node inside the application.
set -euo pipefail
. "$(dirname "$0")/../../Support/free-port.sh"
. "$(dirname "$0")/../../Support/need.sh"
root=$(cd "$(dirname "$0")/../../.." && pwd -P)
need unzip=unzip

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
"$root/packaging/build.sh" --output "$work/packages" nuget

# The packages use each other's internals, so they must accept no other version of each other.
own=$(dotnet msbuild "$root/DistDb.csproj" -getProperty:Version)
dependencies=$(for package in "$work"/packages/*.nupkg; do unzip -p "$package" '*.nuspec'; done | grep '<dependency id="DistDb')
if grep -vF "version=\"[$own]\"" <<<"$dependencies"; then echo "These dependencies must have the exact version $own." >&2; exit 1; fi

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
add DistDb.EntityFrameworkCore
add DistDb.Hosting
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

# The commands of dotnet ef use the node of the running application.
node=http://127.0.0.1:$(free_port)
dotnet run --no-launch-profile -- --node "$node" --then "dotnet ef migrations list --context Accounts --no-build -- --node $node >list.txt"
grep -q '_Initial$' list.txt
if grep -iE 'error|unable|pending' list.txt; then exit 1; fi

# Only an application with DistDb.S3 contains the AWS SDK. Nothing listens at the address of its store.
rm -r data
export AWS_ENDPOINT_URL_S3=http://127.0.0.1:1 AWS_REGION=test AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=test
if find bin -name 'AWSSDK*' | grep .; then exit 1; fi
if dotnet run --no-build --no-launch-profile -- --node "$node" --backups s3://bucket >s3.log 2>&1; then exit 1; fi
grep -q 'Add the package DistDb.S3' s3.log
add DistDb.S3
dotnet run --no-launch-profile -- --node "$node" --backups s3://bucket
echo "The packages work."
