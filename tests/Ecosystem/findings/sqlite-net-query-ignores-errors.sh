#!/usr/bin/env bash
# sqlite-net-pcl 1.11.285 with SQLite 3.53.4: Query<T> and QueryScalars<T> take any result of sqlite3_step other than a row for the end of
# the rows. A query that fails after it was prepared, here at a text that is no JSON, returns the rows before the error, and throws nothing.
# Expected: a SQLiteException, as from ExecuteScalar. Observed: one of three rows.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{"sdk": {"version": "10.0.401", "rollForward": "latestPatch"}}' > global.json
cat > check.cs <<'CS'
#:property PublishAot=false
#:property NoWarn=NETSDK1206;NU1603
#:package sqlite-net-pcl@1.11.285
#:package SourceGear.sqlite3@3.53.4
using SQLite;

using var connection = new SQLiteConnection(":memory:");
connection.Execute("CREATE TABLE notes (body TEXT)");
connection.Execute("""INSERT INTO notes VALUES ('{"n":1}'), ('plain text'), ('{"n":3}')""");
const string Sql = "SELECT body ->> 'n' AS N FROM notes";
Console.Write($"Query: {connection.Query<Row>(Sql).Count} rows, QueryScalars: {connection.QueryScalars<int>(Sql).Count} rows, ");
try
{
    Console.WriteLine(connection.ExecuteScalar<int>($"SELECT sum(N) FROM ({Sql})"));
}
catch (SQLiteException e)
{
    Console.WriteLine($"ExecuteScalar: {e.Message}");
}

class Row
{
    public int N { get; set; }
}
CS
observed=$(dotnet run check.cs)
echo "$observed"
[ "$observed" = "Query: 1 rows, QueryScalars: 1 rows, ExecuteScalar: malformed JSON" ] || { echo "The behavior has changed." >&2; exit 1; }
