#!/usr/bin/env bash
# Microsoft.Data.Sqlite 10.0.16 with SQLite 3.53.4: GetSchemaTable marks a result column as a key if it is one in its table, also in a join
# and without CommandBehavior.KeyInfo. DataTable.Load then merges rows with equal values in that column, without an error.
# Expected: the three rows of the query. Observed: one row, with the values of the last.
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
using System.Data;
using Microsoft.Data.Sqlite;

using var connection = new SqliteConnection("Data Source=:memory:");
connection.Open();
using var command = new SqliteCommand(
    """
    CREATE TABLE orders (id INTEGER NOT NULL PRIMARY KEY);
    CREATE TABLE items (order_id INT, name TEXT);
    INSERT INTO orders VALUES (1);
    INSERT INTO items VALUES (1, 'tea'), (1, 'milk'), (1, 'sugar');
    SELECT id, name FROM orders JOIN items ON order_id = id ORDER BY items.rowid
    """,
    connection
);
var table = new DataTable();
table.Load(command.ExecuteReader());
Console.WriteLine(string.Join(", ", table.Rows.Cast<DataRow>().Select(row => $"{row["id"]} {row["name"]}")));
CS
observed=$(dotnet run check.cs)
echo "$observed"
[ "$observed" = "1 sugar" ] || { echo "The behavior has changed." >&2; exit 1; }
