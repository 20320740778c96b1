#!/usr/bin/env bash
# libsql 0.5.29 (npm) declares a vector index as an ordinary one, but stores no entries in it. SQLite 3.53.4 (node-sqlite3-wasm 0.8.60)
# opens that file without an error, and answers count(*) from the empty index.
# Expected: the same number of rows from count(*) and from a query of all rows, or an error.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-fund --no-audit --prefix . libsql@0.5.29 node-sqlite3-wasm@0.8.60
observed=$(node - <<'JS'
const written = new (require('libsql'))('films.db');
written.exec(`CREATE TABLE films(title TEXT, embedding F32_BLOB(2));
  CREATE INDEX near ON films(libsql_vector_idx(embedding));
  INSERT INTO films VALUES ('a', vector('[1,2]')), ('b', vector('[2,1]'))`);
written.close();
const db = new (require('node-sqlite3-wasm').Database)('films.db');
console.log(`rows ${db.all('SELECT * FROM films').length}, count ${db.get('SELECT count(*) AS n FROM films').n}`);
JS
)
echo "$observed"
expected="rows 2, count 0"
[ "$observed" = "$expected" ] || { echo "The behavior has changed." >&2; exit 1; }
