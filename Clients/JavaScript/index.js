// Each request gets an idempotency key. A node derives the key of each write and commit in the request from it, so the same request can be
// sent to any node again, and nothing is applied twice. index.d.ts describes the options.

/** The retryable errors of `ErrorKind.cs`, except `not_master`: this client does not turn to the master. */
const transientCodes = new Set(['no_quorum', 'not_ready', 'overloaded', 'repairing', 'moving', 'outcome_unknown']);

/** Network errors that occur before anything is sent. */
const unsentCodes = new Set(['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN', 'UND_ERR_CONNECT_TIMEOUT']);

/** The pause after all nodes have failed. An election takes about as long. */
const pauseMs = 200;

/** Copies of a process that were restored from one snapshot must not continue the same sessions. Their clocks jump ahead. */
const sessionIdleMaxMs = 10_000;

/** Streams whose clients have abandoned them never end, so only this many open ones are remembered. */
const openStreamsMax = 10_000;

/** How long a request that has failed in another cluster asks `servers` for its database. They may be gone. */
const searchTimeoutMs = 2_000;

/** SQLite's numbers for the codes of the errors that Prisma distinguishes. */
const rawCodes = {
  SQLITE_BUSY: 5,
  SQLITE_BUSY_SNAPSHOT: 517,
  SQLITE_CONSTRAINT_CHECK: 275,
  SQLITE_CONSTRAINT_FOREIGNKEY: 787,
  SQLITE_CONSTRAINT_NOTNULL: 1299,
  SQLITE_CONSTRAINT_PRIMARYKEY: 1555,
  SQLITE_CONSTRAINT_TRIGGER: 1811,
  SQLITE_CONSTRAINT_UNIQUE: 2067,
};

export class FailoverError extends Error {
  name = 'FailoverError';

  constructor(mayBeApplied, cause) {
    const state = mayBeApplied
      ? 'The outcome is unknown: each write of the request was applied once or not at all. Check before you repeat it.'
      : 'Nothing was done; try again when the nodes are up.';
    super(`No DistDb node gave a final answer (${cause.cause?.message ?? cause.message}). ${state}`, { cause });
    this.code = mayBeApplied ? 'outcome_unknown' : 'unavailable';
  }
}

