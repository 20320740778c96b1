#!/usr/bin/env bash
# SQLite 3.53.4 (npm package node-sqlite3-wasm 0.8.60): ALTER TABLE ... ADD CONSTRAINT checks existing rows with the built-in function, even
# if the application has replaced it. All other statements use the replacement. Here, round() rounds halves to even numbers.
# Expected: a constraint that is true for the only row can be added. Observed: the query returns 1, and ALTER TABLE "constraint failed".
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-fund --no-audit --prefix . node-sqlite3-wasm@0.8.60
observed=$(node - <<'JS'
const { Database } = require('node-sqlite3-wasm');
const db = new Database();
db.function('round', x => (Math.abs(x % 1) === 0.5 ? 2 * Math.round(x / 2) : Math.round(x)), { deterministic: true });
db.exec('CREATE TABLE prices(exact, rounded); INSERT INTO prices VALUES (2.5, 2)');
const { version, holds } = db.get('SELECT sqlite_version() AS version, rounded = round(exact) AS holds FROM prices');
try {
  db.exec('ALTER TABLE prices ADD CONSTRAINT is_rounded CHECK (rounded = round(exact))');
  console.log(`${version}: ${holds}, added`);
} catch (error) {
  console.log(`${version}: ${holds}, ${error.message}`);
}
JS
)
echo "$observed"
[ "$observed" = "3.53.4: 1, constraint failed" ] || { echo "The behavior has changed." >&2; exit 1; }
