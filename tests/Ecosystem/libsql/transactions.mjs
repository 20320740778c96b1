// Tests that the transactions of libSQL's clients, and of the libraries that use them, behave as they do with a file.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createClient } from '@libsql/client';
import { connect } from '@tursodatabase/serverless';
import { createDatabase as createDb0 } from 'db0';
import libsqlConnector from 'db0/connectors/libsql/node';
import { kysely } from 'db0/integrations/kysely';
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/libsql';
import Database from 'libsql';
import { createClient as createStatelessClient } from 'libsql-stateless-easy';
import { createStore } from 'tinybase';
import { createLibSqlPersister } from 'tinybase/persisters/persister-libsql';
import { EntitySchema } from 'typeorm';
import { testRetries } from './faults.mjs';
import { createDatabase, runExample, select } from './support.mjs';

const item = ['CREATE TABLE item (id INTEGER PRIMARY KEY, name TEXT)'];
const insertOf = name => `INSERT INTO item (name) VALUES ('${name}')`;

test('transaction control fails if its connection ends with the call', async () => {
  const [, url] = await createDatabase('lone', item);
  const db = createClient({ url });
  for (const begin of ['BEGIN', 'BEGIN IMMEDIATE', 'SAVEPOINT a']) {
    await assert.rejects(db.execute(begin), /without COMMIT or ROLLBACK/);
    await assert.rejects(db.executeMultiple(`${begin}; ${insertOf('unfinished')}`), /without COMMIT or ROLLBACK/);
  }

  await assert.rejects(db.execute('ROLLBACK'), /no transaction is active/);
  await assert.rejects(db.execute('COMMIT'), /no transaction is active/);
  await assert.rejects(db.batch([insertOf('undone'), 'SELECT missing'], 'write'), /no such column/);

  // The Kysely integration of db0 sends each statement of a transaction with execute().
  const transaction = kysely(createDb0(libsqlConnector({ url }))).transaction();
  await assert.rejects(transaction.execute(tx => tx.insertInto('item').values({ name: 'db0' }).execute()), /without COMMIT or ROLLBACK/);
  assert.deepEqual(await select('lone', 'SELECT name FROM item'), []);
});

test('libsql-stateless-easy accepts an address with or without its last slash', async () => {
  const [, url] = await createDatabase('stateless', item);
  for (const address of [url, url.slice(0, -1), `${url}strong/`]) {
    const db = createStatelessClient({ url: address });
    await db.execute(insertOf('one'));
    await db.batch([insertOf('two'), insertOf('three')], 'write');
  }

  assert.deepEqual(await select('stateless', 'SELECT count(*) FROM item'), [[9]]);
});

test('TinyBase loads the changes of another instance', { timeout: 120_000 }, async () => {
  const urls = await createDatabase('tinybase');
  const failure = Promise.withResolvers();
  const options = { mode: 'json', autoLoadIntervalSeconds: 0.05 };
  const open = url => createLibSqlPersister(createStore(), createClient({ url }), options, undefined, failure.reject);
  const [writer, reader] = urls.slice(0, 2).map(open);
  const save = price => writer.getStore().setValue('price', price) && writer.save();
  async function changePrices() {
    await save(1);
    await reader.startAutoLoad();
    for (const price of [2, 3]) {
      const loaded = new Promise(resolve => reader.getStore().addValueListener('price', resolve));
      await save(price);
      await loaded;
      assert.equal(reader.getStore().getValue('price'), price);
    }
  }

  await Promise.race([changePrices(), failure.promise]).finally(() => reader.destroy());
});

const columns = { id: { type: Number, primary: true, generated: true }, name: { type: String } };
const entities = [new EntitySchema({ name: 'item', columns })];
const importModule = name => (name === './entities.js' ? { entities } : import(name));

test('TypeORM saves an entity after an insert', async () => {
  const [, url] = await createDatabase('typeorm_save', item);
  const source = await runExample('TypeORM', 'source', url, importModule);
  const items = source.getRepository('item');
  await items.insert({ name: 'inserted' });
  await items.save({ name: 'saved' });
  await items.save({ ...(await items.findOneBy({ id: 1 })), name: 'changed' });
  await source.destroy();
  assert.deepEqual(await select('typeorm_save', 'SELECT name FROM item ORDER BY id'), [['changed'], ['saved']]);
});

testRetries('@libsql/client', url => {
  const db = createClient({ url });
  return {
    async insert(name, beforeEnd) {
      const transaction = await db.transaction('write');
      try {
        await transaction.execute(insertOf(name));
        beforeEnd();
        await transaction.commit();
      } finally {
        await transaction.rollback();
      }
    },
    close: () => db.close(),
  };
});

testRetries('@tursodatabase/serverless', url => {
  const db = connect({ url });
  return {
    insert: db.transaction(async (name, beforeEnd) => {
      await db.exec(insertOf(name));
      beforeEnd();
    }),
    close: () => db.close(),
  };
});

testRetries('libsql', url => {
  const db = new Database(url, {});
  const insert = db.transaction((name, beforeEnd) => {
    db.prepare(insertOf(name)).run();
    beforeEnd();
  });
  return { insert: async (...args) => insert(...args), recover: () => db.inTransaction && db.exec('ROLLBACK'), close: () => db.close() };
});

testRetries('Drizzle', url => {
  const db = drizzle(createClient({ url }));
  return {
    insert: (name, beforeEnd) => db.transaction(tx => tx.run(sql.raw(insertOf(name))).then(beforeEnd)),
    close: () => db.$client.close(),
  };
});

testRetries('Kysely', async url => {
  const db = await runExample('Kysely', 'db', url, importModule);
  return {
    insert: (name, beforeEnd) => db.transaction().execute(tx => tx.insertInto('item').values({ name }).execute().then(beforeEnd)),
    close: () => db.destroy(),
  };
});

testRetries('Knex', async url => {
  const db = await runExample('Knex', 'db', url, importModule);
  return { insert: (name, beforeEnd) => db.transaction(tx => tx('item').insert({ name }).then(beforeEnd)), close: () => db.destroy() };
});

testRetries('TypeORM', async url => {
  const [source, finishRollback] = await runExample('TypeORM', '[source, finishRollback]', url, importModule);
  return {
    insert: (name, beforeEnd) => source.transaction(manager => manager.insert('item', { name }).then(beforeEnd)),
    recover: finishRollback,
    close: () => source.destroy(),
  };
});
