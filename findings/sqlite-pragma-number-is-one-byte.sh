#!/usr/bin/env bash
# SQLite 3.53.4: a boolean PRAGMA takes the lowest byte of the integer at the start of its value, and a negative number as "off". So
# numbers that are true in every SQL expression, such as -1 and 256, switch foreign keys off, without an error.
# Expected: 1 for each value, as for "WHERE value". Observed: 0 for -1, 256 and 0.5.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{"sdk": {"version": "10.0.401", "rollForward": "latestPatch"}}' > global.json
cat > check.cs <<'CS'
#:property PublishAot=false
#:property NoWarn=NETSDK1206
#:package Microsoft.Data.Sqlite.Core@10.0.16
#:package SQLitePCLRaw.config.e_sqlite3@3.0.5
#:package SQLite@3.53.4
using Microsoft.Data.Sqlite;

using var connection = new SqliteConnection("Data Source=:memory:");
connection.Open();
Console.WriteLine(string.Join(", ", "255 256 257 -1 0.5 1.0".Split(' ').Select(value => $"{value}: {Set(value)}")));

object? Set(string value) =>
    new SqliteCommand($"PRAGMA foreign_keys = ON; PRAGMA foreign_keys = {value}; PRAGMA foreign_keys", connection).ExecuteScalar();
CS
observed=$(dotnet run check.cs)
echo "$observed"
[ "$observed" = "255: 1, 256: 0, 257: 1, -1: 0, 0.5: 0, 1.0: 1" ] || { echo "The behavior has changed." >&2; exit 1; }
