#!/usr/bin/env bash
# NeoSmart.Caching.Sqlite 9.0.3 replaces a cache file that lacks its tables, such as an empty one: it deletes the file, and connects again.
# But the pool of Microsoft.Data.Sqlite still has the connection to the deleted file, so the cache cannot be created in that process.
# Expected: a new, empty cache, as the package logs. Observed: SQLITE_IOERR.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{"sdk": {"version": "10.0.401", "rollForward": "latestPatch"}}' > global.json
cat > check.cs <<'CS'
#:property PublishAot=false
#:property NoWarn=NETSDK1206
#:package NeoSmart.Caching.Sqlite@9.0.3
#:package SQLitePCLRaw.bundle_e_sqlite3@3.0.5
using Microsoft.Data.Sqlite;
using NeoSmart.Caching.Sqlite;

File.WriteAllText("cache.db", "");
try
{
    using var cache = new SqliteCache(new SqliteCacheOptions { CachePath = "cache.db" });
    Console.WriteLine("created");
}
catch (SqliteException e)
{
    Console.WriteLine(e.Message);
}
CS
observed=$(dotnet run check.cs)
echo "$observed"
[ "$observed" = "SQLite Error 10: 'disk I/O error'." ] || { echo "The behavior has changed." >&2; exit 1; }
