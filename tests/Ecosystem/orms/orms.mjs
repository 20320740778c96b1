// Tests Prisma, MikroORM and Drizzle 1.0 as docs/clients/javascript.md describes them.
import assert from 'node:assert/strict';
import { execFile, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { promisify } from 'node:util';
import { testRetries } from '../libsql/faults.mjs';
import { createDatabase, nodes, post, select } from '../libsql/support.mjs';
import { insertCount, openMikroOrm, openPrisma, schema } from './instance.mjs';

const run = promisify(execFile);

for (const orm of ['prisma', 'mikroorm']) {
  test(`two processes insert with generated keys through ${orm}`, async t => {
    const urls = (await createDatabase(orm, schema)).slice(0, 2);
    const instances = urls.map(url => fork('instance.mjs', [orm, url]));
    t.after(() => instances.forEach(instance => instance.kill()));
    const ends = instances.map(instance => once(instance, 'exit'));
    await Promise.all(instances.map((instance, i) => Promise.race([once(instance, 'message'), ends[i]])));
    instances.forEach(instance => instance.send('start'));

    assert.deepEqual((await Promise.all(ends)).map(([code]) => code), [0, 0]);
    const pairs = await select(orm, 'SELECT count(*) FROM item JOIN part ON part.itemId = item.id AND part.name = item.name');
    assert.deepEqual(pairs, [[2 * insertCount]]);
  });
}

test('Prisma reports violated constraints as with a file', async () => {
  const [, url] = await createDatabase('prisma_codes', schema);
  const prisma = await openPrisma(url);
  await prisma.item.create({ data: { id: 1, code: 'taken' } });
  async function violate(db) {
    await assert.rejects(db.item.create({ data: { id: 1 } }), { code: 'P2002' });
    await assert.rejects(db.item.create({ data: { code: 'taken' } }), { code: 'P2002', message: /`code`/ });
    await assert.rejects(db.part.create({ data: { name: 'orphan', itemId: 99 } }), { code: 'P2003' });
  }

  await violate(prisma);

  // As with a file, the transaction continues after these errors.
  await prisma.$transaction(tx => violate(tx).then(() => tx.item.create({ data: { code: 'free' } })), { timeout: 60_000 });
  await prisma.$disconnect();

  const plain = await openPrisma(url, { failsOver: false });
  await assert.rejects(plain.item.create({ data: { id: 1 } }), { code: 'P2039' });
  await plain.$disconnect();
  assert.deepEqual(await select('prisma_codes', 'SELECT code FROM item ORDER BY id'), [['taken'], ['free']]);
});

// Without distdb-failover, which would hide the failures of the network.
testRetries('Prisma', async url => {
  const prisma = await openPrisma(url, { failsOver: false });
  return {
    insert: (name, beforeEnd) =>
      prisma.$transaction(tx => tx.item.create({ data: { name }, select: { id: true } }).then(beforeEnd), { timeout: 60_000 }),
    close: () => prisma.$disconnect(),
  };
});

testRetries('MikroORM', async url => {
  const orm = await openMikroOrm(url);
  return {
    insert: (name, beforeEnd) => orm.em.fork().transactional(em => em.insert('Item', { name }).then(beforeEnd)),
    // After a ROLLBACK that has not reached the node, the first BEGIN reports the loss.
    recover: () => orm.em.fork().transactional(async () => {}).catch(error => assert.match(error.message, /The transaction has ended/)),
    close: () => orm.close(),
  };
});

/** Returns a function that runs drizzle-kit for a schema whose table "posts" has the given title, and the directory of its migrations. */
async function prepareDrizzle(t, url, dialect) {
  // In this directory, so that the schema can import drizzle-orm.
  const directory = await mkdtemp('drizzle-kit-');
  t.after(() => rm(directory, { recursive: true }));
  const config = { dialect, schema: `./${directory}/schema.ts`, out: `./${directory}/out`, dbCredentials: { url } };
  await writeFile(join(directory, 'config.ts'), `export default ${JSON.stringify(config)};`);
  async function kit(title, ...args) {
    await writeFile(config.schema, `
      import { integer, sqliteTable, text } from 'drizzle-orm/sqlite-core';
      export const posts = sqliteTable('posts', { id: integer('id').primaryKey(), title: ${title}, likes: integer('likes') });
      export const comments = sqliteTable('comments', { post: integer('post').references(() => posts.id, { onDelete: 'cascade' }) });`);
    await run('node_modules/.bin/drizzle-kit', [...args, '--config', join(directory, 'config.ts')]);
  }

  return { kit, out: config.out };
}

async function addPost(database) {
  const transaction = [{ query: "INSERT INTO posts VALUES (1, 'first', 0)" }, { query: 'INSERT INTO comments VALUES (1)' }];
  assert.ok((await post(`${nodes[0]}/query`, { command: 'exec', database, transaction })).ok);
}

const describePost = `SELECT (SELECT "notnull" FROM pragma_table_info('posts') WHERE name = 'title'), likes FROM posts JOIN comments`;

for (const dialect of ['sqlite', 'turso']) {
  test(`drizzle-kit push changes a column of a parent table with the dialect ${dialect}`, async t => {
    const database = `push_${dialect}`;
    const { kit } = await prepareDrizzle(t, (await createDatabase(database))[0], dialect);
    await kit("text('title')", 'push', '--force');
    await addPost(database);
    await kit("text('title').notNull()", 'push', '--force');
    assert.deepEqual(await select(database, describePost), [[1, 0]]);
  });
}

test('distdb migrate applies the migrations of Drizzle once, although two instances start together', async t => {
  const { kit, out } = await prepareDrizzle(t, (await createDatabase('drizzle'))[0], 'sqlite');
  const migrate = () => run('distdb', ['migrate', out, '--databases', 'drizzle', '--url', nodes[0]]);
  async function generate(title, ...args) {
    await kit(title, 'generate', ...args);

    // drizzle-kit numbers a migration by the current second, so two of the same second would have no order.
    const second = Math.floor(Date.now() / 1000);
    while (Math.floor(Date.now() / 1000) === second) await setTimeout(50);
  }

  await generate("text('title')");
  await migrate();
  await addPost('drizzle');
  await generate("text('title').notNull()");
  await generate("text('title').notNull()", '--custom');
  await writeFile(join(out, (await readdir(out)).sort().at(-1), 'migration.sql'), 'UPDATE posts SET likes = likes + 1;');

  await Promise.all([migrate(), migrate()]);
  assert.deepEqual(await select('drizzle', describePost), [[1, 1]]);
});
