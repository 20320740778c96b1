#!/usr/bin/env bash
# sqlite-vec 0.1.9 (needs the sqlite3 program, 3.37 or newer): a vec0 table keeps its data in several tables, and declares them to SQLite
# as shadow tables, except for the one with the vectors. Tools that skip shadow tables (dumps, schema browsers) take it for a user's table.
# Expected: pragma_table_list reports "shadow" for all four. Observed: v_vector_chunks00 is an ordinary "table".
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-fund --no-audit --prefix . sqlite-vec@0.1.9
observed=$(sqlite3 :memory: <<SQL
.load $(node -p "require('sqlite-vec').getLoadablePath()")
CREATE VIRTUAL TABLE v USING vec0(e FLOAT[2]);
SELECT vec_version() || ': ' || group_concat(name || ' ' || type, ', ')
FROM (SELECT * FROM pragma_table_list WHERE name GLOB 'v_*' ORDER BY name);
SQL
)
echo "$observed"
[ "$observed" = "v0.1.9: v_chunks shadow, v_info shadow, v_rowids shadow, v_vector_chunks00 table" ] ||
  { echo "The behavior has changed." >&2; exit 1; }
