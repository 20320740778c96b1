// Uses the vector stores of Mastra and LangChain, and returns their results. Each calls "duringFault" once, with a function that stores
// and finds one item.
import assert from 'node:assert/strict';
import { LibSQLVectorStore } from '@langchain/community/vectorstores/libsql';
import { createClient } from '@libsql/client';
import { LibSQLVector } from '@mastra/libsql';

const dimension = 24;

/** So few rows that libSQL's graph finds the exact neighbours. */
const numbers = Array.from({ length: 40 }, (_, n) => n);
export const vectorOf = n => Array.from({ length: dimension }, (_, i) => Math.sin((n + 1) * (i + 1) * (i + 0.37)));

export async function mastra(url, duringFault) {
  const open = () => {
    const store = new LibSQLVector({ id: 'test', url });

    // Mastra only logs a failed vector_top_k, and then scans the table itself.
    store.__setLogger({ debug() {}, error() {}, warn: message => assert.doesNotMatch(message, /falling back/) });
    return store;
  };
  let store = open();
  const indexName = 'memory';
  const upsert = some =>
    store.upsert({ indexName, vectors: some.map(vectorOf), ids: some.map(String), metadata: some.map(n => ({ group: n % 3 })) });
  const query = options => store.query({ indexName, queryVector: vectorOf(100), topK: 5, ...options });
  await store.createIndex({ indexName, dimension });
  await upsert(numbers.slice(0, 20));
  await duringFault(numbers.slice(20), async n => {
    await upsert([n]);
    assert.equal((await query({ queryVector: vectorOf(n) }))[0].id, `${n}`);
  });

  // A new instance looks for the index in sqlite_master.
  store = open();
  const results = [await query({ includeVector: true }), await query({ filter: { group: 1 } }), await query({ filter: { group: 9 } })];
  assert.ok(store.hasVectorIndex(indexName));
  await store.updateVector({ indexName, id: '3', update: { vector: vectorOf(100) } });
  await store.deleteVector({ indexName, id: results[0][1].id });
  await assert.rejects(store.upsert({ indexName, vectors: [[1, 2]] }), /expects 24 dimensions but got 2/);

  // All rows, which Mastra sorts again, because libSQL may miss the updated one (findings/libsql-ranks-updated-vector-by-old-value.sh).
  return [...results, await query({ topK: 40 }), await store.describeIndex({ indexName }), await store.listIndexes()];
}

export async function langChain(url, duringFault) {
  const db = createClient({ url });
  await db.execute(`CREATE TABLE docs (id INTEGER PRIMARY KEY AUTOINCREMENT, content TEXT, metadata TEXT, e F32_BLOB(${dimension}))`);
  await db.execute('CREATE INDEX IF NOT EXISTS idx_docs_e ON docs (libsql_vector_idx(e))');
  const embedQuery = text => vectorOf(Number(text));
  const store = new LibSQLVectorStore({ embedQuery, embedDocuments: texts => texts.map(embedQuery) }, { db, table: 'docs', column: 'e' });
  const add = some => store.addDocuments(some.map(n => ({ pageContent: `${n}`, metadata: { kind: n % 3 } })));
  const search = filter => store.similaritySearchWithScore('100', 8, filter);
  await add(numbers.slice(0, 20));
  await duringFault(numbers.slice(20), async n => {
    await add([n]);
    assert.equal((await store.similaritySearch(`${n}`, 1))[0].pageContent, `${n}`);
  });

  const results = [await search(), await search({ kind: { operator: '=', value: 1 } })];
  await store.delete({ ids: [results[0][0][0].id] });
  return [...results, await search()];
}
