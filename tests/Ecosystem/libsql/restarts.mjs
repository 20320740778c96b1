// Tests the clients that keep one stream for their whole life, with a node of its own that is killed and restarted. The native package
// "libsql" keeps its baton after any error; Turso's driver drops it after a network error. Prints the tests that passed.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createClient } from '@libsql/client';
import { connect } from '@tursodatabase/serverless';
import Database from 'libsql';

const probe = createServer().listen(0, '127.0.0.1');
await once(probe, 'listening');
const { port } = probe.address();
await once(probe.close(), 'close');
const url = `http://127.0.0.1:${port}`;
let node;
process.on('exit', () => node?.kill('SIGKILL'));

async function start(transactionIdle = '30s') {
  const options = ['--port', port, '--data', join(process.argv[2], 'restarts'), '--transaction-idle', transactionIdle];
  node = spawn('distdb', ['master', '0', ...options], { stdio: 'ignore' });
  while (!(await fetch(`${url}/health/ready`).then(response => response.ok, () => false))) {
    assert.equal(node.exitCode, null, 'the node runs');
    await sleep(50);
  }
}

async function kill() {
  node.kill('SIGKILL');
  await once(node, 'exit');
}

async function restart(transactionIdle) {
  await kill();
  await start(transactionIdle);
}

const other = createClient({ url });
const stored = async () => (await other.execute('SELECT a FROM t ORDER BY rowid')).rows.map(row => row.a);
const insert = value => `INSERT INTO t(a) VALUES ('${value}')`;

// libsql sometimes opens a spare connection, and learns only on its first use that the node at its end was killed.
async function skipDeadConnections(send) {
  for (let attempt = 1; ; attempt++) {
    try {
      return await send();
    } catch (error) {
      if (attempt === 5 || !/^Hrana\(Http\(.*Connection reset by peer/.test(error.message)) {
        throw error;
      }
    }
  }
}

const clients = {
  libsql: () => new Database(url, {}),
  '@tursodatabase/serverless': () => connect({ url }),
};

await start();
await other.execute('CREATE TABLE t(a)');
for (const [name, open] of Object.entries(clients)) {
  const db = open();
  const exec = sql => skipDeadConnections(async () => db.exec(sql));
  const get = sql => skipDeadConnections(async () => (await db.prepare(sql)).get());
  const run = sql => skipDeadConnections(async () => (await db.prepare(sql)).run());
  const check = async (what, expected, test) => {
    await other.execute('DELETE FROM t');
    await test();
    assert.deepEqual(await stored(), expected, `${name}: ${what}`);
    console.log(`${name}: ${what}: passed`);
  };

  await check('a connection survives a restart', ['before', 'after'], async () => {
    await get(`${insert('before')} RETURNING a`);
    await restart();
    assert.equal((await get('SELECT last_insert_rowid() AS id')).id, 1);
    await run(insert('after'));
  });

  await check('statements of a lost transaction fail until ROLLBACK', ['after'], async () => {
    await exec('BEGIN');
    await run(insert('lost'));
    await restart();
    for (const send of [exec, run, get]) {
      await assert.rejects(send(`${insert('outside')} RETURNING a`), /The transaction has ended/);
    }

    await run('ROLLBACK');
    await run(insert('after'));
  });

  await check('ROLLBACK succeeds after the COMMIT of a lost transaction', ['after'], async () => {
    await exec('BEGIN');
    await run(insert('lost'));
    await restart();
    await assert.rejects(exec('COMMIT'), /The transaction has ended/);
    await exec('ROLLBACK');
    await run(insert('after'));
  });

  await check('a new transaction begins if ROLLBACK did not reach the node', ['after'], async () => {
    await exec('BEGIN');
    await run(insert('lost'));
    await kill();
    await assert.rejects(exec('ROLLBACK'));
    await start();
    if (name === 'libsql') {
      await assert.rejects(exec('BEGIN'), /The transaction has ended/);
    }

    await exec('BEGIN');
    await run(insert('after'));
    await exec('COMMIT');
  });

  await check('a statement that was prepared before BEGIN never runs outside of the transaction', ['after'], async () => {
    const early = await db.prepare(insert('early'));
    await exec('BEGIN');
    if (name === 'libsql') {
      assert.throws(() => early.run(), /prepare statements after BEGIN/);
      assert.throws(() => early.run(), /prepare statements after BEGIN/);
      await assert.rejects(exec(insert('outside')), /The transaction has ended/);
    } else {
      await early.run();
    }

    await exec('ROLLBACK');
    await run(insert('after'));
  });

  await restart('1s');
  await check('ROLLBACK succeeds after a timeout', ['other', 'after'], async () => {
    await exec('BEGIN IMMEDIATE');

    // This write waits until the transaction has timed out.
    await other.execute(insert('other'));
    await assert.rejects(exec(insert('outside')), /transaction/);
    await assert.rejects(exec(insert('outside')), /transaction/);
    await exec('ROLLBACK');
    await run(insert('after'));
  });
  await restart();
}

await kill();
