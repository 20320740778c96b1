#!/usr/bin/env bash
# NativeAOT of .NET 11 (SDK 11.0.100, Microsoft.DotNet.ILCompiler 11.0.0, linux-x64): OptimizationPreference=Speed turns on IlcPgoOptimize,
# which passes the profiles of the compiler's package to the compiler. That package contains none, so the option has no effect, and there is
# no warning. The runtime's package of the same version does contain a profile. Expected: a --mibc argument. Observed: none.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{"sdk": {"version": "11.0.100", "rollForward": "disable"}}' > global.json
echo 'System.Console.WriteLine(1);' > Program.cs
cat > check.csproj <<'XML'
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net11.0</TargetFramework>
    <RuntimeIdentifier>linux-x64</RuntimeIdentifier>
    <PublishAot>true</PublishAot>
    <OptimizationPreference>Speed</OptimizationPreference>
  </PropertyGroup>
</Project>
XML
export NUGET_PACKAGES=$folder/.packages
dotnet publish -c Release --nologo -v quiet
observed="IlcPgoOptimize: $(dotnet msbuild -getProperty:IlcPgoOptimize)"
observed+=", profiles passed: $(grep -c -- --mibc obj/Release/*/*/native/*.ilc.rsp || true)"
observed+=", in the packages: $(find .packages -name '*.mibc' -printf '%P\n')"
echo "$observed"
profile=microsoft.netcore.app.runtime.linux-x64/11.0.0/tools/StandardOptimizationData.mibc
[ "$observed" = "IlcPgoOptimize: true, profiles passed: 0, in the packages: $profile" ] || { echo "The behavior has changed." >&2; exit 1; }
