#!/usr/bin/env bash
# SQLite 3.53.4 (npm package node-sqlite3-wasm 0.8.60): what FTS5 stores depends on the history of the connection, not only on the file and
# the statement.
# 1. The option 'secure-delete' stays on after its transaction is rolled back. The next DELETE then raises the table's format to version 5,
#    which SQLite before 3.42 cannot read. Expected: version 4.
# 2. 'rebuild' on a new connection sets the counter of configuration changes back to 0. Another connection then misses the next change, and
#    keeps its old ranking function. Expected: the ranks of both connections are equal.
# 3. With contentless_delete=1, a connection still counts rows without any token as pending after their commit. It adds them to the row
#    count of its next segment, which decides when deleted rows are merged away. Expected: 1 row, as on a connection that was opened again.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-fund --no-audit --prefix . node-sqlite3-wasm@0.8.60
observed=$(node - <<'JS'
const { Database } = require('node-sqlite3-wasm');
const create = "CREATE VIRTUAL TABLE notes USING fts5(text); INSERT INTO notes VALUES ('milk'), ('tea'), ('rice')";
const set = (db, name, value) => db.run('INSERT INTO notes(notes, rank) VALUES (?, ?)', [name, value]);

const first = new Database('first.db');
first.exec(create + '; BEGIN');
set(first, 'secure-delete', 1);
first.exec('ROLLBACK; DELETE FROM notes WHERE rowid = 1');
const version = first.get("SELECT v FROM notes_config WHERE k = 'version'").v;

const reader = new Database('second.db');
const rank = (db) => db.get("SELECT rank FROM notes('milk')").rank;
reader.exec(create);
set(reader, 'rank', 'bm25(2.0)');
const writer = new Database('second.db');
writer.exec("INSERT INTO notes(notes) VALUES ('rebuild')");
set(writer, 'rank', 'bm25(9.0)');
const ranks = rank(reader) === rank(writer) ? 'equal' : 'differ';

function countRows(file, reopens) {
  const db = new Database(file);
  db.exec("CREATE VIRTUAL TABLE notes USING fts5(text, content='', contentless_delete=1); INSERT INTO notes VALUES (''), (NULL), ('?')");
  const next = reopens ? new Database(file) : db;
  next.exec("INSERT INTO notes VALUES ('milk')");
  // The structure record ends with the row count of its only segment.
  return next.get('SELECT block FROM notes_data WHERE id = 10').block.at(-1);
}
const counts = `${countRows('third.db', false)} rows or ${countRows('fourth.db', true)}`;
console.log(`${first.get('SELECT sqlite_version() AS v').v}: version ${version}, ranks ${ranks}, ${counts}`);
JS
)
echo "$observed"
[ "$observed" = "3.53.4: version 5, ranks differ, 4 rows or 1" ] || { echo "The behavior has changed." >&2; exit 1; }
