#!/usr/bin/env bash
# Installs distdb and the packages as docs/install.md says, and follows each tutorial from its first command, including the builds that
# TutorialTests leaves out. Everything goes into a temporary folder.
set -euo pipefail
cd "$(dirname "$0")/../../.."
. tests/Support/free-port.sh
. tests/Support/need.sh
need curl=curl

work=$(mktemp -d)
trap 'jobs -p | xargs -r kill; wait; rm -rf "$work"' EXIT
# The scripts must also work behind a symbolic link, such as /tmp on macOS.
ln -s "$PWD" "$work/clone"
cd "$work/clone"
# A separate cache, because the user's may contain an older build with the same version.
echo "<configuration><config><add key=\"globalPackagesFolder\" value=\"$work/cache\" /></config></configuration>" >"$work/nuget.config"

# Prints the shell commands of a document. Folders beside the clone become temporary ones.
commands_of() { # document
  awk '/^```/ { inside = $0 == "```sh"; next } inside' "$1" | sed "s# \.\./# $work/#g"
}

# The second run replaces the first.
for _ in 1 2; do
  bash -c "$(commands_of docs/install.md | grep install.sh) $work/tools"
done
PATH=$work/tools:$PATH
distdb --version

dotnet new console -o "$work/MyProject"
echo 'using var connection = new DistDb.Data.DistDbConnection();' >"$work/MyProject/Program.cs"
bash -c "$(commands_of docs/install.md | grep add-package.sh)"
# The project must also build on another machine.
mv "$work/MyProject" "$work/Moved"
rm -r "$work/cache"
dotnet run --project "$work/Moved"

for tutorial in docs/tutorials/*.md; do
  echo "Following $tutorial ..."
  export_todo_ports
  # TodoSampleTests runs the part with the load balancer.
  script=$(commands_of <(sed '/^## Add a load balancer/,$d' "$tutorial"))
  for i in 0 1 2; do
    script=$(sed -E "s/\b808$i\b/$((TODO_NODE_PORT + i))/g; s/\b500$i\b/$((TODO_PORT + i))/g" <<<"$script")
  done
  # "timeout" gives the shell its own process group, so the trap stops only what the tutorial has started. A signal for this
  # script does not reach that group, so the script passes it on when it ends.
  DISTDB_BASE_PORT=$TODO_NODE_PORT timeout 1200 bash -eo pipefail -c "trap 'kill 0' ERR; $script" </dev/null &
  wait $!
done
echo "The installation and the tutorials work."
