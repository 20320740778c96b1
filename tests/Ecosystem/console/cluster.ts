import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, openSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { request as httpRequest } from 'node:http'
import { request as httpsRequest } from 'node:https'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** The native build in NATIVE_DISTDB, or else the regular one. */
const program = process.env.NATIVE_DISTDB
  ? [process.env.NATIVE_DISTDB]
  : ['dotnet', join(import.meta.dirname, '../../../bin/Debug/net11.0/distdb.dll')]

/** A cluster of real processes on free ports, with a temporary data folder. */
export class Cluster {
  #nodes: (ChildProcess | undefined)[] = []

  private constructor(
    private readonly basePort: number,
    private readonly size: number,
    private readonly folder: string,
    private readonly environment: Record<string, string>,
    /** The options and the CA for TLS, or null for HTTP. */
    private readonly tls: Tls | null,
  ) {}

  /**
   * Starts all nodes and waits until they are ready.
   * @param size The number of nodes, including the master.
   * @param environment Additional environment variables for the nodes.
   * @param hasTls True to use TLS, with a CA that the system does not trust.
   */
  static async start(size = 3, environment: Record<string, string> = {}, hasTls = false): Promise<Cluster> {
    const folder = mkdtempSync(join(tmpdir(), 'distdb-console-'))
    const cluster = new Cluster(await freePorts(size + 1), size, folder, environment, hasTls ? makeTls(folder) : null)
    for (let id = 0; id < size; id++) {
      cluster.startNode(id)
    }

    for (let id = 0; id < size; id++) {
      await cluster.whenReady(id)
    }

    return cluster
  }

  /** The address of a node. */
  url(id: number): string {
    return `${this.tls ? 'https' : 'http'}://127.0.0.1:${this.basePort + id}`
  }

  /** Starts a node. The id after those of the first nodes has a free port too, and adds a node to the cluster. */
  startNode(id: number): void {
    const log = openSync(this.#log(id), 'a')
    const role = id === 0 ? ['master'] : ['node', String(id)]
    const place = ['--base-port', String(this.basePort), '--data', join(this.folder, 'data')]
    const joining = id < this.size ? [] : ['--join', this.url(0)]
    const [file = '', ...first] = program
    this.#nodes[id] = spawn(file, [...first, ...role, String(this.size - 1), ...place, ...joining, ...(this.tls?.options ?? [])], {
      stdio: ['ignore', log, log],
      env: { ...process.env, ...this.environment },
    })
  }

  /** Kills a node, as in a power failure. */
  async kill(id: number): Promise<void> {
    const node = this.#nodes[id]
    if (node && node.exitCode === null && node.signalCode === null) {
      const exit = once(node, 'exit')
      node.kill('SIGKILL')
      await exit
    }
  }

  /** Restarts a node without its outbox while some work runs, so that other writes come first. */
  async withoutOutbox(id: number, work: () => Promise<void>): Promise<void> {
    const restart = async (from: string, to: string) => {
      await this.kill(id)
      for (const suffix of ['', '-wal']) {
        renameSync(join(this.folder, 'data', `node-${id}`, from + suffix), join(this.folder, 'data', `node-${id}`, to + suffix))
      }

      this.startNode(id)
    }
    await restart('outbox.db', 'aside.db')
    await work()
    await restart('aside.db', 'outbox.db')
    await this.whenReady(id)
  }

  /** Suspends a node without closing its connections, like a hypervisor. */
  freeze(id: number): void {
    this.#nodes[id]?.kill('SIGSTOP')
  }

  /** Resumes a frozen node. */
  thaw(id: number): void {
    this.#nodes[id]?.kill('SIGCONT')
  }

  async whenReady(id: number): Promise<void> {
    await until(
      `node ${id} is ready`,
      async () => (await this.get(id, '/health/ready')).isOk,
      () => readFileSync(this.#log(id), 'utf8').slice(-2000),
    )
  }

  /** Sends a command to a node, by default node 0, and returns the response. Throws an exception if that is an error. */
  async send(command: Record<string, unknown>, id = 0): Promise<{ rows?: unknown[][] }> {
    const { isOk, text } = await this.#request(id, '/query', 'POST', JSON.stringify(command))
    if (!isOk) {
      throw new Error(`${JSON.stringify(command)}: ${text}`)
    }

    return JSON.parse(text) as { rows?: unknown[][] }
  }

  exec(query: string, params: unknown[] = []): Promise<{ rows?: unknown[][] }> {
    return this.send({ command: 'exec', query, params })
  }

  /** Runs a tool of distdb on this cluster. Throws an exception if it fails. */
  runTool(...args: string[]): void {
    const [file = '', ...first] = program
    execFileSync(file, [...first, ...args, '--url', this.url(0)])
  }

  /** Sends a GET request to a node. */
  get(id: number, path: string): Promise<Answer> {
    return this.#request(id, path, 'GET')
  }

  async stop(): Promise<void> {
    await Promise.all(this.#nodes.map((_, id) => this.kill(id)))
    rmSync(this.folder, { recursive: true, force: true })
  }

  /** Sends a request with node:http, because fetch does not support a custom CA. */
  #request(id: number, path: string, method: string, body?: string): Promise<Answer> {
    return new Promise((done, fail) => {
      const url = this.url(id) + path
      const options = { method, agent: false as const }
      const request = this.tls ? httpsRequest(url, { ...options, ca: this.tls.ca }) : httpRequest(url, options)
      request.once('error', fail)
      request.once('response', response => {
        const { statusCode = 0 } = response
        response
          .toArray()
          .then(
            pieces => done({ isOk: statusCode >= 200 && statusCode < 300, text: Buffer.concat(pieces as Buffer[]).toString() }),
            fail,
          )
      })
      request.end(body)
    })
  }

  #log(id: number): string {
    return join(this.folder, `node-${id}.log`)
  }
}

