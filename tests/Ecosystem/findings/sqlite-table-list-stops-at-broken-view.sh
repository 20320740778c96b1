#!/usr/bin/env bash
# SQLite 3.53.4 (npm package node-sqlite3-wasm 0.8.60): if one view refers to a missing table, PRAGMA table_list reports 0 columns for valid
# views that it lists after that one, until the connection has used them. Expected: 2 columns before and after the query.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-fund --no-audit --prefix . node-sqlite3-wasm@0.8.60
observed=$(node - <<'JS'
const { Database } = require('node-sqlite3-wasm');
const db = new Database();
db.exec('CREATE VIEW valid AS SELECT 1 AS a, 2 AS b; CREATE TABLE old(a); CREATE VIEW broken AS SELECT * FROM old; DROP TABLE old');
const count = () => db.get('PRAGMA table_list(valid)').ncol;
const before = count();
db.all('SELECT * FROM valid');
console.log(`${db.get('SELECT sqlite_version() AS v').v}: ${before} columns before, ${count()} after`);
JS
)
echo "$observed"
[ "$observed" = "3.53.4: 0 columns before, 2 after" ] || { echo "The behavior has changed." >&2; exit 1; }
