// See vectors.sh.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';

const { createClient } = createRequire(new URL('../tests/Ecosystem/libsql/', import.meta.url))('@libsql/client');
const [path, rowCount] = process.argv.slice(2);
const [file, node] = [`file:${path}`, process.env.DISTDB_URL].map(url => createClient({ url }));
const draw = () => Float32Array.from({ length: 768 }, () => Math.random() - 0.5).buffer;

await Promise.all([file, node].map(db => db.execute('CREATE TABLE t (id INTEGER PRIMARY KEY, v F32_BLOB(768))')));
await node.execute('CREATE INDEX i ON t (libsql_vector_idx(v))');
for (let count = 0; count < Number(rowCount); count += 100) {
  const inserts = Array.from({ length: 100 }, () => ({ sql: 'INSERT INTO t (v) VALUES (?)', args: [draw()] }));
  await Promise.all([file, node].map(db => db.batch(inserts, 'write')));
}

const sort = 'SELECT id FROM t ORDER BY vector_distance_cos(v, ?) LIMIT 10';
const cases = [
  { name: 'libSQL, ORDER BY', db: file, sql: sort, times: [] },
  { name: 'DistDb, ORDER BY', db: node, sql: sort, times: [] },
  { name: 'DistDb, vector_top_k', db: node, sql: "SELECT id FROM vector_top_k('i', ?, 10)", times: [] },
];
const [warmUpCount, roundCount] = [50, 51];
for (let round = 0; round < warmUpCount + roundCount; round++) {
  const [question, nearest] = [draw(), new Set()];
  for (const { db, sql, times } of cases) {
    const start = performance.now();
    const { rows } = await db.execute(sql, [question]);
    times.push(performance.now() - start);
    rows.forEach(row => nearest.add(row.id));
  }

  // libSQL's lower precision can exchange the tenth row with the eleventh.
  assert.ok([10, 11].includes(nearest.size), 'all have found the same rows');
}

const medianOf = ({ times }) => times.slice(warmUpCount).sort((a, b) => a - b)[roundCount >> 1];
for (const one of cases) {
  console.log(`${one.name}: ${medianOf(one).toFixed(1)} ms, ${(medianOf(one) / medianOf(cases[0])).toFixed(2)} of libSQL's time`);
}
