#!/usr/bin/env bash
# libsql 0.5.29 (npm): VACUUM of a database with a vector index stores that index's row of libsql_vector_meta_shadow twice, although its
# name is the primary key. A dump of that file therefore cannot be loaded.
# Expected: one row before and after.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-fund --no-audit --prefix . libsql@0.5.29
observed=$(node - <<'JS'
const db = new (require('libsql'))('films.db');
const names = () => db.prepare('SELECT name FROM libsql_vector_meta_shadow').raw().all().join(' ');
db.exec(`CREATE TABLE films(embedding F32_BLOB(2)); CREATE INDEX near ON films(libsql_vector_idx(embedding));
  INSERT INTO films VALUES (vector('[1,2]'))`);
const before = names();
db.exec('VACUUM');
console.log(`before: ${before}; after: ${names()}`);
JS
)
echo "$observed"
expected="before: near; after: near near"
[ "$observed" = "$expected" ] || { echo "The behavior has changed." >&2; exit 1; }
