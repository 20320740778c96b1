#!/usr/bin/env bash
# SQLite 3.53.4 (npm package node-sqlite3-wasm 0.8.60): NOT INDEXED has no effect on a table WITHOUT ROWID. So it cannot be used to read the
# rows behind an outdated index. Expected: "SCAN" for both tables. Observed: the second query searches the index.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-fund --no-audit --prefix . node-sqlite3-wasm@0.8.60
observed=$(node - <<'JS'
const { Database } = require('node-sqlite3-wasm');
const db = new Database();
const plans = ['', 'WITHOUT ROWID'].map(option => {
  db.exec(`DROP TABLE IF EXISTS items; CREATE TABLE items(code PRIMARY KEY, price) ${option}; CREATE INDEX by_price ON items(price)`);
  return db.all('EXPLAIN QUERY PLAN SELECT code FROM items NOT INDEXED WHERE price = 5')[0].detail;
});
console.log(`${db.get('SELECT sqlite_version() AS v').v}: ${plans.join(', ')}`);
JS
)
echo "$observed"
expected="3.53.4: SCAN items, SEARCH items USING COVERING INDEX by_price (price=?)"
[ "$observed" = "$expected" ] || { echo "The behavior has changed." >&2; exit 1; }
