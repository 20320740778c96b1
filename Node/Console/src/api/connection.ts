import { ApiError, BlockedError, FileError, UnreachableError } from './errors'
import { parseJson, toJson } from './json'
import { explainBlocked, isPageAt } from './origins'
import { isAllowed, limitConnections } from './policy'
import { readEvents } from './stream'
import { upload } from './upload'
import { withLastingId } from './writeIds'
import type { ClusterStatus, Problem } from './types'

/** Timeouts for connecting to the event stream, and between its events. Nodes send two events per second. */
const connectMs = 2000
const silenceMs = 3000

/** Longer than a node's default time limit, so that the node reports a timeout first. */
const requestMs = 60_000

/**
 * The `timeout_ms` for statements that may process a large table; send them with `isLong`. Not more, because a write blocks all others
 * of its database.
 */
export const longTimeoutMs = 600_000

/** How long the cluster may take to report that a node has stopped. Until then, a node that does not respond may be up or down. */
const reportMs = 2000

/** The delay before all nodes are tried again. */
const pauseMs = 1000

export type Phase =
  /** No node has responded yet. */
  | 'connecting'
  /** A node sends the status of the cluster. */
  | 'live'
  /** No node responds. The page keeps retrying. */
  | 'lost'
  /** The cluster requires a token. */
  | 'signed_out'

/** An immutable snapshot of the connection and the cluster status. */
export interface ConnectionState {
  readonly phase: Phase
  /** The origin of the connected node, or null until one has responded. */
  readonly base: string | null
  /** The id of the connected node. */
  readonly node: number | null
  readonly cluster: ClusterStatus | null
  /** When `cluster` was received, as returned by performance.now(). */
  readonly heardAt: number
  /** The last automatic failover to another node, until the node that failed has returned. */
  readonly moved: { readonly from: number; readonly to: number } | null
  /** Why the page could not switch to the node that the user selected, if that node is up. */
  readonly blocked: BlockedError | null
  /** Whether the page shows data that a node has returned without a majority: `old` during the outage, and `outdated` after it. */
  readonly freshness: 'current' | 'old' | 'outdated'
}

export interface RequestOptions {
  method?: 'GET' | 'POST' | 'PUT' | 'DELETE'
  body?: unknown
  /** A file to send instead of `body`. It is not read into memory. */
  file?: Blob
  /** The `Idempotency-Key` of a request with a file. */
  key?: string
  /** Called with the number of bytes of the file that were sent. */
  onProgress?: (bytes: number) => void
  /** The origin of the node. Defaults to the connected node, or another one if that fails. */
  base?: string
  signal?: AbortSignal
  /** The media type of the response. Defaults to JSON. */
  accept?: string
  /** Reads a successful response. By default, it is read completely and parsed as JSON. */
  read?: (response: Response) => Promise<unknown>
  /** No timeout: the request only ends early by the signal, or if the connected node stops sending events. */
  isLong?: boolean
}

/**
 * The connection to the cluster: an event stream with the status of all nodes, and requests. If the node fails, it switches to another one
 * and repeats the requests that are safe to repeat: reads, and writes with an `id`.
 */
