// Each request gets an idempotency key. A node derives the key of each write and commit in the request from it, so the same request can be
// sent to any node again, and nothing is applied twice. index.d.ts describes the options.

/** Errors after which another node, or a later attempt, may succeed. */
const transientCodes = new Set(['no_quorum', 'not_ready', 'overloaded', 'repairing', 'moving', 'outcome_unknown']);

/** Network errors that occur before anything is sent. */
const unsentCodes = new Set(['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN', 'UND_ERR_CONNECT_TIMEOUT']);

/** The pause after all nodes have failed. An election takes about as long. */
const pauseMs = 200;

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
  timeoutMs = 30_000,
  attemptTimeoutMs = 15_000,
  extendedCodes = false,
  fetch = globalThis.fetch,
}) {
  const home = { origins: readOrigins('servers', servers ?? []), current: 0 };
  const trusted = trustedServers.length === 0 ? [] : readOrigins('trustedServers', trustedServers);

  // The clusters that databases have moved to.
  const forwarded = new Map();
  return async (input, init) => {
    // Some versions of the client pass the Request of another library, so only its common members are used.
    const request = typeof input === 'string' || input instanceof URL ? new Request(input, init) : input;
    const { pathname, search } = new URL(request.url);
    const body = request.method === 'POST' ? await request.text() : undefined;
    const headers = new Headers([...request.headers]);
    headers.set('idempotency-key', crypto.randomUUID());
    const database = /^\/db\/([^/]+)/.exec(pathname)?.[1].toLowerCase();
    const deadline = performance.now() + timeoutMs;
    let cluster = forwarded.get(database) ?? home;
    let [first, moveCount] = [cluster.current, 0];

    // Whether an earlier attempt may have written; and whether it may also have committed a transaction that the next one repeats.
    let [mayBeApplied, isInDoubt] = [false, false];
    for (let attempt = 0; ; attempt++) {
      const { origins } = cluster;
      const place = (first + attempt) % origins.length;
      const signal = AbortSignal.any([AbortSignal.timeout(attemptTimeoutMs), ...(request.signal ? [request.signal] : [])]);
      const answer = await send(fetch, origins[place] + pathname + search, { method: request.method, headers, body, signal });
      request.signal?.throwIfAborted();
      const target = findTarget(answer, home, trusted);
      if (target) {
        forwarded.set(database, target);
      }

      // The keys of writes have moved with the database, so the request can be repeated there. An open transaction has not moved.
      if (target && !JSON.parse(body).baton && (moveCount === 0 || performance.now() + pauseMs < deadline)) {
        if (moveCount++ > 0) {
          // Two clusters name each other while a node is behind.
          await new Promise(resolve => setTimeout(resolve, pauseMs));
        }

        isInDoubt ||= hasBegun(answer, body);
        [cluster, first, attempt] = [target, target.current, -1];
        continue;
      }

      if (cluster !== home && answer.response?.status === 401) {
        // A node that is behind does not know the database's token yet. If none knows it, the database may have moved back.
        if (attempt + 1 < origins.length) {
          continue;
        }

        forwarded.delete(database);
      }

      const failure = answer.failure ?? answer.errors.find(error => isWorthRepeating(error, answer.response, body));
      if (failure === undefined) {
        // After a failover, the client may be at a follower although the master is back. A transaction stays open there, so its
        // application must run it again; it then begins at the next node.
        const needsMaster = answer.errors.some(error => error.code === 'not_master');
        if (needsMaster && attempt + 1 < origins.length && !JSON.parse(body).baton && answer.text.startsWith('{"baton":null')) {
          mayBeApplied ||= hasBegun(answer, body);
          isInDoubt ||= isScript(body) && /(commit|end|release)\b/i.test(body);
          continue;
        }

        cluster.current = needsMaster ? (place + 1) % origins.length : place;

        // An earlier attempt can be the cause of an error, such as a duplicate key. The node checks that only for a baton's transaction.
        const suspect = isInDoubt && answer.errors.find(error => error.code !== 'STREAM_LOST' || !JSON.parse(body).baton);
        if (suspect) {
          throw new FailoverError(true, suspect);
        }

        const { status, headers: answerHeaders } = answer.response;
        const text = extendedCodes ? answer.text.replace(/"code":"\w+"(?=,"extended_code":("\w+"))/g, '"code":$1') : answer.text;
        return new Response(text, { status, headers: { 'content-type': answerHeaders.get('content-type') ?? 'text/plain' } });
      }

      isInDoubt ||= answer.failure ? !unsentCodes.has(failure.cause?.code) : failure.code === 'outcome_unknown' || hasBegun(answer, body);
      const hasTriedAll = (attempt + 1) % origins.length === 0;
      if (hasTriedAll && performance.now() + pauseMs >= deadline) {
        forwarded.delete(database);
        throw new FailoverError(isInDoubt || mayBeApplied, failure);
      }

      if (hasTriedAll) {
        await new Promise(resolve => setTimeout(resolve, pauseMs));
      }
    }
  };
}

function readOrigins(option, servers) {
  const origins = [...servers].map(server => new URL(server).origin);
  if (new Set(origins.map(origin => origin.split(':')[0])).size !== 1 || !origins[0].startsWith('http')) {
    // With both schemes, a failover could send the token without TLS.
    throw new TypeError(`"${option}" must be a list of addresses such as http://localhost:8080, either all with http or all with https.`);
  }

  return origins;
}

/** The cluster that an answer names as the new one of its database, with only its trusted nodes; undefined if there is none. */
function findTarget(answer, home, trusted) {
  const named = answer.errors?.find(error => error.code === 'moved')?.address?.split(',') ?? [];
  if (trusted.length > 0 && named.some(origin => home.origins.includes(origin))) {
    return home;
  }

  const origins = named.filter(origin => trusted.includes(origin));
  return origins.length > 0 ? { origins, current: 0 } : undefined;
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
function isWorthRepeating(error, response, body) {
  return transientCodes.has(error.code) && (!response.ok || error.code === 'outcome_unknown' || !JSON.parse(body).baton);
}
