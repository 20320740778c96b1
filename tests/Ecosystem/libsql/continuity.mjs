// Counts the exceptions of an application that uses libSQL's client and never retries, while nodes restart, crash and freeze. Each of its
// instances has eight callers, and prefers the node beside it. ROUNDS sets how often each event happens. Prints the tests that passed.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createClient } from '@libsql/client';
import { createFetch } from '../../../Clients/JavaScript/index.js';

const [data, basePort] = process.argv.slice(2);
const rounds = Number(process.env.ROUNDS ?? 1);
const ids = [0, 1, 2];
const servers = ids.map(id => `http://127.0.0.1:${Number(basePort) + id}`);
const nodes = [];
process.on('exit', () => nodes.forEach(node => node.kill('SIGKILL')));

function start(id) {
  const options = ['--base-port', basePort, '--data', join(data, 'continuity'), '--shutdown-delay', '0s'];
  nodes[id] = spawn('distdb', [...(id === 0 ? ['master'] : ['node', id]), '2', ...options], { stdio: 'ignore' });
}

async function until(what, isTrue) {
  for (const end = Date.now() + 120_000; !(await isTrue()); await sleep(20)) {
    assert.ok(Date.now() < end, `waited in vain until ${what}`);
  }
}

const isReady = id => fetch(`${servers[id]}/health/ready`).then(response => response.ok, () => false);
const leaderOf = async id => (await (await fetch(`${servers[id]}/status`)).json()).leader;
const untilReady = () => until('all nodes are ready', async () => (await Promise.all(ids.map(isReady))).every(Boolean));

async function restart(id, signal) {
  nodes[id].kill(signal);
  await once(nodes[id], 'exit');
  start(id);
  await untilReady();
}

async function freeze(id) {
  nodes[id].kill('SIGSTOP');
  await until('another node leads', async () => ![id, null].includes(await leaderOf((id + 1) % 3)));
  nodes[id].kill('SIGCONT');
  await untilReady();
}

const acknowledged = [];
let lastNumber = 0;

async function save(db, number) {
  const transaction = await db.transaction('write');
  try {
    const { lastInsertRowid } = await transaction.execute({ sql: 'INSERT INTO saves (number) VALUES (?)', args: [number] });
    await transaction.execute({ sql: 'INSERT INTO saves VALUES (?, ?)', args: [lastInsertRowid + 1n, number] });
    await transaction.commit();
    acknowledged.push(number);
  } finally {
    transaction.close();
  }
}

/** Runs instances beside some nodes during an event. Returns their exceptions, except those of the instance beside the failed node. */
async function count(besides, failed, happen) {
  const errors = [];
  let isOver = false;
  const callers = besides.flatMap(id => {
    const db = createClient({ url: servers[id], fetch: createFetch({ servers: ids.map(n => servers[(id + n) % 3]) }) });
    return Array.from({ length: 8 }, async () => {
      while (!isOver) {
        await save(db, ++lastNumber).catch(error => id === failed || errors.push(`beside node ${id}: ${error.message}`));
      }
    });
  });
  const untilSaved = (wanted = acknowledged.length + 30) => until('the application saves', () => acknowledged.length >= wanted);
  await untilSaved();
  await happen();
  await untilSaved();
  isOver = true;
  await Promise.all(callers);
  return errors;
}

ids.forEach(start);
await untilReady();
await createClient({ url: servers[0] }).execute('CREATE TABLE saves (id INTEGER PRIMARY KEY, number)');

for (const instanceCount of [1, 3]) {
  const choose = id => (instanceCount === 1 ? [id % 3] : ids);
  const failovers = [];
  for (let round = 0; round < rounds; round++) {
    const restartAll = () => ids.reduce((earlier, id) => earlier.then(() => restart(id, 'SIGTERM')), Promise.resolve());
    assert.deepEqual(await count(choose(round), null, restartAll), [], 'a rolling restart');
    for (const fail of [id => restart(id, 'SIGKILL'), freeze]) {
      const leader = await leaderOf(0);
      failovers.push(...(await count(choose(leader + 1), leader, () => fail(leader))).slice(0, 1));
    }
  }

  assert.ok(failovers.length <= (instanceCount === 1 ? 0 : Math.floor((2 * rounds) / 10)), failovers.join('\n'));
  console.log(`@libsql/client: ${instanceCount} instances, ${failovers.length} of ${2 * rounds} failovers with an exception: passed`);
}

const { rows } = await createClient({ url: servers[0] }).execute('SELECT number, count(*) AS n FROM saves GROUP BY number');
const counts = new Map(rows.map(row => [row.number, row.n]));
assert.deepEqual([...new Set(counts.values())], [2], 'each save has two rows');
assert.deepEqual(acknowledged.filter(number => !counts.has(number)), [], 'no acknowledged save is lost');
console.log(`@libsql/client: each of ${acknowledged.length} acknowledged saves exists once: passed`);
process.exit();
