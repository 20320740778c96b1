// Tests the package in Clients/JavaScript with libSQL's client and a cluster of three nodes. Its own fetch loses chosen responses, so each
// test has its failure at an exact moment. The suite "applications" kills real nodes. Prints the tests that passed.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createClient } from '@libsql/client';
import { createFetch } from '../../../Clients/JavaScript/index.js';

const master = new URL(process.env.DISTDB_URL);
const servers = [0, 1, 2].map(n => `http://${master.hostname}:${Number(master.port) + n}`);
const dead = 'http://127.0.0.1:2';
const plain = createClient({ url: servers[0] });
const stored = async () => (await plain.execute('SELECT a FROM failover ORDER BY id')).rows.map(row => row.a);
const insert = value => `INSERT INTO failover (a) VALUES ('${value}')`;

/** A client that loses the first request containing a text: its response, or the request itself. */
function losing(text, { isExecuted = true } = {}) {
  let hasLost = false;
  const fetch = async (url, init) => {
    if (hasLost || !init.body?.includes(text)) {
      return globalThis.fetch(url, init);
    }

    hasLost = true;
    if (isExecuted) {
      await (await globalThis.fetch(url, init)).text();
    }

    throw new TypeError('fetch failed');
  };
  return createClient({ url: servers[0], fetch: createFetch({ servers, fetch }) });
}

async function check(what, expected, test) {
  await plain.execute('DELETE FROM failover');
  await test();
  assert.deepEqual(await stored(), expected, what);
  console.log(`distdb-failover: ${what}: passed`);
}

await plain.execute('CREATE TABLE failover (id INTEGER PRIMARY KEY, a TEXT CHECK (a <> \'\'), u UNIQUE)');

await check('a write whose response is lost has its first result', ['once'], async () => {
  const { rows, rowsAffected, lastInsertRowid } = await losing('once').execute(`${insert('once')} RETURNING id`);
  assert.deepEqual([rows[0].id, rowsAffected, lastInsertRowid], [1, 1, 1n]);
});

await check('a batch and a script are applied once', ['a', 'b', 'c', 'd'], async () => {
  await losing('INSERT').batch([insert('a'), insert('b')], 'write');
  await losing('INSERT').executeMultiple(`${insert('c')}; ${insert('d')}`);
});

await check('a transaction in a script is committed once, and the client learns that it must check', ['a'], async () => {
  await assert.rejects(losing('INSERT').executeMultiple(`BEGIN; ${insert('a')}; COMMIT`), /outcome is unknown/);
});

await check('a commit whose response is lost succeeds', ['a'], async () => {
  const transaction = await losing('COMMIT').transaction('write');
  await transaction.execute(insert('a'));
  await transaction.commit();
});

await check('a commit that is lost on its way is sent again', ['a'], async () => {
  const transaction = await losing('COMMIT', { isExecuted: false }).transaction('write');
  await transaction.execute(insert('a'));
  await transaction.commit();
});

await check('a transaction whose statement has lost its response is rolled back', [], async () => {
  const transaction = await losing('second').transaction('write');
  await transaction.execute(insert('first'));
  await assert.rejects(transaction.execute(insert('second')), { code: 'STREAM_LOST' });
  await assert.rejects(transaction.commit());
});

await check('a node that is down is skipped, and errors stay what they are', ['a'], async () => {
  const db = createClient({ url: dead, fetch: createFetch({ servers: [dead, servers[1]] }) });
  await assert.rejects(db.execute(insert('')), { code: 'SQLITE_CONSTRAINT' });
  await db.execute(insert('a'));
});

await check('a schema change finds the master', [], async () => {
  const db = createClient({ url: dead, fetch: createFetch({ servers: servers.toReversed() }) });
  await db.execute('CREATE TABLE IF NOT EXISTS failover (a)');
  await createClient({ url: dead, fetch: createFetch({ servers: servers.toReversed() }) }).batch(['CREATE TABLE found (a)'], 'write');
  await assert.rejects(createClient({ url: dead, fetch: createFetch({ servers: servers.slice(1) }) }).execute('DROP TABLE found'), {
    code: 'not_master',
  });
});