export function createFetch({
  servers,
  trustedServers = [],
  allowDowngrade = false,
  timeoutMs = 30_000,
  attemptTimeoutMs = 15_000,
  extendedCodes = false,
  fetch = globalThis.fetch,
}) {
  const home = { origins: readOrigins('servers', servers ?? []), current: 0 };
  const trusted = trustedServers.length === 0 ? [] : readOrigins('trustedServers', trustedServers);
  checkEncryption('servers', home.origins[0], 'trustedServers', trusted[0]);

  function checkEncryption(fromOption, from, toOption, to) {
    if (!allowDowngrade && from.startsWith('https:') && to?.startsWith('http:')) {
      const problem = `"${fromOption}" uses https, but "${toOption}" uses http, so the token would be sent in plain text.`;
      throw new TypeError(`${problem} Use https, or set "allowDowngrade".`);
    }
  }

  // The clusters that databases have moved to, by their lists of nodes and by database.
  const [clusters, forwarded] = [new Map(), new Map()];

  /** The cluster that an answer names as the new one of its database, with only its trusted nodes; undefined if there is none. */
  function findTarget(answer) {
    const named = answer.errors?.find(error => error.code === 'moved')?.address?.split(',') ?? [];
    if (trusted.length > 0 && named.some(origin => home.origins.includes(origin))) {
      return home;
    }

    const origins = named.filter(origin => trusted.includes(origin));
    if (origins.length > 0 && !clusters.has(origins.join())) {
      clusters.set(origins.join(), { origins, current: 0 });
    }

    return clusters.get(origins.join());
  }

  /**
   * Asks `servers` for a database that may have moved back. The known route stays unless they serve it or name an address: if they were
   * shut down or have forgotten the move, nothing else leads to the database.
   */
  async function findAgain(database, headers) {
    const body = JSON.stringify({ requests: [{ type: 'execute', stmt: { sql: 'SELECT 1' } }, { type: 'close' }] });
    const init = { method: 'POST', headers: new Headers(headers), body, signal: AbortSignal.timeout(searchTimeoutMs) };
    init.headers.delete('idempotency-key');
    const answers = await Promise.all(home.origins.map(origin => send(fetch, `${origin}/db/${database}/v2/pipeline`, init)));
    const isServed = answers.some(answer => answer.response?.ok && answer.errors.length === 0);
    const found = isServed ? home : answers.map(findTarget).find(Boolean);
    if (found) {
      forwarded.set(database, found);
    }
  }

  // The keys are numbered within sessions, so a database stores a few rows for each concurrent request instead of one for each write. A
  // session has one request at a time. While a stream is open, its sessions are not reused, because its commit may need their keys.
  const [idleSessions, sessionsOfStreams] = [[], new Map()];

  function takeSession() {
    const idle = idleSessions.pop();
    const isFresh = idle && Date.now() - idle.atMs < sessionIdleMaxMs;
    return isFresh ? { id: idle.id, number: idle.number + 1 } : { id: crypto.randomUUID().replaceAll('-', ''), number: 1 };
  }

  /** Takes back the sessions of a stream after a final answer. */
  function releaseSessions(sessions, baton) {
    if (baton === undefined) {
      sessions.forEach(session => idleSessions.push({ ...session, atMs: Date.now() }));
    } else if (sessionsOfStreams.set(baton, sessions).size > openStreamsMax) {
      sessionsOfStreams.delete(sessionsOfStreams.keys().next().value);
    }
  }

  return async (input, init) => {
    // Some versions of the client pass the Request of another library, so only its common members are used.
    const request = typeof input === 'string' || input instanceof URL ? new Request(input, init) : input;
    const { origin, pathname, search } = new URL(request.url);
    checkEncryption('url', origin, 'servers', home.origins[0]);
    const { body, hasBaton, baton, owner } = readBody(request.method === 'POST' ? await request.text() : undefined);
    const headers = new Headers([...request.headers]);
    const [session, sessions] = [takeSession(), sessionsOfStreams.get(baton) ?? []];
    sessionsOfStreams.delete(baton);
    sessions.push(session);
    headers.set('idempotency-key', `_distdb_${session.id}_${session.number}`);
    const database = (/^\/db\/([^/]+)/.exec(pathname)?.[1] ?? headers.get('x-namespace'))?.toLowerCase();
    const deadline = performance.now() + timeoutMs;
    let cluster = (hasBaton ? clusters.get(owner) : forwarded.get(database)) ?? home;
    let [first, moveCount, refusalCount] = [cluster.current, 0, 0];

    // Whether an earlier attempt may have written; and whether it may also have committed a transaction that the next one repeats.
    let [mayBeApplied, isOutcomeUnknown] = [false, false];
    for (let attempt = 0; ; attempt++) {
      const { origins } = cluster;
      const place = (first + attempt) % origins.length;
      const signal = AbortSignal.any([AbortSignal.timeout(attemptTimeoutMs), ...(request.signal ? [request.signal] : [])]);
      const answer = await send(fetch, origins[place] + pathname + search, { method: request.method, headers, body, signal });
      request.signal?.throwIfAborted();
      refusalCount = cluster !== home && isTokenUnknown(answer) ? refusalCount + 1 : 0;
      const target = findTarget(answer);
      if (target) {
        forwarded.set(database, target);
      }

      // The keys of writes have moved with the database, so the request can be repeated there. An open transaction has not moved.
      if (target && !hasBaton && (moveCount === 0 || performance.now() + pauseMs < deadline)) {
        if (moveCount++ > 0) {
          // Two clusters name each other while a node is behind.
          await new Promise(resolve => setTimeout(resolve, pauseMs));
        }

        isOutcomeUnknown ||= hasBegun(answer, body);
        [cluster, first, attempt] = [target, target.current, -1];
        continue;
      }

      // A node that is behind does not know the database's token yet. Only a refusal by all nodes in a row is final.
      const mayBeBehind = refusalCount > 0 && refusalCount < origins.length;
      const failure = answer.failure ?? answer.errors.find(error => mayBeBehind || isWorthRepeating(error, answer.response, hasBaton));
      if (failure === undefined) {
        // After a failover, the client may be at a follower although the master is back. A transaction stays open there, so its
        // application must run it again; it then begins at the next node.
        const needsMaster = answer.errors.some(error => error.code === 'not_master');
        if (needsMaster && attempt + 1 < origins.length && !hasBaton && answer.text.startsWith('{"baton":null')) {
          mayBeApplied ||= hasBegun(answer, body);
          isOutcomeUnknown ||= isScript(body) && /(commit|end|release)\b/i.test(body);
          continue;
        }

        cluster.current = needsMaster ? (place + 1) % origins.length : place;
        if (cluster !== home && answer.errors.some(error => error.code === 'unauthorized' || error.code === 'no_such_database')) {
          await findAgain(database, headers);
        }

        // An earlier attempt can be the cause of an error, such as a duplicate key. The node checks that only for a baton's transaction.
        const suspect = isOutcomeUnknown && answer.errors.find(error => error.code !== 'STREAM_LOST' || !hasBaton);
        if (suspect) {
          throw new FailoverError(true, suspect);
        }

        if (answer.response.ok && answer.errors.every(error => error.code.startsWith('SQLITE_'))) {
          releaseSessions(sessions, /^\{"baton":"([^"]+)/.exec(answer.text)?.[1]);
        }

        const { status, headers: answerHeaders } = answer.response;
        const text = extendedCodes ? answer.text.replace(/"code":"\w+"(?=,"extended_code":("\w+"))/g, '"code":$1') : answer.text;
        const marked = cluster === home ? text : text.replace(/^\{"baton":"/, start => `${start}${origins.join()} `);
        return new Response(marked, { status, headers: { 'content-type': answerHeaders.get('content-type') ?? 'text/plain' } });
      }

      isOutcomeUnknown ||= answer.failure ? !unsentCodes.has(failure.cause?.code) : failure.code === 'outcome_unknown' || hasBegun(answer, body);
      const hasTriedAll = (attempt + 1) % origins.length === 0;
      if (hasTriedAll && performance.now() + pauseMs >= deadline) {
        if (cluster !== home) {
          await findAgain(database, headers);
        }

        throw new FailoverError(isOutcomeUnknown || mayBeApplied, failure);
      }

      if (hasTriedAll) {
        await new Promise(resolve => setTimeout(resolve, pauseMs));
      }
    }
  };
}

export function createPrismaAdapter(PrismaLibSql, { url, authToken, ...options }, adapterOptions) {
  class Adapter extends PrismaLibSql {
    createClient(config) {
      const client = addRawCodes(super.createClient(config), ['execute', 'executeMultiple']);
      const begin = client.transaction.bind(client);
      client.transaction = async mode => addRawCodes(await begin(mode), ['execute']);
      return client;
    }
  }

  return new Adapter({ url, authToken, fetch: createFetch({ ...options, extendedCodes: true }) }, adapterOptions);
}

/**
 * Prisma recognizes an error by its `rawCode`, which libSQL's client sets only for a file. A `fetch` cannot add it, because the client
 * copies only the message and the code from a response. So this replaces some methods of a client or transaction.
 */
function addRawCodes(target, methods) {
  for (const name of methods) {
    const method = target[name].bind(target);
    target[name] = (...args) =>
      method(...args).catch(error => {
        error.rawCode ??= rawCodes[error.code];
        throw error;
      });
  }

  return target;
}

function readOrigins(option, servers) {
  const origins = [...servers].map(server => new URL(server).origin);
  if (new Set(origins.map(origin => origin.split(':')[0])).size !== 1 || !origins[0].startsWith('http')) {
    // With both schemes, a failover could send the token without TLS.
    throw new TypeError(`"${option}" must be a list of addresses such as http://localhost:8080, either all with http or all with https.`);
  }

  if ([...servers].some((server, i) => new URL(server).href !== `${origins[i]}/`)) {
    // If a path such as /db/shop/ were ignored, the requests would change "main".
    throw new TypeError(`The addresses in "${option}" cannot have a path or a user. Name the database in the client's "url".`);
  }

  return origins;
}

/**
 * A stream must stay in the cluster where it began, even if another request has found a new route meanwhile. So the batons that the client
 * gets from other clusters begin with the list of their nodes. Returns that list as `owner`, and the body without it.
 */
function readBody(text) {
  const [found, key, owner, baton] = /("baton":\s*")(?:([^" ]+) )?(?=([^"]*))/.exec(text ?? '') ?? [];
  return { body: owner ? text.replace(found, key) : text, hasBaton: found !== undefined, baton, owner };
}

/**
 * Whether a node has refused the token before it has executed anything. If the token ends during a request, the node says that earlier
 * statements may have been committed; the refusal of another node must not replace that answer.
 */
function isTokenUnknown({ response, text }) {
  return response?.status === 401 && !text.includes('may have been committed');
}

/** Makes one attempt. Returns the response with its text and errors; or a failure if no node has answered, such as that of a proxy. */
async function send(fetch, url, init) {
  try {
    const response = await fetch(url, init);
    const text = await response.text();
    const errors = response.headers.get('content-type')?.includes('json') && text.includes('"code"') ? findErrors(text) : [];
    const isOfNode = response.status < 500 || errors.length > 0;
    return isOfNode ? { response, text, errors } : { failure: new Error(`HTTP ${response.status}`) };
  } catch (failure) {
    return { failure };
  }
}

/** Whether some statements of an attempt may have succeeded. The answer to a script does not say which of them has failed. */
function hasBegun({ response, text }, body) {
  return response.ok && (text.includes('"affected_row_count"') || isScript(body));
}

function isScript(body) {
  return body.includes('"type":"sequence"');
}

/** The errors of a whole request, of the items of a pipeline, of the steps of a batch, and of the lines of a cursor. */
function findErrors(text) {
  return text
    .trim()
    .split('\n')
    .map(line => JSON.parse(line))
    .flatMap(answer => answer.results ?? [answer])
    .flatMap(item => [item, item.error, ...(item.response?.result?.step_errors ?? [])])
    .filter(error => typeof error?.code === 'string');
}

/**
 * A node ends a transaction whose request arrives again after its answer. So with a baton, only an unknown outcome is worth that: the next
 * node then finds out whether the transaction was committed.
 */
function isWorthRepeating(error, response, hasBaton) {
  return transientCodes.has(error.code) && (!response.ok || error.code === 'outcome_unknown' || !hasBaton);
}
