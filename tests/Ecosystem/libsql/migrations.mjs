// Runs the migrations of real tools on a cluster. Each creates a parent and a child table, and then changes the parent's columns. For this,
// SQLite requires replacing the table. The child's rows refer to the parent with ON DELETE CASCADE, and must remain. Prints the tests that
// passed.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createClient } from '@libsql/client';
import { LibsqlDialect } from '@libsql/kysely-libsql';
import { PrismaLibSql } from '@prisma/adapter-libsql';
import { drizzle } from 'drizzle-orm/libsql';
import { migrate } from 'drizzle-orm/libsql/migrator';
import knex from 'knex';
import { Kysely } from 'kysely';

const require = createRequire(import.meta.url);
const url = process.env.DISTDB_URL;
const dataFolder = process.argv[2];
const client = createClient({ url });
const run = promisify(execFile);

/** Runs a test in its own database, because some tools read all tables. */
async function check(name, test) {
  const database = name.toLowerCase().replace(/[^a-z]/g, '');
  const created = await fetch(`${url}/query`, { method: 'POST', body: JSON.stringify({ command: 'create_db', database, if_not_exists: true }) });
  assert.equal(created.status, 200);
  const started = performance.now();
  await test(`${url}/db/${database}/`);
  console.log(`${name}: passed (${Math.round(performance.now() - started)} ms)`);
}

/** Asserts that a table has one row with these values. */
async function assertRow(db, table, expected) {
  const { rows } = await db.execute(`SELECT * FROM ${table}`);
  assert.deepEqual(rows.map(row => ({ ...row })), [expected]);
}

await check('foreign keys off', async base => {
  const db = createClient({ url: base });
  await db.migrate(['CREATE TABLE p(id INTEGER PRIMARY KEY)', 'CREATE TABLE c(p REFERENCES p(id) ON DELETE CASCADE)', 'INSERT INTO p VALUES (1)', 'INSERT INTO c VALUES (1)']);
  const rebuild = ['CREATE TABLE new_p(id INTEGER PRIMARY KEY, name)', 'INSERT INTO new_p(id) SELECT id FROM p', 'DROP TABLE p', 'ALTER TABLE new_p RENAME TO p'];

  // Each execute() uses its own connection, so the setting would be lost.
  await assert.rejects(db.execute('PRAGMA foreign_keys=OFF'), /none follow.*migrate\(\).*executeMultiple\(\)/);
  await db.migrate(rebuild);
  await assertRow(db, 'c', { p: 1 });
  await db.executeMultiple(`PRAGMA foreign_keys=OFF; BEGIN; ${rebuild.join('; ')}; COMMIT; PRAGMA foreign_keys=ON`);
  await assertRow(db, 'c', { p: 1 });
  await db.batch(['PRAGMA foreign_keys=OFF', ...rebuild], 'write');
  await assertRow(db, 'c', { p: 1 });
});

