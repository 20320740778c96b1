// Usage: node run.mjs DISTDB FOLDER FIRST_PORT. Prints the tests that passed.
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { createClient } from '@libsql/client';
import { langChain, mastra, vectorOf } from './stores.mjs';

const [program, work, basePort] = process.argv.slice(2);
const urlOf = id => `http://127.0.0.1:${Number(basePort) + id}`;
const nodes = [];
process.chdir(work);
process.on('exit', () => nodes.forEach(node => node.kill('SIGKILL')));

const run = async (command, args, options) => (await promisify(execFile)(command, args, { maxBuffer: 1 << 28, ...options })).stdout;
const distdb = (...args) => run(program, [...args, '--url', urlOf(0)]);
const sqlite = (file, sql) => run('sqlite3', [file, sql]);
const statusOf = async id => (await fetch(`${urlOf(id)}/status`)).json();
const kill = id => nodes[id].kill('SIGKILL') && once(nodes[id], 'exit');

async function until(what, isTrue) {
  for (const deadline = performance.now() + 120_000; !(await isTrue()); await sleep(100)) {
    assert.ok(performance.now() < deadline, `Waited in vain until ${what}.`);
  }
}

/** Nodes 0 to 2 form a cluster, unless there are other arguments. */
async function start(id, ...other) {
  const member = [...(id === 0 ? ['master'] : ['node', id]), 2, '--base-port', basePort, '--archive', 'archive', '--archive-every', '1s'];
  const log = openSync(`node-${id}.log`, 'a');
  nodes[id] = spawn(program, other.length > 0 ? other : member, { stdio: ['ignore', log, log] });
  await until(`node ${id} is ready`, () => fetch(`${urlOf(id)}/health/ready`).then(response => response.ok, () => false));
}

/** libSQL computes distances with 32-bit floats. */
function assertClose(actual, expected) {
  if (typeof expected === 'number') {
    assert.ok(Math.abs(actual - expected) < 1e-6, `${actual} is not ${expected}`);
  } else if (expected instanceof Object) {
    assert.deepEqual(Object.keys(actual), Object.keys(expected));
    Object.keys(expected).forEach(key => assertClose(actual[key], expected[key]));
  } else {
    assert.equal(actual, expected);
  }
}

async function withoutFault(items, store) {
  for (const item of items) {
    await store(item);
  }
}

async function withKilledLeader(items, store) {
  const { leader } = await statusOf(0);

  // An open transaction is lost with its leader, and Mastra leaves that error to its caller (docs/vectors.md).
  const storeAgain = item => store(item).catch(error => (error.cause?.code === 'STREAM_LOST' ? store(item) : Promise.reject(error)));
  await Promise.all([withoutFault(items, storeAgain), sleep(30).then(() => kill(leader))]);
  await start(leader);
}

await Promise.all([0, 1, 2].map(id => start(id)));
await distdb('backup', '--to', 'empty.tar');
for (const use of [mastra, langChain]) {
  // These libraries know one address, so another node must be the leader.
  while ((await statusOf(0)).leader === 0) {
    await kill(0);
    await until('another node leads', async () => (await statusOf(1)).leader > 0);
    await start(0);
  }

  assertClose(await use(urlOf(0), withKilledLeader), await use('file:libsql.db', withoutFault));
  console.log(`${use.name}: passed`);
}

async function search(url) {
  const sql = "SELECT id, hex(e), (SELECT count(*) FROM docs) FROM vector_top_k('idx_docs_e', ?, 5) JOIN docs USING (id)";
  return (await createClient({ url }).execute(sql, [new Float32Array(vectorOf(100)).buffer])).rows.map(row => Array.from(row));
}

const expected = await search('file:libsql.db');
async function check(what, database, node = 2) {
  const url = `${urlOf(node)}/db/${database}/`;
  assert.deepEqual(await search(url), expected, what);
  await assert.rejects(createClient({ url }).execute("INSERT INTO docs (e) VALUES (vector('[1]'))"), /different: 1 != 24/);
  assert.deepEqual((await createClient({ url }).execute("SELECT name FROM sqlite_master WHERE name LIKE '%shadow%'")).rows, []);
  console.log(`${what}: passed`);
}

await distdb('backup', 'main', '--to', 'main.db');
await distdb('restore', 'restored', '--from', 'main.db');
await check('backup', 'restored');
await distdb('shell', '-c', 'CREATE DATABASE copied TEMPLATE main');
await check('template', 'copied');

assert.equal(await sqlite('main.db', 'SELECT count(*), sum(length(e)) FROM docs'), `39|${39 * 24 * 4}\n`);
await assert.rejects(sqlite('main.db', 'DELETE FROM docs WHERE id = 1'), /libsql_vector_idx/);
copyFileSync('main.db', 'returned.db');
assert.equal(await sqlite('returned.db', 'DROP INDEX idx_docs_e; DROP INDEX memory_vector_idx; VACUUM; PRAGMA integrity_check'), 'ok\n');
await createClient({ url: 'file:returned.db' }).execute('CREATE INDEX idx_docs_e ON docs (libsql_vector_idx(e))');
assert.deepEqual(await search('file:returned.db'), expected);
console.log('backup in other programs: passed');

await createClient({ url: 'file:libsql.db' }).execute('VACUUM');
writeFileSync('libsql.sql', await sqlite('libsql.db', '.dump'));
writeFileSync('distdb.sql', await distdb('shell', '-c', '.dump'));
for (const file of ['libsql.db', 'libsql.sql', 'distdb.sql', 'returned.db']) {
  await distdb('import', file.replace('.', '_'), file);
  await check(`import of ${file}`, file.replace('.', '_'));
}

const { applied_index: before } = await statusOf(0);
await distdb('shell', '-c', 'DELETE FROM docs');
await until('the archive has the mistake', async () => (await statusOf(0)).archived_index > before);
await distdb('restore', 'main', '--from', 'empty.tar', '--archive', 'archive', '--at', `${before}`, '--replace');
await check('point in time', 'main');

await distdb('backup', '--to', 'all.tar');
await start(3, 'master', 0, '--port', Number(basePort) + 3, '--data', 'second', '--restore-from', 'all.tar');
await check('start from a backup', 'main', 3);
await distdb('shell', '-c', 'CREATE DATABASE moved TEMPLATE main');
await distdb('move', 'moved', '--to', urlOf(3));
await check('move', 'moved', 3);

const [, example] = /```js\n(.*?)```/s.exec(readFileSync(new URL('../../../docs/vectors.md', import.meta.url), 'utf8'));
const code = example.replace('http://localhost:8080', urlOf(0));
assert.equal(await run('node', ['--input-type=module', '-e', code], { cwd: import.meta.dirname }), 'Taxes\n');
await distdb('verify');
console.log('documented example and verification: passed');
process.exit(0);
