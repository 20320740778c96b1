export interface FailoverOptions {
  /** The addresses of the nodes, such as `http://a:8080`. Requests begin at the first, so name the master first. */
  servers: string[];
  /**
   * The addresses of the nodes of other clusters. If a database has moved to one of them (`distdb move`), its requests and their token are
   * sent there. Default: none, so that they fail with the code `moved`.
   */
  trustedServers?: string[];
  /**
   * Whether `servers` may have plain http although the client's `url` has https, and `trustedServers` although `servers` have. The token
   * is then not encrypted. Default: false.
   */
  allowDowngrade?: boolean;
  /** How long a request is repeated, in milliseconds. Default: 30,000. */
  timeoutMs?: number;
  /** How long one node may take, in milliseconds. Keep it above the nodes' `--timeout`. Default: 15,000. */
  attemptTimeoutMs?: number;
  /**
   * Whether `error.code` is SQLite's extended code, such as `SQLITE_CONSTRAINT_UNIQUE`, as with a file in `@libsql/client` 0.14.
   * Default: false, for the primary code, as with libSQL's server.
   */
  extendedCodes?: boolean;
  /** Sends each attempt, for example with a private CA. Default: the global `fetch`. */
  fetch?: typeof globalThis.fetch;
}

/** No node has given a final answer. */
export class FailoverError extends Error {
  /** `outcome_unknown` if a write of the request may have been applied; `unavailable` if none was. */
  readonly code: 'outcome_unknown' | 'unavailable';
}

/**
 * Returns a `fetch` for `createClient` of `@libsql/client`. It keeps the path of the client's `url`, and replaces its host.
 * @throws {TypeError} There is no server, an address is invalid, or `allowDowngrade` is needed.
 */
export function createFetch(options: FailoverOptions): (input: Request | string | URL, init?: RequestInit) => Promise<Response>;

/**
 * Returns an adapter for Prisma that fails over like `createFetch`, and reports errors as with a file, such as P2002 for a duplicate key.
 * @param PrismaLibSql The class from `@prisma/adapter-libsql`.
 * @param adapterOptions The second argument of its constructor.
 * @throws {TypeError} As for `createFetch`.
 */
export function createPrismaAdapter<Adapter, AdapterOptions>(
  PrismaLibSql: new (config: { url: string }, options?: AdapterOptions) => Adapter,
  options: Omit<FailoverOptions, 'extendedCodes'> & { url: string; authToken?: string },
  adapterOptions?: AdapterOptions,
): Adapter;
