#!/usr/bin/env bash
# Builds the documentation's site into artifacts/site, and fails on a broken link. Requires the .NET SDK 11, and Node.js 26 or newer.
# Usage: docs/site/build.sh [--serve]
set -euo pipefail
[[ $# == 0 || $* == --serve ]] || { sed -n '2,3s/^# //p' "$0" >&2; exit 2; }
cd "$(dirname "$0")/../.."
. tests/Support/need.sh
source=$PWD/artifacts/site-source site=$PWD/artifacts/site

rm -rf "$source" "$site"
mkdir -p "$source/assemblies"
cp -R docs/site/{docfx.json,template} "$source"

dotnet build DistDb.csproj --nologo -v quiet -clp:NoSummary
# docfx reads the compiled packages, because it would need much longer to compile them itself.
for package in Data Sqlite EntityFrameworkCore Hosting Aspire; do
  dotnet build "Clients/$package" -t:Build -getProperty:TargetPath -getItem:ReferencePath >"$source/assemblies/$package.json"
done

need_npm_packages tests/Ecosystem/openapi
REDOCLY_TELEMETRY=off REDOCLY_SUPPRESS_UPDATE_NOTICE=true tests/Ecosystem/openapi/node_modules/.bin/redocly build-docs \
  Node/Api/openapi.json --inlineBundle --template docs/site/http.hbs --output "$source/http/index.html"
node docs/site/prepare.mjs "$source"

# This folder has its own list of tools, so that formatting the code does not download docfx.
cd docs/site
dotnet tool restore --verbosity quiet
# This step would warn about each docstring that inherits another one and replaces the text of a parameter.
dotnet docfx metadata "$source/docfx.json" --logLevel error
dotnet docfx build "$source/docfx.json" --warningsAsErrors --logLevel warning
node search.mjs "$site"
node check-search.mjs "$site"
# It contains paths of this machine, and no page needs it.
rm "$site/manifest.json"
echo "The site is in $site."
(($# == 0)) || dotnet docfx serve "$site" --port 8000