await check('drizzle-kit', async base => {
  // In this folder, so that the schema can import drizzle-orm. The path is relative, because drizzle-kit does not support absolute ones.
  const folder = await mkdtemp('drizzle-kit-');
  try {
    const kit = async (...args) => {
      const { stdout, stderr } = await run(process.execPath, ['node_modules/drizzle-kit/bin.cjs', ...args, '--config', join(folder, 'config.ts')]);
      return stdout + stderr;
    };
    const schema = (post, extra = '') => writeFile(join(folder, 'schema.ts'), `
      import { integer, sqliteTable, text } from 'drizzle-orm/sqlite-core';
      export const posts = sqliteTable('posts', { id: integer('id').primaryKey({ autoIncrement: true }), ${post} });
      export const comments = sqliteTable('comments', { id: integer('id').primaryKey(), post: integer('post').references(() => posts.id, { onDelete: 'cascade' }) });
      ${extra}`);
    const config = dialect => writeFile(join(folder, 'config.ts'), `
      export default { dialect: '${dialect}', schema: './${folder}/schema.ts', out: './${folder}/out', dbCredentials: { url: '${base}' } };`);
    const db = createClient({ url: base });

    // "generate" writes SQL files, which the application's migrator runs.
    await config('sqlite');
    await schema(`title: text('title')`);
    assert.match(await kit('generate'), /Your SQL migration file/);
    await migrate(drizzle(db), { migrationsFolder: join(folder, 'out') });
    await db.batch([`INSERT INTO posts(title) VALUES ('first')`, 'INSERT INTO comments(post) VALUES (1)'], 'write');
    await schema(`title: text('title').notNull()`);
    assert.match(await kit('generate'), /Your SQL migration file/);
    await migrate(drizzle(db), { migrationsFolder: join(folder, 'out') });
    await assertRow(db, 'comments', { id: 1, post: 1 });
    await assertRow(db, 'posts', { id: 1, title: 'first' });

    // "push" compares the schema with the tables of the database, and "pull" describes them.
    await config('turso');
    const firstTags = `export const tags = sqliteTable('tags', { name: text('name') });`;
    await schema(`title: text('title').notNull(), likes: integer('likes')`, firstTags);
    assert.match(await kit('push', '--force'), /Changes applied/);
    assert.match(await kit('push', '--force'), /No changes detected/);
    await assertRow(db, 'posts', { id: 1, title: 'first', likes: null });
    await assertRow(db, 'comments', { id: 1, post: 1 });
    await kit('pull');
    const pulled = await readFile(join(folder, 'out', 'schema.ts'), 'utf8');
    assert.deepEqual([...pulled.matchAll(/sqliteTable\("(\w+)"/g)].map(m => m[1]).sort(), ['comments', 'posts', 'tags']);

    // To change a column, the dialect "turso" uses an extension of libSQL, and "sqlite" replaces the table.
    const failedPush = () => kit('push', '--force').catch(error => error.stdout + error.stderr);
    const tags = `export const tags = sqliteTable('tags', { name: text('name').default('new') });`;
    await db.execute(`INSERT INTO tags VALUES ('old')`);
    await schema(`title: text('title').notNull(), likes: integer('likes')`, tags);
    assert.match(await failedPush(), /extension of libSQL.*dialect "sqlite"/);
    await config('sqlite');
    assert.match(await kit('push', '--force'), /Changes applied/);
    await assertRow(db, 'tags', { name: 'old' });
    assert.equal((await db.execute('INSERT INTO tags DEFAULT VALUES RETURNING name')).rows[0].name, 'new');

    // "push" sends each statement on its own connection. So replacing a parent table would delete the child's rows.
    await schema(`title: text('title'), likes: integer('likes')`, tags);
    assert.match(await failedPush(), /PRAGMA foreign_keys = OFF.*none follow/);
    await assertRow(db, 'posts', { id: 1, title: 'first', likes: null });
    await assertRow(db, 'comments', { id: 1, post: 1 });
  } finally {
    await rm(folder, { recursive: true });
  }
});

await check('Prisma', async base => {
  // Migrations as "prisma migrate" generates them. The command itself is not used, because it downloads programs.
  const db = await new PrismaLibSql({ url: base }).connect();
  await db.executeScript(`
    -- CreateTable
    CREATE TABLE "User" ("id" INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT, "email" TEXT NOT NULL);
    -- CreateTable
    CREATE TABLE "Post" ("id" INTEGER NOT NULL PRIMARY KEY, "authorId" INTEGER NOT NULL,
      CONSTRAINT "Post_authorId_fkey" FOREIGN KEY ("authorId") REFERENCES "User" ("id") ON DELETE CASCADE ON UPDATE CASCADE);
    -- CreateIndex
    CREATE UNIQUE INDEX "User_email_key" ON "User"("email");
    INSERT INTO "User"("email") VALUES ('ann');
    INSERT INTO "Post" VALUES (1, 1);`);
  await db.executeScript(`
    -- RedefineTables
    PRAGMA defer_foreign_keys=ON;
    PRAGMA foreign_keys=OFF;
    CREATE TABLE "new_User" ("id" INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT, "email" TEXT NOT NULL, "name" TEXT);
    INSERT INTO "new_User" ("email", "id") SELECT "email", "id" FROM "User";
    DROP TABLE "User";
    ALTER TABLE "new_User" RENAME TO "User";
    CREATE UNIQUE INDEX "User_email_key" ON "User"("email");
    PRAGMA foreign_keys=ON;
    PRAGMA defer_foreign_keys=OFF;`);
  await db.dispose();
  await assertRow(createClient({ url: base }), 'Post', { id: 1, authorId: 1 });
  await assertRow(createClient({ url: base }), 'User', { id: 1, email: 'ann', name: null });
});

await check('knex', async base => {
  const db = knex({ client: require('@libsql/knex-libsql'), connection: { filename: base }, useNullAsDefault: true, pool: { min: 0, max: 2 } });
  await db.schema.createTable('parent', t => { t.increments('id'); t.string('name', 10); });
  await db.schema.createTable('child', t => { t.integer('parent').references('parent.id').onDelete('CASCADE'); });
  await db('parent').insert({ name: 'ann' });
  await db('child').insert({ parent: 1 });
  await db.schema.alterTable('parent', t => { t.string('name', 50).notNullable().alter(); });
  await db.schema.alterTable('parent', t => { t.dropColumn('name'); });
  assert.deepEqual([await db('child'), await db('parent')], [[{ parent: 1 }], [{ id: 1 }]]);
  await db.destroy();
});

await check('Kysely', async base => {
  const db = new Kysely({ dialect: new LibsqlDialect({ url: base }) });
  await db.schema.createTable('person').addColumn('id', 'integer', c => c.primaryKey().autoIncrement()).addColumn('name', 'text').execute();
  await db.schema.alterTable('person').renameColumn('name', 'full_name').execute();
  const tables = await db.introspection.getTables();
  assert.deepEqual(tables.map(t => [t.name, t.columns.map(c => c.name)]), [['person', ['id', 'full_name']]]);
  await db.destroy();
});

await check('TypeORM', async base => {
  require('reflect-metadata');
  const { DataSource, Table, TableColumn, TableForeignKey } = require('typeorm');
  const Database = require('libsql');
  class Remote extends Database {
    constructor() {
      super(base, {});
    }
  }

  class Tables1700000000000 {
    async up(runner) {
      const id = { name: 'id', type: 'integer', isPrimary: true, isGenerated: true, generationStrategy: 'increment' };
      await runner.createTable(new Table({ name: 'user', columns: [id, { name: 'name', type: 'varchar' }] }));
      await runner.createTable(new Table({ name: 'photo', columns: [id, { name: 'owner', type: 'integer' }] }));
      await runner.createForeignKey('photo', new TableForeignKey({ columnNames: ['owner'], referencedTableName: 'user', referencedColumnNames: ['id'], onDelete: 'CASCADE' }));
      await runner.query(`INSERT INTO user(name) VALUES ('ann')`);
      await runner.query('INSERT INTO photo(owner) VALUES (1)');
    }
  }

  class Change1700000000001 {
    async up(runner) {
      await runner.changeColumn('user', 'name', new TableColumn({ name: 'full_name', type: 'varchar', isNullable: true }));
    }
  }

  const source = new DataSource({ type: 'better-sqlite3', database: ':memory:', driver: Remote, migrations: [Tables1700000000000, Change1700000000001] });
  await source.initialize();
  assert.equal((await source.runMigrations()).length, 2);
  assert.deepEqual([await source.query('SELECT * FROM photo'), await source.query('SELECT * FROM user')], [[{ id: 1, owner: 1 }], [{ id: 1, full_name: 'ann' }]]);
  await source.destroy();
});

await check('SQLAlchemy', async base => {
  // The statements of MetaData.create_all() and of reflection, as SQLAlchemy 2 sends them.
  const db = createClient({ url: base });
  for (const schema of ['main', 'temp']) {
    assert.deepEqual((await db.execute(`PRAGMA ${schema}.table_info("users")`)).rows, []);
  }

  await db.batch(['\nCREATE TABLE users (\n\tid INTEGER NOT NULL, \n\tname VARCHAR(30) NOT NULL, \n\tPRIMARY KEY (id), \n\tUNIQUE (name)\n)\n\n'], 'write');
  const names = await db.execute(`SELECT name FROM sqlite_master WHERE type='table' AND name NOT LIKE 'sqlite~_%' ESCAPE '~' ORDER BY name`);
  assert.deepEqual(names.rows.map(r => r.name), ['users']);
  assert.deepEqual((await db.execute('PRAGMA main.table_xinfo("users")')).rows.map(r => r.name), ['id', 'name']);
  const text = await db.execute(`SELECT sql FROM  (SELECT * FROM sqlite_master UNION ALL   SELECT * FROM sqlite_temp_master) WHERE name = 'users' AND type in ('table', 'view')`);
  assert.match(text.rows[0].sql, /^CREATE TABLE users/);
  const [index] = (await db.execute('PRAGMA main.index_list("users")')).rows;
  assert.deepEqual((await db.execute(`PRAGMA main.index_info("${index.name}")`)).rows.map(r => r.name), ['name']);
  for (const pragma of ['PRAGMA main.foreign_key_list("users")', 'PRAGMA read_uncommitted']) {
    await db.execute(pragma);
  }
});

// This test must be the last one, because it kills the master.
await check('drizzle while the master is down', async base => {
  const address = new URL(base);
  address.port = Number(address.port) + 2;
  // A strong read makes the other node catch up with what was done at the master.
  const catchUp = () => fetch(new URL('/query', address), { method: 'POST', body: JSON.stringify({ command: 'query', query: 'SELECT 1', consistency: 'strong' }) });
  const db = createClient({ url: address.href });
  await catchUp();
  await assert.rejects(db.execute('CREATE TABLE no(a)'), /Only the master may change the schema/);
  const changed = await fetch(`${url}/cluster/settings`, { method: 'PUT', body: JSON.stringify({ schema_changes: 'forward' }) });
  assert.equal(changed.status, 200);
  assert.equal((await catchUp()).status, 200);
  const masterProcess = Number(await readFile(join(dataFolder, 'node-0', 'node.lock'), 'utf8'));
  assert.ok(masterProcess > 0);
  process.kill(masterProcess, 'SIGKILL');
  // If the master was the leader, this waits for the next one.
  assert.equal((await catchUp()).status, 200);
  await migrate(drizzle(db), { migrationsFolder: 'drizzle' });
  assert.equal((await db.execute('SELECT count(*) AS n FROM __drizzle_migrations')).rows[0].n, 2);
});

client.close();