await check('a write can return more than nodes store for its repetition', [], async () => {
  await plain.execute(insert('a'));
  const { rows } = await losing('never').execute('DELETE FROM failover RETURNING zeroblob(1500000) AS page');
  assert.equal(rows[0].page.byteLength, 1_500_000);
});

await check('extendedCodes gives the code that Payload looks for', [], async () => {
  const db = createClient({ url: servers[0], fetch: createFetch({ servers, extendedCodes: true }) });
  await assert.rejects(db.execute('INSERT INTO failover (u) VALUES (1), (1)'), { code: 'SQLITE_CONSTRAINT_UNIQUE' });
});

await check('without any node, the error says that nothing was done', [], async () => {
  const db = createClient({ url: dead, fetch: createFetch({ servers: [dead], timeoutMs: 500 }) });
  await assert.rejects(db.execute(insert('a')), { code: 'unavailable' });
  assert.throws(() => createFetch({ servers: [] }), TypeError);
  assert.throws(() => createFetch({ servers: [servers[0], 'https://127.0.0.1:2'] }), TypeError);
});

await check('a path among the servers, and a downgrade to http, are refused', [], async () => {
  const secure = 'https://127.0.0.1:2';
  assert.throws(() => createFetch({ servers: [`${servers[0]}/db/shop/`] }), /cannot have a path/);
  assert.throws(() => createFetch({ servers: [secure], trustedServers: servers }), /allowDowngrade/);
  await assert.rejects(createClient({ url: secure, fetch: createFetch({ servers }) }).execute(insert('a')), /allowDowngrade/);
  await createClient({ url: secure, fetch: createFetch({ servers, allowDowngrade: true }) }).execute('SELECT 1');
});

await check('a request that may have written is never reported as without effect', [], async () => {
  const failed = code => Response.json({ baton: null, results: [{ type: 'error', error: { code, message: code } }] });
  const lost = () => Promise.reject(new TypeError('fetch failed'));
  const refused = () => Promise.reject(new TypeError('fetch failed', { cause: { code: 'ECONNREFUSED' } }));
  for (const [first, later, script = `${insert('a')}; ${insert('b')}`] of [
    [() => failed('no_quorum'), () => failed('no_quorum')],
    [lost, () => failed('STREAM_LOST')],
    [() => failed('not_master'), refused],
    [() => failed('not_master'), () => failed('STREAM_LOST'), `BEGIN; ${insert('a')}; COMMIT; CREATE TABLE later (a)`],
  ]) {
    const attempts = [first];
    const fetch = createFetch({ servers, timeoutMs: 100, fetch: async () => (attempts.pop() ?? later)() });
    await assert.rejects(createClient({ url: dead, fetch }).executeMultiple(script), { code: 'outcome_unknown' });
  }
});

await check('new streams read the writes that other nodes have acknowledged', [], async () => {
  const clients = servers.map(url => createClient({ url }));
  for (let i = 0; i < 120; i++) {
    await clients[i % 3].execute(insert(i));
    assert.equal((await clients[(i + 1) % 3].execute('SELECT count(*) AS n FROM failover')).rows[0].n, i + 1);
  }

  assert.equal((await createClient({ url: `${servers[1]}/db/main/local/` }).execute('SELECT 1 AS n')).rows[0].n, 1);
  await plain.execute('DELETE FROM failover');
});

await check('the example of the README runs', [], async () => {
  const example = readFileSync(new URL('../../../Clients/JavaScript/README.md', import.meta.url), 'utf8')
    .match(/```js\n(.*?)```/s)[1]
    .replace(/^import .*/gm, '')
    .replace(/http:\/\/localhost:808(\d)/g, (_, n) => servers[n]);
  await new (async () => {}).constructor('createClient', 'createFetch', example)(createClient, createFetch);
  assert.equal((await plain.execute('SELECT count(*) AS n FROM visits')).rows[0].n, 1);
});
