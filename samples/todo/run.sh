#!/usr/bin/env bash
# Starts the to-do list three times, on the ports 5000 to 5002. Ctrl-C stops it.
# TODO_PORT changes the first of these ports, and TODO_NODE_PORT the first port of the nodes (7070).
set -euo pipefail
cd "$(dirname "$0")"
dotnet build -c Release --nologo -v quiet
trap 'kill $(jobs -p) 2>/dev/null; wait' EXIT
trap exit INT TERM
for id in 0 1 2; do
  dotnet bin/Release/net11.0/todo.dll "$id" &
done
port=${TODO_PORT:-5000}
echo "Open http://localhost:$port, :$((port + 1)) and :$((port + 2))."
echo "Stop one of them with: kill <process id>. The ids are: $(jobs -p | tr '\n' ' ')"
wait
