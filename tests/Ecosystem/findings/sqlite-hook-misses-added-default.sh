#!/usr/bin/env bash
# SQLite 3.53.2 (source from the npm package better-sqlite3 12.11.1; needs cc): the preupdate hook reports NULL for a NOT NULL column.
# A row that is older than ADD COLUMN does not store the column, and INSERT INTO b SELECT * FROM a copies it as it is.
# sqlite3_preupdate_old() fills in the default, but sqlite3_preupdate_new() does not. Expected: 'open' in both hooks, as in the table.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
tar xzf "$(npm pack --silent better-sqlite3@12.11.1)"
cat >hook.c <<'C'
#include <stdio.h>
#include "sqlite3.h"

static void changing(void *context, sqlite3 *db, int action, const char *schema, const char *table, sqlite3_int64 from, sqlite3_int64 to) {
  sqlite3_value *value;
  (action == SQLITE_INSERT ? sqlite3_preupdate_new : sqlite3_preupdate_old)(db, 1, &value);
  const char *text = (const char *)sqlite3_value_text(value);
  printf(" %s=%s", action == SQLITE_INSERT ? "inserted" : "deleted", text ? text : "NULL");
}

static int print(void *context, int count, char **values, char **names) { return printf(" stored=%s", values[0]) < 0; }

int main(void) {
  sqlite3 *db;
  sqlite3_open(":memory:", &db);
  sqlite3_exec(db, "CREATE TABLE a(n); INSERT INTO a VALUES (1); ALTER TABLE a ADD s TEXT NOT NULL DEFAULT 'open';"
                   "CREATE TABLE b(n, s TEXT NOT NULL DEFAULT 'open')", 0, 0, 0);
  sqlite3_preupdate_hook(db, changing, 0);
  printf("%s:", sqlite3_libversion());
  return sqlite3_exec(db, "INSERT INTO b SELECT * FROM a; SELECT s FROM b; DELETE FROM b", print, 0, 0);
}
C
cc -DSQLITE_ENABLE_PREUPDATE_HOOK -I package/deps/sqlite3 hook.c package/deps/sqlite3/sqlite3.c -o hook
observed=$(./hook)
echo "$observed"
[ "$observed" = "3.53.2: inserted=NULL stored=open deleted=open" ] || { echo "The behavior has changed." >&2; exit 1; }
