// Tests where the package in Clients/JavaScript sends the requests for a database that has moved from "home" to the nodes b1 and b2. The
// answers are scripted, because real nodes cannot be made to lag at an exact moment; move.mjs uses real ones.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFetch } from '../../../Clients/JavaScript/index.js';

const problem = (status, code, more) => () => Response.json({ code, message: code, ...more }, { status });
const result = (baton, item) => () => Response.json({ baton, results: [item] });
const ok = (baton = null) => result(baton, { type: 'ok' });
const moved = address => problem(421, 'moved', { address });
const missing = result(null, { type: 'error', error: { code: 'no_such_database' } });
const unauthorized = problem(401, 'unauthorized');
const down = () => Promise.reject(new TypeError('fetch failed', { cause: { code: 'ECONNREFUSED' } }));

/** A client that has followed its database. `answers` has a function for each node, and `post` returns the nodes that got the request. */
async function follow(timeoutMs = 30_000) {
  const answers = { home: moved('http://b1,http://b2'), b1: ok(), b2: ok() };
  let sent;
  const fetch = createFetch({
    servers: ['http://home'],
    trustedServers: ['http://b1', 'http://b2'],
    timeoutMs,
    fetch: async (url, { body }) => {
      const node = new URL(url).hostname;
      sent.push({ node, baton: JSON.parse(body).baton });
      return answers[node]();
    },
  });
  const post = async (baton = null) => {
    sent = [];
    const response = await fetch('http://home/db/shop/v2/pipeline', { method: 'POST', body: JSON.stringify({ baton, requests: [] }) });
    return { status: response.status, body: await response.json(), sent, nodes: sent.map(request => request.node) };
  };
  assert.deepEqual((await post()).nodes, ['home', 'b1']);
  return { answers, post };
}

for (const [name, failure] of Object.entries({ down, unauthorized, missing })) {
  test(`the route stays after the failure "${name}" if home is gone or has forgotten the database`, async () => {
    for (const home of [down, unauthorized, missing]) {
      const { answers, post } = await follow(0);
      Object.assign(answers, { home, b1: failure, b2: failure });
      await (failure === down ? assert.rejects(post(), { code: 'unavailable' }) : post());

      Object.assign(answers, { b1: ok(), b2: ok() });
      assert.match((await post()).nodes.join(), /^b\d$/);
    }
  });

  test(`the client returns after the failure "${name}" if home serves the database`, async () => {
    const { answers, post } = await follow(0);
    Object.assign(answers, { home: ok(), b1: failure, b2: failure });
    await (failure === down ? assert.rejects(post(), { code: 'unavailable' }) : post());

    assert.deepEqual((await post()).nodes, ['home']);
  });
}

test('a stream stays in its cluster when the route changes', async () => {
  const { answers, post } = await follow();
  answers.b1 = ok('there');
  const there = (await post()).body.baton;
  Object.assign(answers, { home: ok('here'), b1: moved('http://home') });
  const here = (await post()).body.baton;
  assert.deepEqual((await post(there)).sent, [{ node: 'b1', baton: 'there' }]);

  Object.assign(answers, { home: moved('http://b1,http://b2'), b1: ok() });
  await post();
  assert.deepEqual((await post(here)).sent, [{ node: 'home', baton: 'here' }]);
});

test('the end of a token during a request is reported as an unknown outcome', async () => {
  const { answers, post } = await follow();
  const message = 'This applies to the current statement; earlier ones of the request may have been committed.';
  Object.assign(answers, { b1: problem(401, 'unauthorized', { message }), b2: unauthorized });

  assert.equal((await post()).body.message, message);
});

test('a node that does not know the token yet is tolerated after the failure of another', async () => {
  const { answers, post } = await follow();
  const ofFirst = [problem(503, 'not_ready'), ok()];
  Object.assign(answers, { b1: () => ofFirst.shift()(), b2: unauthorized });

  const { status, nodes } = await post();
  assert.deepEqual([status, nodes], [200, ['b1', 'b2', 'b1']]);
});

test('sequential requests share one session of keys, unless a stream is open or an outcome is unknown', async () => {
  const keys = [];
  let answer;
  const fetch = createFetch({
    servers: ['http://home'],
    timeoutMs: 1,
    fetch: async (_, { headers }) => {
      keys.push(/^_distdb_([0-9a-f]{32})_(\d+)$/.exec(headers.get('idempotency-key')).slice(1));
      return answer();
    },
  });
  const post = (baton, next) => {
    answer = next;
    return fetch('http://home/v2/pipeline', { method: 'POST', body: JSON.stringify({ baton }) });
  };

  await post(null, ok());
  await post(null, ok('open'));
  await post('open', ok());
  await assert.rejects(post(null, problem(504, 'outcome_unknown')));
  await post(null, ok());

  const sessions = [...new Set(keys.map(([session]) => session))];
  const used = new Set(keys.map(([session, number]) => `${sessions.indexOf(session)}:${number}`));
  assert.deepEqual([...used], ['0:1', '0:2', '1:1', '1:2', '0:3']);
});
