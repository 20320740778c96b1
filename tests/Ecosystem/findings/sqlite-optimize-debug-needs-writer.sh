#!/usr/bin/env bash
# SQLite 3.53.4 (npm package node-sqlite3-wasm 0.8.60): with the debug flag, PRAGMA optimize only lists the tables that it would analyze.
# On a read-only connection, that works for one table, but fails as soon as a second one qualifies. Expected: a list in both cases.
# Observed: one row, and then "attempt to write a readonly database".
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-fund --no-audit --prefix . node-sqlite3-wasm@0.8.60
observed=$(node - <<'JS'
const { Database } = require('node-sqlite3-wasm');
const writer = new Database('shop.db');
const results = ['orders', 'items'].map((table) => {
  writer.exec(`CREATE TABLE ${table}(code UNIQUE); INSERT INTO ${table} VALUES (1)`);
  try {
    return new Database('shop.db', { readOnly: true }).all('PRAGMA optimize(0x10003)').length;
  } catch (error) {
    return error.message;
  }
});
console.log(`${writer.get('SELECT sqlite_version() AS v').v}: ${results.join(', ')}`);
JS
)
echo "$observed"
[ "$observed" = "3.53.4: 1, attempt to write a readonly database" ] || { echo "The behavior has changed." >&2; exit 1; }
