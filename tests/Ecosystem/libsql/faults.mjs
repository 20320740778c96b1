// Tests that a transaction can be run again on the same objects after its COMMIT or ROLLBACK has failed. The failures come from a proxy.
// It has its own thread, because libSQL's native client blocks the main one during a request.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { isMainThread, parentPort, Worker } from 'node:worker_threads';
import { createDatabase, nodes, post, select } from './support.mjs';

/** What the proxy does instead of forwarding a request. Each returns the text of the response, or nothing to close the connection. */
const faults = {
  async 'the node has lost the transaction'(url, body) {
    await (await post(url.replace('cursor', 'pipeline'), { baton: body.baton, requests: [{ type: 'close' }] })).text();
    return (await post(url, body)).text();
  },

  // A node reports this only after a failure of the cluster, which would take many seconds for each client.
  async 'the transaction has read rows that were lost'(url, body) {
    const error = { code: 'STREAM_LOST', message: 'The transaction was rolled back, but has read rows that may be lost.' };
    const response = await post(url, body);
    if (url.endsWith('cursor')) {
      return `${(await response.text()).split('\n')[0]}\n${JSON.stringify({ type: 'step_error', step: 0, error })}\n`;
    }

    const answer = await response.json();
    const index = body.requests.findIndex(request => request.type !== 'describe' && /rollback/i.test(JSON.stringify(request)));
    const { result } = answer.results[index].response;
    if (result?.step_errors) {
      [result.step_results[0], result.step_errors[0]] = [null, error];
    } else {
      answer.results[index] = { type: 'error', error };
    }

    return JSON.stringify(answer);
  },

  // The node rolls the transaction back as after its time limit, so that the retry need not wait for the write lock.
  async 'the network has failed'(url, body) {
    await (await post(url.replace('cursor', 'pipeline'), { baton: body.baton, requests: [{ type: 'close' }] })).text();
  },
};

const cases = [
  ['COMMIT', 'the node has lost the transaction'],
  ['ROLLBACK', 'the node has lost the transaction'],
  ['ROLLBACK', 'the transaction has read rows that were lost'],
  ['COMMIT', 'the network has failed'],
  ['ROLLBACK', 'the network has failed'],
];

if (!isMainThread) {
  let next;
  const proxy = createServer(async (request, response) => {
    const body = await text(request);
    if (request.url === '/fault') {
      response.end(JSON.stringify(next ?? null));
      next = JSON.parse(body);
      return;
    }

    const url = nodes[1] + request.url;
    const isHit = next && new RegExp(`"sql":"${next.statement}`, 'i').test(body) && !body.includes('"describe"');
    if (isHit) {
      const { fault } = next;
      next = null;
      const answer = await faults[fault](url, JSON.parse(body));
      return answer ? response.setHeader('content-type', 'application/json').end(answer) : response.destroy();
    }

    const answer = await fetch(url, { method: request.method, body: body || undefined });
    response.writeHead(answer.status, { 'content-type': answer.headers.get('content-type') ?? 'text/plain' }).end(await answer.text());
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  parentPort.postMessage(`http://127.0.0.1:${proxy.address().port}`);
}

let started;

async function startProxy() {
  const worker = new Worker(new URL(import.meta.url));
  const [address] = await once(worker, 'message');
  worker.unref();
  return address;
}

/**
 * Adds the tests of a library. `open` gets the address of a database with the table "item", and returns these functions:
 * `insert(name, beforeEnd)` inserts a row in a transaction and calls `beforeEnd` within it, and `close()` releases the library's objects.
 * `recover()` is only for a library whose documentation in docs/clients requires a step before the retry.
 */
export function testRetries(library, open) {
  test(`${library} can run a transaction again`, async t => {
    const proxy = await (started ??= startProxy());
    const database = `retry_${library.toLowerCase().replace(/[^a-z]/g, '')}`;
    await createDatabase(database, ['CREATE TABLE item (id INTEGER PRIMARY KEY, name TEXT)']);
    const setFault = async fault => (await post(`${proxy}/fault`, fault)).json();
    const giveUp = () => assert.fail('The application gives up.');
    for (const [statement, fault] of cases) {
      await t.test(`after ${statement}, if ${fault}`, async () => {
        const { insert, recover, close } = await open(`${proxy}/db/${database}/`);
        try {
          const name = `${statement}: ${fault}`;
          await setFault({ statement, fault });
          await assert.rejects(insert(name, statement === 'COMMIT' ? () => {} : giveUp));
          assert.equal(await setFault(null), null, 'the fault has happened');

          await recover?.();
          await insert(name, () => {});

          // If the library had lost track of its state, this would not be a transaction.
          await assert.rejects(insert(name, giveUp), /gives up/);
          assert.deepEqual(await select(database, `SELECT count(*) FROM item WHERE name = '${name}'`), [[1]]);
        } finally {
          await close();
        }
      });
    }
  });
}
