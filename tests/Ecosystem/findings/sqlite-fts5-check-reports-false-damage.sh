#!/usr/bin/env bash
# SQLite 3.53.4 (npm package node-sqlite3-wasm 0.8.60): PRAGMA integrity_check reports an intact FTS5 index as corrupt if another connection
# has merged its segments since this connection's last search. Expected: "ok" twice. Observed: "fts5: corruption found ...", and "ok" after
# the next search.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-fund --no-audit --prefix . node-sqlite3-wasm@0.8.60
observed=$(node - <<'JS'
const { Database } = require('node-sqlite3-wasm');
const [writer, reader] = [new Database('notes.db'), new Database('notes.db')];
const search = () => reader.all("SELECT * FROM notes('milk')");
const check = () => reader.all('PRAGMA integrity_check')[0].integrity_check.replace(/ reading blob.*/, '');
writer.exec("CREATE VIRTUAL TABLE notes USING fts5(text); INSERT INTO notes VALUES ('milk'); INSERT INTO notes VALUES ('tea')");
search();
writer.exec("INSERT INTO notes(notes) VALUES ('optimize')");
const first = check();
search();
console.log(`${reader.get('SELECT sqlite_version() AS v').v}: ${first}, ${check()}`);
JS
)
echo "$observed"
[ "$observed" = "3.53.4: fts5: corruption found, ok" ] || { echo "The behavior has changed." >&2; exit 1; }
