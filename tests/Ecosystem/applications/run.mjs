// Runs an application while clients store items: first on a plain file, then twice on three nodes with default settings, whose leader is
// killed. The cluster gets the file that the killed instance has left. At last, both start again while the master is down.
// Usage: node run.mjs APPLICATION DISTDB FOLDER FIRST_PORT
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, openSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { applicationOf } from './applications.mjs';

const [name, distdb, work, basePort] = process.argv.slice(2);
const application = applicationOf(name, join(work, 'installed'));
const file = join(work, 'app.db');
const servers = [0, 1, 2].map(id => `http://127.0.0.1:${Number(basePort) + id}`);

/** The items before the kill, and as many after it. */
const itemCount = 40;

/** The acknowledged items of the earlier runs. */
let stored = [];
const running = new Set();
process.on('exit', () => running.forEach(kill));
['SIGINT', 'SIGTERM'].forEach(signal => process.on(signal, () => process.exit(1)));

function start(folder, command, args, env = {}) {
  mkdirSync(join(folder, 'wwwroot', 'media'), { recursive: true });
  const log = openSync(join(folder, 'log'), 'a');
  const child = spawn(command, args, { cwd: folder, env: { ...process.env, ...env }, stdio: ['ignore', log, log], detached: true });
  running.add(child);
  return child.on('exit', () => running.delete(child));
}

/** Kills the whole group, because "distdb run" cannot pass SIGKILL on. */
const kill = child => process.kill(-child.pid, 'SIGKILL') && once(child, 'exit');
const isOk = request => request.then(response => response.ok).catch(() => false);

async function until(what, isTrue) {
  for (const deadline = performance.now() + 300_000; !(await isTrue()); await sleep(200)) {
    assert.ok(performance.now() < deadline, `Waited in vain until ${what}.`);
  }
}

const startNode = id =>
  start(join(work, `node-${id}`), distdb, [...(id === 0 ? ['master'] : ['node', id]), 2, '--base-port', basePort, '--data', '../data']);

async function findPort() {
  const probe = createServer().listen(0, '127.0.0.1');
  await once(probe, 'listening');
  const { port } = probe.address();
  await once(probe.close(), 'close');
  return port;
}

async function startInstance(folder, number, env) {
  const instance = { url: `http://127.0.0.1:${await findPort()}`, port: await findPort(), file };
  const launcher = [distdb, 'run', '--url', servers[1], '--file', file, '--database', 'app', '--'];
  const [command, ...args] = [...(env.APP_SERVERS && !application.connects ? launcher : []), ...application.command(instance)];
  const child = start(join(folder, `instance-${number}`), command, args, {
    ...env,
    XDG_DATA_HOME: work,
    APP_FILE: file,
    APP_INSTANCE: number,
    ASPNETCORE_URLS: instance.url,
    // Umbraco reports to its makers. Nothing listens at this proxy, so no request leaves the machine.
    ALL_PROXY: 'http://127.0.0.1:2',
    HTTP_PROXY: 'http://127.0.0.1:2',
    HTTPS_PROXY: 'http://127.0.0.1:2',
    NO_PROXY: '127.0.0.1',
  });
  await until(`instance ${number} answers`, () => {
    assert.ok(running.has(child), `Instance ${number} has ended.`);
    return application.find(instance, []).catch(() => false);
  });
  return { ...instance, child };
}

/** Stores items through all instances, checks them, and returns the requests that have failed. */
async function run(title, clientCount, env, disturb) {
  const folder = join(work, title);
  const instances = [await startInstance(folder, 0, env), ...(env.APP_SERVERS ? [await startInstance(folder, 1, env)] : [])];
  const requests = [];
  const acknowledged = () => requests.filter(request => request.isOk).map(request => request.name);
  let isOver = false;
  const clients = Array.from({ length: clientCount }, async () => {
    while (!isOver) {
      const request = { name: `${title.replaceAll(' ', '-')}-${requests.length}`, begun: performance.now() };
      const instance = instances[requests.push(request) % instances.length];
      request.isOk = await application.add(instance, request.name).catch(() => false);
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

  stored.push(...acknowledged());
  for (const instance of instances) {
    let found;
    await until(`${instance.url} finds every acknowledged item`, async () => {
      found = await application.find(instance, stored);
      return stored.every(item => found.includes(item));
    });
    assert.equal(found.length, new Set(found).size, 'No item is stored twice.');
  }

  await Promise.all(instances.map(({ child }) => kill(child)));
  const failed = requests.filter(request => !request.isOk);
  const longestMs = Math.max(...requests.map(request => request.ended - request.begun));
  console.log(`${name} on a ${title}: ${acknowledged().length} stored, ${failed.length} failed, longest ${longestMs.toFixed()} ms`);
  return failed;
}

if (application.seed) {
  copyFileSync(application.seed, file);
}

// The control shows that the application and this script work. It is no test of SQLite's locks between processes, so it has one client
// and one instance.
assert.deepEqual(await run('file', 1, {}), [], 'No request fails on a file.');

// Over HTTP, the file is not imported, and each schema statement needs the master.
stored = application.usesHttp ? [] : stored;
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

if (!application.usesHttp) {
  await until('node 0 is back', () => isOk(fetch(`${servers[0]}/health/ready`)));
  await kill(nodes[0]);
  assert.deepEqual(await run('cluster without its master', 1, { APP_SERVERS: servers.join(',') }), [], 'The start needs no master.');
}

await Promise.all([...running].map(kill));