/** The response of a node. */
interface Answer {
  isOk: boolean
  text: string
}

interface Tls {
  options: string[]
  ca: string
}

/** Creates a CA and a certificate for localhost. */
function makeTls(folder: string): Tls {
  const at = (name: string) => join(folder, name)
  const openssl = (...args: string[]) => execFileSync('openssl', args, { stdio: ['ignore', 'ignore', 'pipe'] })
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes']
  writeFileSync(at('extensions'), 'subjectAltName=DNS:localhost,IP:127.0.0.1\nextendedKeyUsage=serverAuth\n')
  openssl('req', '-x509', ...key, '-keyout', at('ca.key'), '-out', at('ca.pem'), '-days', '2', '-subj', '/CN=DistDb test CA')
  openssl('req', ...key, '-keyout', at('node.key'), '-out', at('request'), '-subj', '/CN=localhost')
  const ca = ['-CA', at('ca.pem'), '-CAkey', at('ca.key'), '-CAcreateserial']
  openssl('x509', '-req', '-in', at('request'), ...ca, '-days', '2', '-extfile', at('extensions'), '-out', at('node.pem'))
  return { options: ['--cert', at('node.pem'), '--key', at('node.key'), '--ca', at('ca.pem')], ca: readFileSync(at('ca.pem'), 'utf8') }
}

/** Waits until a condition is true. An exception counts as false. */
async function until(what: string, holds: () => Promise<boolean>, explain: () => string): Promise<void> {
  const deadline = Date.now() + 60_000
  while (!(await holds().catch(() => false))) {
    if (Date.now() > deadline) {
      throw new Error(`Timed out waiting until ${what}.\n${explain()}`)
    }

    await new Promise(done => setTimeout(done, 100))
  }
}

/** Finds consecutive free ports in this worker's range (docs/testing.md), and returns the first one. */
async function freePorts(count: number): Promise<number> {
  for (;;) {
    const first = 15_000 + 500 * Number(process.env.TEST_PARALLEL_INDEX) + Math.floor(Math.random() * (500 - count))
    const free = await Promise.all(Array.from({ length: count }, (_, i) => isFree(first + i)))
    if (free.every(Boolean)) {
      return first
    }
  }
}

function isFree(port: number): Promise<boolean> {
  return new Promise(done => {
    const server = createServer()
    server.once('error', () => done(false))
    server.listen(port, '127.0.0.1', () => server.close(() => done(true)))
  })
}
