#!/usr/bin/env bash
# SQLite 3.53.4 (npm package node-sqlite3-wasm 0.8.60): EXPLAIN QUERY PLAN CREATE INDEX creates no index, but changes the plans of later
# statements on that connection. Compiling it replaces the row count that ANALYZE has stored for a small table with a larger estimate.
# Expected: the same order of the joined tables before and after, as on a new connection.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-fund --no-audit --prefix . node-sqlite3-wasm@0.8.60
observed=$(node - <<'JS'
const { Database } = require('node-sqlite3-wasm');
const db = new Database('shop.db');
db.exec(`CREATE TABLE sizes(n); INSERT INTO sizes VALUES ('S'), ('L');
  CREATE TABLE items(n); INSERT INTO items VALUES (1), (2), (3), (4), (5), (6); ANALYZE`);
const first = (connection) => connection.all('EXPLAIN QUERY PLAN SELECT * FROM sizes, items')[0].detail;
const before = first(db);
db.all('EXPLAIN QUERY PLAN CREATE INDEX a ON sizes(n)');
const version = db.get('SELECT sqlite_version() AS v').v;
console.log(`${version}: before ${before}, after ${first(db)}, new connection ${first(new Database('shop.db'))}`);
JS
)
echo "$observed"
expected="3.53.4: before SCAN sizes, after SCAN items, new connection SCAN sizes"
[ "$observed" = "$expected" ] || { echo "The behavior has changed." >&2; exit 1; }
