#!/usr/bin/env bash
# libsql 0.5.29 (npm): after an UPDATE of a vector, vector_top_k sometimes ranks that row by its old value, even if k covers all 10 rows.
# The same statements give the right order in other runs, so this repeats them 300 times.
# Expected: a row that equals the query comes first, as it does with ORDER BY vector_distance_cos(...).
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-fund --no-audit --prefix . libsql@0.5.29
observed=$(node - <<'JS'
const Database = require('libsql');
const vectorOf = n => `vector('[${Array.from({ length: 24 }, (_, i) => Math.sin((n + 1) * (i + 1) * (i + 0.37)))}]')`;
const [before, after] = [new Set(), new Set()];
for (let run = 0; run < 300; run++) {
  const db = new Database(':memory:');
  const rank = () => db.prepare(`SELECT id FROM vector_top_k('near', ${vectorOf(100)}, 10)`).all().findIndex(row => row.id === 3) + 1;
  db.exec('CREATE TABLE t(id INTEGER PRIMARY KEY, v F32_BLOB(24)); CREATE INDEX near ON t(libsql_vector_idx(v))');
  for (let id = 0; id < 10; id++) db.exec(`INSERT INTO t VALUES (${id}, ${vectorOf(id)})`);
  before.add(rank());
  db.exec(`UPDATE t SET v = ${vectorOf(100)} WHERE id = 3`);
  after.add(rank());
}
console.log(`rank before ${[...before]}, after ${[...after].sort().join(' or ')}`);
JS
)
echo "$observed"
expected="rank before 10, after 1 or 10"
[ "$observed" = "$expected" ] || { echo "The behavior has changed." >&2; exit 1; }
