#!/usr/bin/env bash
# SQLite 3.53.4: a table has a row whose deferred foreign key has no parent. A transaction adds a second such row, and then the parent of
# both. PRAGMA foreign_key_check and SQLITE_DBSTATUS_DEFERRED_FKS then report no violation, but COMMIT fails.
# Expected: the commit succeeds, as with the SQLite 3.46.1 of SQLitePCLRaw 2.1.10. Observed: "FOREIGN KEY constraint failed".
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
cat > body <<'CS'
#:property PublishAot=false
#:property NoWarn=NETSDK1206
#:property NuGetAudit=false
using static SQLitePCL.raw;

SQLitePCL.Batteries_V2.Init();
sqlite3_open(":memory:", out var db);
var setup = sqlite3_exec(db, """
    CREATE TABLE authors (id INTEGER PRIMARY KEY);
    CREATE TABLE books (author REFERENCES authors DEFERRABLE INITIALLY DEFERRED);
    PRAGMA foreign_keys = OFF;
    INSERT INTO books VALUES (7);
    PRAGMA foreign_keys = ON;
    BEGIN;
    INSERT INTO books VALUES (7);
    INSERT INTO authors VALUES (7);
    """);
var rows = 0;
sqlite3_exec(db, "PRAGMA foreign_key_check", (object _, string[] _, string[] _) => { rows++; return 0; }, null, out _);
sqlite3_db_status(db, SQLITE_DBSTATUS_DEFERRED_FKS, out var status, out _, 0);
sqlite3_exec(db, "COMMIT", out var error);
Console.WriteLine($"{sqlite3_libversion().utf8_to_string()}: setup {setup}, check {rows}, status {status}, {error ?? "committed"}");
CS
printf '#:package %s\n' SQLitePCLRaw.bundle_e_sqlite3@2.1.10 | cat - body > old.cs
printf '#:package %s\n' SQLitePCLRaw.config.e_sqlite3@3.0.5 SQLite@3.53.4 | cat - body > new.cs
observed=$(dotnet run old.cs && dotnet run new.cs)
echo "$observed"
[ "$observed" = "3.46.1: setup 0, check 0, status 0, committed
3.53.4: setup 0, check 0, status 0, FOREIGN KEY constraint failed" ] || { echo "The behavior has changed." >&2; exit 1; }
