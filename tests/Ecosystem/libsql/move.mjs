// Tests the package in Clients/JavaScript while "distdb move" moves a database between two nodes of its own. Prints the tests that passed.
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { createClient } from '@libsql/client';
import { createFetch } from '../../../Clients/JavaScript/index.js';

const admin = 'the-first-admins-token-0123456789';
const env = { ...process.env, DISTDB_TOKEN: admin, DISTDB_TO_TOKEN: admin };

async function start(name) {
  const probe = createServer().listen(0, '127.0.0.1');
  await once(probe, 'listening');
  const { port } = probe.address();
  await once(probe.close(), 'close');
  const node = spawn('distdb', ['master', '0', '--port', port, '--data', join(process.argv[2], name)], { stdio: 'ignore', env });
  node.unref();
  process.on('exit', () => node.kill('SIGKILL'));
  const url = `http://127.0.0.1:${port}`;
  while (!(await fetch(`${url}/health/ready`).then(response => response.ok, () => false))) {
    assert.equal(node.exitCode, null, 'the node runs');
    await sleep(50);
  }

  return url;
}

async function post(url, body) {
  const response = await fetch(url, { method: 'POST', headers: { authorization: `Bearer ${admin}` }, body: JSON.stringify(body) });
  assert.ok(response.ok, url);
  return response.json();
}

const [first, second] = await Promise.all([start('move-first'), start('move-second')]);
await post(`${first}/query`, { command: 'create_db', database: 'shop' });
await post(`${first}/query`, { command: 'exec', database: 'shop', query: 'CREATE TABLE t (a TEXT)' });
const { token } = await post(`${first}/tokens`, { name: 'shop', role: 'write', databases: ['shop'] });

const move = (from, to) => promisify(execFile)('distdb', ['move', 'shop', '--url', from, '--to', to], { env });
const open = options => createClient({ url: `${first}/db/shop/`, authToken: token, fetch: createFetch({ servers: [first], ...options }) });
const insert = value => `INSERT INTO t VALUES ('${value}')`;
const db = open({ trustedServers: [second] });
const stored = async () => (await db.execute('SELECT a FROM t')).rows.map(row => row.a).sort();
const passed = what => console.log(`distdb-failover: ${what}: passed`);

let isMoved = false;
const lossy = open({
  trustedServers: [second],
  fetch: async (url, init) => {
    const response = await fetch(url, init);
    if (isMoved) {
      return response;
    }

    await response.text();
    await move(first, second);
    isMoved = true;
    throw new TypeError('fetch failed');
  },
});
assert.equal((await lossy.execute(insert('once'))).lastInsertRowid, 1n);
assert.deepEqual(await stored(), ['once']);
passed('a write whose response is lost before a move is applied once');

const contacted = new Set();
const watch = (url, init) => {
  contacted.add(new URL(url).origin);
  return fetch(url, init);
};
for (const trustedServers of [[], ['http://127.0.0.1:2']]) {
  const refusal = { code: 'moved', message: new RegExp(`has moved to ${second}`) };
  await assert.rejects(open({ trustedServers, fetch: watch }).execute(insert('untrusted')), refusal);
}

assert.deepEqual([...contacted], [first]);
passed('a cluster that is not trusted gets no request');

const acknowledged = ['once'];
let isOver = false;
const writers = [
  value => db.execute(insert(value)),
  value => db.batch([insert(value), 'SELECT 1'], 'write'),
  async value => {
    const transaction = await db.transaction('write');
    await transaction.execute(insert(value));
    await transaction.commit();
  },
].map(async (write, kind) => {
  for (let n = 0; !isOver; n++) {
    await write(`${kind}-${n}`);
    acknowledged.push(`${kind}-${n}`);
  }
});
for (const [from, to] of [[second, first], [first, second]]) {
  await move(from, to);
  for (const count = acknowledged.length; acknowledged.length < count + 10; ) {
    await sleep(20);
  }
}

isOver = true;
await Promise.all(writers);
assert.deepEqual(await stored(), acknowledged.sort());
passed('writes, batches and transactions follow a database back and forth without an error');

// The second cluster then has neither the token nor the address, so only the first one can say where the database is.
await move(second, first);
await promisify(execFile)('distdb', ['move', 'shop', '--forget', '--url', second], { env });
await assert.rejects(stored(), /401/);
assert.deepEqual(await stored(), acknowledged);
passed('a database is found after it has moved back and the target has forgotten it');
