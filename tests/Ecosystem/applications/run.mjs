// Runs two instances of an application while clients store items: first on a plain file, then on three nodes with default settings, whose
// leader is killed. An application has two routes: POST /items/NAME stores an item, and POST /find returns which of some names are stored.
// Usage: node run.mjs APPLICATION DISTDB FOLDER FIRST_PORT
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, openSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

const [name, distdb, work, basePort] = process.argv.slice(2);
const servers = [0, 1, 2].map(id => `http://127.0.0.1:${Number(basePort) + id}`);

/** The items before the kill, and as many after it. */
const itemCount = 40;

/** Longer than the clients of DistDb repeat a request. */
const requestMsMax = 90_000;
const running = new Set();
process.on('exit', () => running.forEach(child => child.kill('SIGKILL')));
process.on('SIGTERM', () => process.exit(1));

function start(folder, command, args, env = {}) {
  mkdirSync(join(folder, 'wwwroot', 'media'), { recursive: true });
  const log = openSync(join(folder, 'log'), 'a');
  const child = spawn(command, args, { cwd: folder, env: { ...process.env, ...env }, stdio: ['ignore', log, log] });
  running.add(child);
  return child.on('exit', () => running.delete(child));
}

const kill = child => child.kill('SIGKILL') && once(child, 'exit');
const headers = { 'content-type': 'application/json' };
const post = (url, body) => fetch(url, { method: 'POST', headers, body: JSON.stringify(body), signal: AbortSignal.timeout(requestMsMax) });
const isOk = request => request.then(response => response.ok).catch(() => false);

async function until(what, isTrue) {
  for (const deadline = performance.now() + 300_000; !(await isTrue()); await sleep(200)) {
    assert.ok(performance.now() < deadline, `Waited in vain until ${what}.`);
  }
}

const startNode = id =>
  start(join(work, `node-${id}`), distdb, [...(id === 0 ? ['master'] : ['node', id]), 2, '--base-port', basePort, '--data', '../data']);

async function startInstance(folder, number, env) {
  const probe = createServer().listen(0, '127.0.0.1');
  await once(probe, 'listening');
  const url = `http://127.0.0.1:${probe.address().port}`;
  await once(probe.close(), 'close');
  const [command, program] = name === 'payload' ? ['node', 'application.mjs'] : ['dotnet', 'bin/Debug/net10.0/application.dll'];
  const child = start(join(folder, `instance-${number}`), command, [join(import.meta.dirname, name, program)], {
    ...env,
    APP_FILE: join(folder, 'app.db'),
    APP_INSTANCE: number,
    ASPNETCORE_URLS: url,
    // Umbraco reports to its makers. Nothing listens at this proxy, so no request leaves the machine.
    ALL_PROXY: 'http://127.0.0.1:2',
    HTTP_PROXY: 'http://127.0.0.1:2',
    HTTPS_PROXY: 'http://127.0.0.1:2',
    NO_PROXY: '127.0.0.1',
  });
  await until(`instance ${number} answers`, () => {
    assert.ok(running.has(child), `Instance ${number} has ended.`);
    return isOk(post(`${url}/find`, []));
  });
  return { url, child };
}

/** Stores items through both instances, checks them, and returns the requests that have failed. */
async function run(title, clientCount, env, disturb) {
  const folder = join(work, title);
  const instances = [await startInstance(folder, 0, env), await startInstance(folder, 1, env)];
  const requests = [];
  const acknowledged = () => requests.filter(request => request.isOk).map(request => request.name);
  let isOver = false;
  const clients = Array.from({ length: clientCount }, async () => {
    while (!isOver) {
      const request = { name: `item-${requests.length}`, begun: performance.now() };
      const { url } = instances[requests.push(request) % instances.length];
      request.isOk = await isOk(post(`${url}/items/${request.name}`));
      request.ended = performance.now();
      await sleep(50);
    }
  });
  await until('the first items are stored', () => acknowledged().length >= itemCount);
  await disturb?.();
  const before = acknowledged().length;
  await until('more items are stored', () => acknowledged().length >= before + itemCount);
  isOver = true;
  await Promise.all(clients);

  for (const { url } of instances) {
    let found;
    await until(`${url} finds every acknowledged item`, async () => {
      const response = await post(`${url}/find`, acknowledged());
      assert.ok(response.ok, `${url} cannot list its items.`);
      found = await response.json();
      return acknowledged().every(item => found.includes(item));
    });
    assert.equal(found.length, new Set(found).size, 'No item is stored twice.');
  }

  await Promise.all(instances.map(({ child }) => kill(child)));
  const failed = requests.filter(request => !request.isOk);
  const longestMs = Math.max(...requests.map(request => request.ended - request.begun));
  console.log(`${name} on a ${title}: ${acknowledged().length} stored, ${failed.length} failed, longest ${longestMs.toFixed()} ms`);
  return failed;
}

// The control shows that the application and this script work. It is no test of SQLite's locks between processes, so it has one client.
assert.deepEqual(await run('file', 1, {}), [], 'No request fails on a file.');

const nodes = [0, 1, 2].map(startNode);
await until('the nodes are ready', async () => (await Promise.all(servers.map(url => isOk(fetch(`${url}/health/ready`))))).every(Boolean));
let killedAt;
const failed = await run('cluster', 4, { APP_SERVERS: servers.join(',') }, async () => {
  const { leader } = await (await fetch(`${servers[0]}/status`)).json();
  await kill(nodes[leader]);
  killedAt = performance.now();

  // As a supervisor would.
  await sleep(3000);
  nodes[leader] = startNode(leader);
});

// A request that has just begun can still find its node's connection open, and so begin a transaction with the dead leader.
const marginMs = 1000;
assert.deepEqual(
  failed.filter(request => request.begun > killedAt + marginMs || request.ended < killedAt - marginMs),
  [],
  'Only requests that were open at the kill may fail.',
);
await Promise.all(nodes.map(kill));
