// What the tests of the suites "libsql" and "orms" share. It imports no package, because each suite has its own.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';

const master = new URL(process.env.DISTDB_URL);

/** The addresses of the three nodes, beginning with the master. */
export const nodes = [0, 1, 2].map(n => `http://${master.hostname}:${Number(master.port) + n}`);

export function post(url, body) {
  return fetch(url, { method: 'POST', body: JSON.stringify(body) });
}

async function send(node, body) {
  const response = await post(`${node}/query`, body);
  const text = await response.text();
  assert.ok(response.ok, text);
  return JSON.parse(text);
}

/** Creates a database with a schema, and returns its address on each node. */
export async function createDatabase(database, schema = []) {
  await send(nodes[0], { command: 'create_db', database });
  if (schema.length > 0) {
    await send(nodes[0], { command: 'exec', database, transaction: schema.map(query => ({ query })) });
  }

  // After a strong read, a node has the database.
  await Promise.all(nodes.map(node => send(node, { command: 'query', database, query: 'SELECT 1', consistency: 'strong' })));
  return nodes.map(node => `${node}/db/${database}/`);
}

/** Returns the rows of a query as arrays. */
export async function select(database, query) {
  return (await send(nodes[0], { command: 'query', database, query, consistency: 'strong' })).rows;
}

/** Runs the JavaScript example under a heading of docs/clients/javascript.md, and returns the value of an expression after it. */
export async function runExample(heading, expression, url, importModule) {
  const page = readFileSync(new URL('../../../docs/clients/javascript.md', import.meta.url), 'utf8');
  const code = /```js\n(.*?)```/s
    .exec(page.slice(page.indexOf(`# ${heading}\n`)))[1]
    .replace(/^import (\{.*?\}) from ('.*?');/gm, 'const $1 = await importModule($2);')
    .replace(/^import (\w+) from ('.*?');/gm, 'const { default: $1 } = await importModule($2);')
    .replace(/^const servers = .*/m, `const servers = ${JSON.stringify([new URL(url).origin])};`)
    .replace(/'http:\/\/localhost:8080'/g, `'${url}'`);
  const AsyncFunction = runExample.constructor;
  return new AsyncFunction('importModule', `${code}\nreturn ${expression};`)(importModule);
}
