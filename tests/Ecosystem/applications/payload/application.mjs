// Each item is a document with an array. Payload writes that into two tables, by default without a transaction.
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { sqliteAdapter } from '@payloadcms/db-sqlite';
import { buildConfig, getPayload } from 'payload';
import { createFetch } from '../../../../Clients/JavaScript/index.js';

const servers = process.env.APP_SERVERS?.split(',');
const client = servers
  ? { url: servers[0], fetch: createFetch({ servers, extendedCodes: true }) }
  : { url: `file:${process.env.APP_FILE}` };
const fields = [
  { name: 'name', type: 'text', unique: true },
  { name: 'tags', type: 'array', fields: [{ name: 'tag', type: 'text' }] },
];
const payload = await getPayload({
  config: buildConfig({
    secret: crypto.randomUUID(),
    telemetry: false,
    typescript: { autoGenerate: false },
    collections: [{ slug: 'posts', fields }],
    // Only the first instance creates the tables.
    db: sqliteAdapter({ client, push: process.env.APP_INSTANCE === '0', busyTimeout: servers ? undefined : 30_000 }),
  }),
});
const create = name => payload.create({ collection: 'posts', data: { name, tags: [{ tag: 'a' }, { tag: 'b' }] } });

// Payload recognizes a duplicate only by SQLite's extended code.
const taken = await create(`taken-${process.env.APP_INSTANCE}`);
await assert.rejects(create(taken.name), { name: 'ValidationError' });

async function answer(request) {
  if (request.url !== '/find') {
    return create(request.url.split('/').at(-1));
  }

  await json(request);
  const { docs } = await payload.find({ collection: 'posts', pagination: false });
  assert.deepEqual(docs.filter(post => post.tags.length !== 2), [], 'no document is stored in part');
  return docs.map(post => post.name);
}

createServer((request, response) =>
  answer(request).then(
    result => response.end(JSON.stringify(result)),
    error => {
      console.error(error);
      response.writeHead(500).end();
    },
  ),
).listen(new URL(process.env.ASPNETCORE_URLS).port, '127.0.0.1');
