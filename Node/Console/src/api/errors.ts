import type { Problem, ProblemCode } from './types'

/** An error response of a node: problem details with a stable code, and text that explains what to do. */
export class ApiError extends Error {
  constructor(
    readonly status: number,
    readonly problem: Pick<Problem, 'code' | 'title' | 'detail'> & Partial<Problem>,
  ) {
    super(problem.detail)
    this.name = 'ApiError'
  }

  get code(): ProblemCode {
    return this.problem.code
  }
}

/** A node did not respond. The request may or may not have been executed. */
export class UnreachableError extends Error {
  constructor(readonly address: string) {
    super(`${address} does not respond.`)
    this.name = 'UnreachableError'
  }
}

/** The cluster reports that a node is up, but this browser cannot connect to it. */
export class BlockedError extends Error {
  constructor(
    readonly node: number,
    cause: string,
  ) {
    super(`The cluster reports that node ${node} is up. ${cause}`)
    this.name = 'BlockedError'
  }
}

/** A file could not be saved, for a reason unrelated to the state of the node. */
export class FileError extends Error {
  constructor(
    readonly title: string,
    detail: string,
  ) {
    super(detail)
    this.name = 'FileError'
  }
}

/** True unless a node has said that it did not execute the request. An error of a proxy, or a lost response, proves nothing. */
export function mayBeDone(error: unknown): boolean {
  return !(error instanceof ApiError) || ['outcome_unknown', 'partly_applied', 'internal'].includes(error.code)
}

/** The title and explanation of any error. */
export function describe(error: unknown): { title: string; detail: string; code?: ProblemCode } {
  if (error instanceof ApiError) {
    return { title: error.problem.title, detail: error.problem.detail, code: error.code }
  }

  if (error instanceof BlockedError) {
    return { title: `This browser cannot reach node ${error.node}`, detail: error.message }
  }

  if (error instanceof UnreachableError) {
    return { title: 'Node unreachable', detail: `${error.message} Select another node, or restart this one.` }
  }

  if (error instanceof FileError) {
    return { title: error.title, detail: error.message }
  }

  return { title: 'Error', detail: error instanceof Error ? error.message : String(error) }
}