export class Connection {
  #state: ConnectionState = {
    phase: 'connecting',
    base: null,
    node: null,
    cluster: null,
    heardAt: 0,
    moved: null,
    blocked: null,
    freshness: 'current',
  }
  #token: string | null
  #listeners = new Set<() => void>()
  /** Aborts the current event stream. */
  #stream: AbortController | null = null
  /** Abort the pending requests of each node, by its origin. */
  #requests = new Map<string, AbortController>()
  /** The node that the user selected, until it is connected. */
  #wanted: string | null = null
  #woken = Promise.withResolvers<void>()

  constructor(
    private readonly home: string,
    token: string | null,
  ) {
    this.#token = token
  }

  get state(): ConnectionState {
    return this.#state
  }

  /** For useSyncExternalStore. */
  readonly subscribe = (listener: () => void): (() => void) => {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Sets the token for all further requests; null for none. */
  setToken(token: string | null): void {
    this.#token = token
    this.#set({ phase: 'connecting' })
    this.moveTo(this.#state.base ?? this.home)
  }

  /** Switches to a node that the user selected. */
  moveTo(base: string): void {
    this.#wanted = base
    this.forgetBlocked()
    this.#stream?.abort()
    this.#woken.resolve()
    this.#woken = Promise.withResolvers<void>()
  }

  /** Hides the notice about the last failover. */
  forgetMove(): void {
    this.#set({ moved: null })
  }

  /** Hides the notice about a selected node that the page cannot reach. */
  forgetBlocked(): void {
    this.#set({ blocked: null })
  }

  /** Keeps an event stream open, as long as the page is. */
  async run(): Promise<never> {
    const failed = new Set<string>()
    for (;;) {
      if (this.#state.phase === 'signed_out') {
        await this.#woken.promise
        failed.clear()
      }

      const base = this.#candidates().find(b => !failed.has(b) || b === this.#wanted)
      if (base === undefined) {
        this.#set({ phase: 'lost', cluster: this.#state.cluster && withoutContact(this.#state.cluster) })
        await Promise.race([this.#woken.promise, new Promise(done => setTimeout(done, pauseMs))])
        failed.clear()
        continue
      }

      const isChosen = this.#wanted === base
      this.#wanted = null
      if (await this.#listen(base, isChosen)) {
        failed.clear()
        this.#set({ phase: this.#state.phase === 'live' ? 'connecting' : this.#state.phase })
      } else if (isChosen && base !== this.#state.base) {
        void this.#findBlocked(base).then(blocked => this.#set({ blocked }))
      }

      // A node that the user has left has not failed, so the page can return to it.
      if (this.#wanted === null) {
        failed.add(base)
      }
    }
  }

  /**
   * Sends a request and returns the parsed response. Without a majority, a read returns the node's own data, and sets `freshness`.
   * @throws ApiError The node rejected the request.
   * @throws UnreachableError No node responded, or the given one did not.
   * @throws BlockedError The node given in `options.base` is up, but this browser cannot connect to it.
   */
  async request<T>(path: string, options: RequestOptions = {}): Promise<T> {
    try {
      return await this.#failOver<T>(path, options)
    } catch (error) {
      const local = error instanceof ApiError && error.code === 'no_quorum' ? asLocalRead(path, options) : null
      if (local === null) {
        throw error
      }

      // If the statement turns out to be a write, the missing majority is the real cause of its failure.
      const answer = await this.#failOver<T>(...local).catch((refusal: unknown) => {
        throw refusal instanceof ApiError && refusal.code === 'bad_request' ? error : refusal
      })
      this.#set({ freshness: 'old' })
      return answer
    }
  }

  /** Sends a command that writes. If the user repeats it before its outcome is known, it is still executed only once. */
  write<T>(command: object, options: RequestOptions = {}): Promise<T> {
    return withLastingId(toJson(command), id => this.request<T>('/query', { ...options, method: 'POST', body: { ...command, id } }))
  }

  async #failOver<T>(path: string, options: RequestOptions): Promise<T> {
    if (options.base !== undefined || !mayBeSentAgain(options)) {
      // Through a tunnel, the connected node is not reachable at its address as a member.
      const { cluster, node, base } = this.#state
      const isConnected = cluster?.nodes.some(m => m.id === node && originOf(m.address) === options.base)
      return this.#send<T>((isConnected ? base : options.base) ?? base ?? this.home, path, options)
    }

    let failure: unknown
    for (const base of this.#candidates()) {
      try {
        return await this.#send<T>(base, path, options)
      } catch (error) {
        if (options.signal?.aborted || !isAboutTheNode(error)) {
          throw error
        }

        failure ??= error
      }
    }

    throw failure
  }

  /** Nodes to try, in order: the selected one, the current one, reachable ones, all others that the page's policy allows. */
  #candidates(): string[] {
    const members = this.#state.cluster?.nodes ?? []
    const others = [...members].sort((a, b) => Number(b.reachable) - Number(a.reachable)).map(m => originOf(m.address))
    return [...new Set([this.#wanted, this.#state.base, ...others.filter(isAllowed), this.home].filter(base => base !== null))]
  }

  /** Reads the event stream of a node until it ends. Returns true if there was at least one event. */
  async #listen(base: string, isChosen: boolean): Promise<boolean> {
    const stream = new AbortController()
    this.#stream = stream
    const patience = setTimeout(() => stream.abort(), connectMs)
    let isLive = false
    let hasEnded = false
    try {
      const response = await fetch(`${base}/events`, { headers: this.#headers(), signal: stream.signal, cache: 'no-store' })
      clearTimeout(patience)
      if (response.status === 401) {
        this.#set({ phase: 'signed_out' })
      } else if (response.ok && response.body) {
        const onData = (data: string) => {
          isLive = true
          this.#heard(base, JSON.parse(data) as ClusterStatus, isChosen)
        }
        await readEvents(response.body, onData, silenceMs)
        hasEnded = true
      }
    } catch {
      // Whether rejected, interrupted, timed out or aborted: the next node is tried.
    } finally {
      clearTimeout(patience)
      stream.abort()
      this.#stream = null
    }

    if (this.#wanted === null && !hasEnded && this.#state.phase !== 'signed_out') {
      // The node may be frozen, so do not let its requests wait for their timeouts. If it ended the stream or rejected the token, it still
      // responds, and a response may contain a new token.
      this.#requests.get(base)?.abort()
      this.#requests.delete(base)
    }

    return isLive
  }

  #heard(base: string, cluster: ClusterStatus, isChosen: boolean): void {
    const { node } = this.#state
    if (node === null) {
      limitConnections(originsOf(cluster))
    }

    const hasMoved = node !== null && node !== cluster.node && !isChosen
    const reachableIn = (status: ClusterStatus | null) => status?.nodes.find(m => m.id === this.#state.moved?.from)?.reachable
    const hasReturned = reachableIn(this.#state.cluster) === false && reachableIn(cluster) === true
    this.#set({
      phase: 'live',
      base,
      node: cluster.node,
      cluster,
      heardAt: performance.now(),
      ...(this.#state.freshness === 'old' && cluster.leader !== null && { freshness: 'outdated' }),
      ...(hasReturned && { moved: null }),
      ...(hasMoved && { moved: { from: node, to: cluster.node } }),
    })
  }

  /** After a request to another node has failed, finds out whether only this browser cannot reach it. Returns null if not. */
  async #findBlocked(base: string): Promise<BlockedError | null> {
    const findIfUp = () => this.#state.cluster?.nodes.find(m => originOf(m.address) === base && m.reachable)
    const probe = fetch(`${base}/health/live`, { signal: AbortSignal.timeout(connectMs), cache: 'no-store' })
    const responds = await probe.then(
      () => true,
      () => false,
    )
    if (responds) {
      return null
    }

    for (const end = performance.now() + reportMs; findIfUp() && performance.now() < end; ) {
      await new Promise(done => setTimeout(done, 100))
    }

    const member = findIfUp()
    return member && this.#state.phase === 'live'
      ? new BlockedError(member.id, explainBlocked(base, originsOf(this.#state.cluster)))
      : null
  }

  async #send<T>(base: string, path: string, options: RequestOptions): Promise<T> {
    const isToOtherNode = options.base !== undefined && base !== this.#state.base
    const requests = this.#requests.get(base) ?? new AbortController()
    this.#requests.set(base, requests)
    const signals = [
      requests.signal,
      ...(options.isLong ? [] : [AbortSignal.timeout(requestMs)]),
      ...(options.signal ? [options.signal] : []),
    ]
    const token = this.#token
    let response: Response
    let text: string
    try {
      const signal = AbortSignal.any(signals)
      const headers = { ...this.#headers(), ...(options.key !== undefined && { 'Idempotency-Key': options.key }) }
      response = options.file
        ? await upload(base + path, options.file, headers, signal, options.onProgress)
        : await fetch(base + path, {
            method: options.method ?? 'GET',
            headers: {
              ...headers,
              ...(options.body === undefined ? {} : { 'Content-Type': 'application/json' }),
              ...(options.accept === undefined ? {} : { Accept: options.accept }),
            },
            body: options.body === undefined ? null : toJson(options.body),
            signal,
            cache: 'no-store',
          })
      if (response.ok && options.read) {
        return (await options.read(response)) as T
      }

      text = await response.text()
    } catch (error) {
      if (options.signal?.aborted || error instanceof FileError) {
        throw error
      }

      throw (isToOtherNode ? await this.#findBlocked(base) : null) ?? new UnreachableError(base)
    }

    if (response.ok) {
      return (text === '' ? undefined : parseJson(text)) as T
    }

    const error = new ApiError(response.status, withMasterState(problemOf(base, response, text), this.#state.cluster))
    if (error.status === 401 && this.#state.phase === 'live' && token === this.#token) {
      this.#set({ phase: 'signed_out' })
      this.#stream?.abort()
    }

    throw error
  }

  #headers(): Record<string, string> {
    // A node converts local time in SQL only for a client that runs in UTC.
    const zone = { 'Time-Zone': Intl.DateTimeFormat().resolvedOptions().timeZone }
    return this.#token === null ? zone : { ...zone, Authorization: `Bearer ${this.#token}` }
  }

  #set(change: Partial<ConnectionState>): void {
    this.#state = { ...this.#state, ...change }
    for (const listener of this.#listeners) {
      listener()
    }
  }
}

/** A member's address as an origin. */
export function originOf(address: string): string {
  return address.replace(/\/+$/, '')
}

/** The origins of all members. */
export function originsOf(cluster: ClusterStatus | null): string[] {
  return (cluster?.nodes ?? []).map(m => originOf(m.address))
}

/** What remains true of a status when no node responds: the members. */
function withoutContact(cluster: ClusterStatus): ClusterStatus {
  return { ...cluster, leader: null, checks: [], nodes: cluster.nodes.map(m => ({ ...m, reachable: false })) }
}

function mayBeSentAgain({ method = 'GET', body }: RequestOptions): boolean {
  if (method === 'GET') {
    return true
  }

  const command = body as { id?: unknown; command?: unknown } | undefined
  return command?.id !== undefined || command?.command === 'search'
}

/** The lists that have the parameter `consistency`. */
const lists = ['/databases', '/saved-queries', '/tokens', '/cluster/settings']

/** The same request with the consistency `local`, if it may be a read with the default consistency; otherwise null. */
function asLocalRead(path: string, options: RequestOptions): [string, RequestOptions] | null {
  if (options.body === undefined) {
    const isList = (options.method ?? 'GET') === 'GET' && lists.includes(path.split('?')[0]!)
    return isList ? [`${path}${path.includes('?') ? '&' : '?'}consistency=local`, options] : null
  }

  const { command, consistency = 'leased' } = options.body as { command?: unknown; consistency?: unknown }
  const read = command === 'run' ? 'query' : command
  return consistency === 'leased' && (read === 'query' || read === 'search')
    ? [path, { ...options, body: { ...options.body, command: read, consistency: 'local' } }]
    : null
}

/** True if another node may be able to process the request. */
function isAboutTheNode(error: unknown): boolean {
  return error instanceof UnreachableError || (error instanceof ApiError && (error.code === 'not_ready' || error.code === 'repairing'))
}

/** Nodes advise to send a schema change to the master. That is impossible while it is down, or through a tunnel to another node. */
function withMasterState(problem: Problem, cluster: ClusterStatus | null): Problem {
  const master = cluster?.nodes.find(n => n.role === 'master')
  if (problem.code === 'not_master' && master?.reachable && !isPageAt(originsOf(cluster))) {
    const cause = explainBlocked(originOf(master.address), originsOf(cluster))
    return {
      ...problem,
      title: 'This browser cannot reach the master',
      detail: `Only the master may change the schema, so nothing was done. The cluster reports that node ${master.id} is up. ${cause}`,
    }
  }

  return problem.code === 'not_master' && master?.reachable === false
    ? {
        ...problem,
        title: 'The master is down',
        detail:
          `Only the master may change the schema, and node ${master.id} does not respond. Nothing was done. ` +
          'Start it, or make another node the master on the Master page.',
      }
    : problem
}

function problemOf(base: string, response: Response, text: string): Problem {
  try {
    const problem = JSON.parse(text) as Problem
    if (typeof problem.code === 'string' && typeof problem.detail === 'string') {
      return problem
    }
  } catch {
    // The response is from a proxy, not from a node.
  }

  return {
    type: 'about:blank',
    title: 'Unexpected response',
    status: response.status,
    detail:
      `${base} returned HTTP ${response.status} ${response.statusText} without details. ` +
      'Check the proxy between this page and the node.',
    code: 'internal',
  }
}
