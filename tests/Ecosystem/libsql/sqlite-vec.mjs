// Tests vector search with the extension sqlite-vec, which run-cluster.sh loads on all nodes: see run.sh.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { createClient } from '@libsql/client';

const master = new URL(process.env.DISTDB_URL);
const nodes = [0, 1, 2].map(n => `http://${master.hostname}:${Number(master.port) + n}`);
const clients = nodes.map(url => createClient({ url }));
const near = [0.1, 0.2, 0.3, 0.4];

const post = async (path, body) => (await fetch(nodes[0] + path, { method: 'POST', body: JSON.stringify(body) })).json();

async function nearest(db) {
  const { rows } = await db.execute({
    sql: 'SELECT title FROM docs_index JOIN docs USING (id) WHERE embedding MATCH ? AND k = 2 ORDER BY distance',
    args: [JSON.stringify(near)]
  });
  return rows.map(row => row.title);
}

await clients[0].executeMultiple(`
  CREATE TABLE docs(id INTEGER PRIMARY KEY, title TEXT);
  CREATE VIRTUAL TABLE docs_index USING vec0(id INTEGER PRIMARY KEY, embedding FLOAT[4]);`);
const documents = [
  ['equal', near],
  ['close', [0.1, 0.2, 0.3, 0.5]],
  ['far', [9, 9, 9, 9]],
  ['deleted', near]
];
for (const [i, [title, embedding]] of documents.entries()) {
  await clients[i % 3].batch(
    [
      { sql: 'INSERT INTO docs VALUES (?, ?)', args: [i, title] },
      // The client sends numbers as REAL, which the extension rejects as a key.
      { sql: 'INSERT INTO docs_index VALUES (?, ?)', args: [BigInt(i), JSON.stringify(embedding)] }
    ],
    'write'
  );
}

await clients[1].execute('DELETE FROM docs_index WHERE id = 3');
const { index } = await post('/query', { command: 'query', query: 'SELECT 1', consistency: 'strong' });
for (const [i, db] of clients.entries()) {
  await fetch(`${nodes[i]}/query`, { method: 'POST', body: JSON.stringify({ command: 'query', query: 'SELECT 1', min_index: index }) });
  assert.deepEqual(await nearest(db), ['equal', 'close']);
}

await assert.rejects(clients[0].execute('CREATE TABLE notes(doc REFERENCES docs_index(id))'), /cannot refer to a virtual table/);
await assert.rejects(clients[0].execute('CREATE TABLE notes(doc REFERENCES Docs_Index_rowids(rowid))'), /or to its shadow tables/);

const verified = await post('/cluster/verify', {});
assert.equal(verified.outcome, 'equal', JSON.stringify(verified));

const backup = await (await fetch(`${nodes[2]}/backup/main`)).arrayBuffer();
const restored = await fetch(`${nodes[0]}/restore/vectors`, { method: 'POST', body: backup });
assert.equal(restored.status, 200, await restored.text());
assert.deepEqual(await nearest(createClient({ url: `${nodes[0]}/db/vectors/` })), ['equal', 'close']);

// Tools show only the virtual tables, and dump every kind of column.
const { index: created } = await post('/query', { command: 'create_db', database: 'kinds' });
const kinds = createClient({ url: `${nodes[0]}/db/kinds/` });
await kinds.executeMultiple(`
  CREATE VIRTUAL TABLE a USING vec0(f FLOAT[2], i INT8[4], b BIT[8], owner INTEGER PARTITION KEY, tag TEXT, score FLOAT, +note TEXT);
  CREATE VIRTUAL TABLE b USING vec0(name TEXT PRIMARY KEY, f FLOAT[1] distance_metric=cosine);
  CREATE TABLE a_labels(text);
  INSERT INTO a(rowid, f, i, b, owner, tag, score, note)
    VALUES (7, '[1, 2]', vec_int8('[1, 2, 3, 4]'), vec_bit(x'a5'), 1, 'longer than a short text', 1.0, NULL);
  INSERT INTO a(rowid, f, i, b, owner, tag, score, note)
    VALUES (9, '[3, 4]', vec_int8('[5, 6, 7, 8]'), vec_bit(x'5a'), 2, '', 0.5, 'note');
  INSERT INTO b VALUES ('one', '[1]'), ('two', '[2]'), ('three', '[3]');
  DELETE FROM b WHERE name = 'two';
  INSERT INTO a_labels VALUES ('last');`);
const shell = (database, input) => execFileSync('distdb', ['shell', '--csv', '--database', database], { input, encoding: 'utf8' });
const content = database => shell(database, 'SELECT * FROM a ORDER BY rowid; SELECT * FROM b ORDER BY name; SELECT * FROM a_labels;');
assert.doesNotMatch(shell('kinds', '.tables\n.schema\n') + (await (await fetch(`${nodes[0]}/databases`)).text()), /_chunks/);
const dump = shell('kinds', '.dump');
await post('/query', { command: 'create_db', database: 'typed' });
shell('typed', dump);
assert.equal(content('typed'), content('kinds'));
writeFileSync(`${process.argv[2]}/kinds.sql`, dump);
execFileSync('distdb', ['import', 'imported', `${process.argv[2]}/kinds.sql`, '--extensions', process.env.DISTDB_EXTENSIONS]);
assert.equal(content('imported'), content('kinds'));

let events = '';
for await (const text of (await fetch(`${nodes[0]}/changes?database=kinds&from=${created}`)).body.pipeThrough(new TextDecoderStream())) {
  events += text;
  if (events.includes('"text":"last"')) break;
}

assert.deepEqual(events.match(/"table":"\w+"/g), ['"table":"a_labels"']);
console.log('sqlite-vec: passed');
