#!/usr/bin/env bash
# Builds NuGet packages of DistDb, and adds them to a project. They are stored in "distdb-packages" beside its solution, or else beside it.
# Usage: packaging/add-package.sh PROJECT PACKAGE...     for example: packaging/add-package.sh ../MyProject DistDb.Data
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd -P)

fail() {
  echo "packaging/add-package.sh: $1" >&2
  exit 1
}

# Prints the directories of a package and of those that it depends on.
folders_of() { # package
  case $1 in
    DistDb.Data) echo Clients/Data ;;
    DistDb.Sqlite | DistDb.EntityFrameworkCore) echo Clients/Data "Clients/${1#DistDb.}" ;;
    DistDb.Hosting | DistDb.S3) echo Clients/Data Node/Host "Clients/${1#DistDb.}" ;;
    DistDb.Aspire.Hosting) echo Clients/Data Clients/Aspire ;;
    *) fail "unknown package $1; docs/install.md lists all." ;;
  esac
}

# NuGet reads its configuration from the solution's directory, and projects that refer to this one need the packages too.
solution_folder() { # project-folder
  local folder=$1
  while [[ -n $folder && $folder != "$HOME" ]]; do
    if compgen -G "$folder/*.sln*" >/dev/null; then
      echo "$folder"
      return
    fi
    folder=${folder%/*}
  done
  echo "$1"
}

(($# >= 2)) || { sed -n '2,3s/^# //p' "$0" >&2; exit 2; }
project=$1
shift
[[ -f $project ]] || compgen -G "$project/*proj" >/dev/null || fail "$project is neither a project nor its directory."
folders=$(for package in "$@"; do folders_of "$package"; done | tr ' ' '\n' | sort -u)
target=$project
[[ -d $target ]] || target=$(dirname "$project")
target=$(solution_folder "$(cd "$target" && pwd)")
version=$(dotnet msbuild "$root/DistDb.csproj" -getProperty:Version)

for folder in $folders; do
  echo "Building $folder ..."
  dotnet pack "$root/$folder" -p:StrictBuild=false --artifacts-path "$root/artifacts/install" -o "$target/distdb-packages" --nologo -v quiet
done

config=$(find "$target" -maxdepth 1 -iname nuget.config | head -n 1)
if [[ -z $config ]]; then
  config=$target/nuget.config
  printf '<configuration>\n</configuration>\n' >"$config"
fi
grep -q distdb-packages "$config" || dotnet nuget add source ./distdb-packages --name distdb --configfile "$config" >/dev/null

# One restore at the end, because during an upgrade, the old version of one package conflicts with the new version of another.
for package in "$@"; do
  log=$(dotnet add "$project" package "$package" --version "$version" --no-restore) || fail "$log"
done
dotnet restore "$project" -v quiet
echo "Added $* $version. Commit $config and the directory distdb-packages next to it."
