// An application with Prisma or MikroORM. As a process of its own, it inserts items with their parts when its parent tells it to start.
// Usage: node instance.mjs prisma|mikroorm URL
import { once } from 'node:events';
import { EntitySchema } from '@mikro-orm/core';
import { PrismaLibSql } from '@prisma/adapter-libsql';
import { runExample } from '../libsql/support.mjs';
import generated from './node_modules/.generated/index.js';

export const insertCount = 40;

export const schema = [
  'CREATE TABLE item (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT, code TEXT UNIQUE)',
  'CREATE TABLE part (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL, itemId INTEGER NOT NULL REFERENCES item)',
];

function importModule(name) {
  const common = { id: { type: 'number', primary: true }, name: { type: 'string' } };
  const item = new EntitySchema({ name: 'Item', properties: { ...common } });
  const owner = { kind: 'm:1', entity: () => item, fieldName: 'itemId' };
  const part = new EntitySchema({ name: 'Part', properties: { ...common, item: owner } });
  const own = { './entities.js': { entities: [item, part] }, './generated/prisma/client': generated };
  return own[name] ?? import(name === 'distdb-failover' ? '../../../Clients/JavaScript/index.js' : name);
}

export const openMikroOrm = url => runExample('MikroORM', 'orm', url, importModule);

export const openPrisma = (url, { failsOver = true } = {}) =>
  failsOver ? runExample('Prisma', 'prisma', url, importModule) : new generated.PrismaClient({ adapter: new PrismaLibSql({ url }) });

const inserters = {
  async prisma(url) {
    const prisma = await openPrisma(url);
    await prisma.item.count();
    return name => prisma.item.create({ data: { name, parts: { create: { name } } } });
  },
  async mikroorm(url) {
    const orm = await openMikroOrm(url);
    return name => {
      const em = orm.em.fork();
      em.create('Part', { name, item: em.create('Item', { name }) });
      return em.flush();
    };
  },
};

if (process.send) {
  const insert = await inserters[process.argv[2]](process.argv[3]);
  process.send('ready');
  await once(process, 'message');
  for (let i = 0; i < insertCount; i++) {
    await insert(crypto.randomUUID());
  }

  process.exit();
}
