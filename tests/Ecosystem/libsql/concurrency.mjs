// Runs the same concurrent programs with libSQL's client on a file and on DistDb, and compares their invariants. Two processes run each
// program in three threads, and each thread has two connections. With DistDb, each process uses its own node.
// Usage: node concurrency.mjs DIRECTORY [PART OF THE NAME OF A PROGRAM]
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { test } from 'node:test';
import { isMainThread, parentPort, Worker } from 'node:worker_threads';
import { createClient } from '@libsql/client';
import { createDatabase } from './support.mjs';

const [processCount, threadCount, roundCount] = [2, 3, 5];
const total = processCount * threadCount * roundCount;

const schema = [
  'CREATE TABLE counter AS SELECT 0 AS value',
  'CREATE TABLE invoice (number INTEGER)',
  'CREATE TABLE job (id INTEGER PRIMARY KEY, runs INTEGER DEFAULT 0)',
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ${total}) INSERT INTO job (id) SELECT i FROM n`,
  'CREATE TABLE parent (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT)',
  'CREATE TABLE child (parent INTEGER REFERENCES parent, name TEXT)',
];

const scalar = async (db, sql) => (await db.execute(sql)).rows[0][0];

/** Each `run` is one transaction, which reads with `reader` and writes with `tx`. After all rounds, `invariant` must return `total`. */
const workloads = {
  'a counter': {
    run: async (tx, reader) => tx.execute(`UPDATE counter SET value = ${(await scalar(reader, 'SELECT value FROM counter')) + 1}`),
    invariant: 'SELECT value FROM counter',
  },
  'gapless numbers': {
    run: async (tx, reader) => tx.execute(`INSERT INTO invoice VALUES (${(await scalar(reader, 'SELECT max(number) FROM invoice')) + 1})`),
    invariant: `SELECT count(DISTINCT number) FROM invoice WHERE number BETWEEN 1 AND ${total}`,
  },
  'a job queue': {
    run: async (tx, reader) =>
      tx.execute(`UPDATE job SET runs = runs + 1 WHERE id = ${await scalar(reader, 'SELECT min(id) FROM job WHERE runs = 0')}`),
    invariant: 'SELECT count(*) FROM job WHERE runs = 1',
  },
};

/** The client sends BEGIN only with a transaction's first statement. So a program that needs the lock first must execute one. */
const styles = {
  'BEGIN IMMEDIATE': { mode: 'write' },
  'BEGIN IMMEDIATE and a second connection': { mode: 'write', first: 'SELECT 1', readsOutside: true },
  'BEGIN, a write first and a second connection': { mode: 'deferred', first: 'UPDATE counter SET value = value', readsOutside: true },

  // Only this style may fail with SQLITE_BUSY on a file, because another writer can come between its read and its write.
  'BEGIN and a read first': { mode: 'deferred', retries: true },
};

const programs = {
  // The nested insert of an ORM.
  'generated keys, with BEGIN': {
    mode: 'deferred',
    async run(tx) {
      const name = crypto.randomUUID();
      const id = await scalar(tx, `INSERT INTO parent (name) VALUES ('${name}') RETURNING id`);
      await tx.execute(`INSERT INTO child VALUES (${id}, '${name}')`);
    },
    invariant: 'SELECT count(*) FROM parent JOIN child ON parent = id AND parent.name = child.name',
  },
};
for (const [workloadName, workload] of Object.entries(workloads)) {
  for (const [styleName, style] of Object.entries(styles)) {
    programs[`${workloadName}, with ${styleName}`] = { ...workload, ...style };
  }
}

/** Runs the rounds of one thread, and returns the errors that the program does not expect. */
async function runRounds({ mode, first, readsOutside, retries, run }, url) {
  const errors = [];
  const open = () => createClient({ url, timeout: 60_000 });
  const other = open();
  for (let round = 0; round < roundCount; round++) {
    // On a file, a client stays locked after SQLITE_BUSY (findings/libsql-client-stays-busy.sh), so each round has its own.
    const db = open();
    const tx = await db.transaction(mode);
    try {
      await (first && tx.execute(first));
      await run(tx, readsOutside ? other : tx);
      await tx.commit();
    } catch (error) {
      if (retries && error.code === 'SQLITE_BUSY') {
        round--;
      } else {
        errors.push(error.message);
      }
    } finally {
      await tx.rollback();
      db.close();
    }
  }

  other.close();
  return errors;
}

/** Sends a task to a process or thread, and returns its reply. */
async function ask(helper, task) {
  const reply = once(helper, 'message');
  (helper.postMessage ?? helper.send).call(helper, task);
  return (await reply)[0];
}

if (!isMainThread) {
  parentPort.on('message', async ({ name, url }) => parentPort.postMessage(await runRounds(programs[name], url)));
} else if (process.send) {
  const threads = Array.from({ length: threadCount }, () => new Worker(new URL(import.meta.url)));
  process.on('message', async task => process.send((await Promise.all(threads.map(thread => ask(thread, task)))).flat()));
  process.on('disconnect', () => process.exit());
} else {
  await test('concurrent programs have the same results as on a file', { timeout: 600_000 }, compareAll);
}

async function compareAll(t) {
  const [directory, only = ''] = process.argv.slice(2);
  const processes = Array.from({ length: processCount }, () => fork(new URL(import.meta.url)));
  t.after(() => processes.forEach(child => child.kill()));

  async function run(name, urls) {
    const errors = await Promise.all(processes.map((child, i) => ask(child, { name, url: urls[i] })));
    const db = createClient({ url: urls[0] });
    const invariant = await scalar(db, programs[name].invariant);
    db.close();
    return { errors: errors.flat(), invariant };
  }

  const prefix = `concurrency_${process.pid}`;
  for (const [i, name] of Object.keys(programs).filter(name => name.includes(only)).entries()) {
    await t.test(name, async () => {
      const file = `file:${join(directory, `${prefix}_${i}.db`)}`;
      const db = createClient({ url: file });
      await db.executeMultiple(['PRAGMA journal_mode = WAL', ...schema].join(';'));
      const onFile = await run(name, processes.map(() => file));
      db.close();
      assert.deepEqual(onFile, { errors: [], invariant: total }, 'the program is correct on a file');

      assert.deepEqual(await run(name, await createDatabase(`${prefix}_${i}`, schema)), onFile);
    });
  }
}
