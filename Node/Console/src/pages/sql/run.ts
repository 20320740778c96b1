import { longTimeoutMs, type Connection } from '../../api/connection'
import { ApiError, mayBeDone, UnreachableError } from '../../api/errors'
import { toJson } from '../../api/json'
import { newId } from '../../components/newId'
import { columnsOf, type Result } from '../../components/sqlValues'
import { readAnswer, type Answer } from '../../api/readAnswer'
import type { Parameters } from './parameters'
import { isSchemaChange, type ScriptPart, type StatementText } from '../../components/statements'

/** With `tentative`, writes may wait in the node's outbox, and reads see them. */
export type Consistency = 'leased' | 'local' | 'strong' | 'tentative'

/** The destination of statements. */
export interface Target {
  readonly database: string
  /** The origin of a node, or null for the connected one. */
  readonly base: string | null
  readonly consistency: Consistency
}

/** The state or result of a statement. */
export type Outcome =
  | { readonly kind: 'waiting' | 'running' | 'skipped' | 'undone' }
  | { readonly kind: 'failed'; readonly error: unknown }
  | {
      readonly kind: 'done'
      /** The rows, if the statement returns any. */
      readonly result: Result | null
      /** Null for reads. */
      readonly rowsAffected: number | null
      readonly lastInsertId: number | null
      readonly cut: Answer['cut']
    }

/** Metadata of a response. */
export interface Answered {
  readonly node: number
  readonly index: number
  /** The execution time on the node. Null if the response is incomplete. */
  readonly elapsedMs: number | null
  /** True if it is a write that waits in the node's outbox. */
  readonly isTentative: boolean
}

export interface StatementRun {
  readonly statement: StatementText
  /** The parameter values, if any. */
  readonly params: Parameters | undefined
  /** The idempotency key, so that a repeated statement is executed only once. The statements of a transaction share it. */
  readonly id: string
  readonly isInTransaction: boolean
  readonly outcome: Outcome
  readonly answered: Answered | null
}

/** Statements that were started together. */
export interface Run {
  readonly target: Target
  readonly statements: readonly StatementRun[]
  /** True if another node rejected a schema change, so that the statements were sent to the master. */
  readonly isSentToMaster?: boolean
}

/** Ends a run early. */
export interface RunControl {
  /** Aborts the current request. */
  readonly request: AbortController
  /** True to send no further statement. */
  isStopped: boolean
}

/**
 * Creates a run. No statement is sent yet.
 * @param last The previous run. If it ended without an outcome and the user repeats those statements, they keep their id.
 */
export function newRun(
  parts: readonly ScriptPart[],
  paramsOf: (statement: StatementText) => Parameters | undefined,
  target: Target,
  last: Run | undefined,
): Run {
  const isUnsettled = ({ outcome }: StatementRun) => outcome.kind === 'failed' && mayBeDone(outcome.error)
  let unsettled = last?.target.database === target.database ? last.statements.filter(isUnsettled) : []
  const takeId = (statements: readonly StatementText[]) => {
    const [first] = unsettled
    if (!first || toJson(unsettled.map(s => [s.statement.text, s.params])) !== toJson(statements.map(s => [s.text, paramsOf(s)]))) {
      return newId()
    }

    unsettled = []
    return first.id
  }
  return {
    target,
    statements: parts.flatMap(({ statements, isTransaction }) => {
      const id = takeId(statements)
      return statements.map<StatementRun>(statement => ({
        statement,
        params: paramsOf(statement),
        id,
        isInTransaction: isTransaction,
        outcome: { kind: 'waiting' },
        answered: null,
      }))
    }),
  }
}

/** The SQL that repeats a run. */
export function scriptOf({ statements }: Run): string {
  return statements
    .flatMap(({ statement, id, isInTransaction }, i) => [
      ...(isInTransaction && statements[i - 1]?.id !== id ? ['BEGIN'] : []),
      statement.text,
      ...(isInTransaction && statements[i + 1]?.id !== id ? ['COMMIT'] : []),
    ])
    .join(';\n')
}

/** Resets all statements that are not done, to send them again with the same ids, so that none is executed twice. */
export function resumed(run: Run, target: Target): Run {
  return {
    ...run,
    target,
    statements: run.statements.map(s => (s.outcome.kind === 'done' ? s : { ...s, outcome: { kind: 'waiting' }, answered: null })),
  }
}

/** True if a schema change failed because the node is not the master. */
export function needsMaster(run: Run): boolean {
  return run.statements.some(
    ({ outcome }) => outcome.kind === 'failed' && outcome.error instanceof ApiError && outcome.error.code === 'not_master',
  )
}

/** True if a statement failed because the node does not respond, unless the cluster reports that it is up. */
export function isUnreachable(run: Run): boolean {
  return run.statements.some(({ outcome }) => outcome.kind === 'failed' && outcome.error instanceof UnreachableError)
}

export function isRunning(run: Run): boolean {
  return run.statements.some(s => s.outcome.kind === 'waiting' || s.outcome.kind === 'running')
}

/** True if a run may have changed the schema. */
export function changesSchema(run: Run): boolean {
  return run.statements.some(s => s.outcome.kind === 'done' && isSchemaChange(s.statement.text))
}

/**
 * Sends the waiting statements and transactions of a run, one after another until one fails.
 * @param onChange Called with the new state of the run after each change.
 */
export async function execute(connection: Connection, run: Run, control: RunControl, onChange: (run: Run) => void): Promise<Run> {
  const { signal } = control.request
  let current = run
  const set = (change: (s: StatementRun, i: number) => Partial<StatementRun>) => {
    current = { ...current, statements: current.statements.map((s, i) => ({ ...s, ...change(s, i) })) }
    onChange(current)
  }
  for (const id of new Set(run.statements.filter(s => s.outcome.kind === 'waiting').map(s => s.id))) {
    const first = run.statements.findIndex(s => s.id === id)
    if (control.isStopped) {
      set((s, i) => (i >= first ? { outcome: { kind: 'skipped' } } : s))
      break
    }

    set(s => (s.id === id ? { outcome: { kind: 'running' } } : s))
    const queries = run.statements.filter(s => s.id === id).map(s => ({ query: s.statement.text, params: s.params }))
    const command = run.statements[first]!.isInTransaction ? { command: 'exec', transaction: queries } : { command: 'run', ...queries[0] }
    try {
      const answer = await send(connection, run.target, id, command, signal)
      const results = 'results' in answer ? answer.results : [answer]
      set((s, i) => (s.id === id ? { outcome: outcomeOf(results[i - first]!), answered: answeredOf(answer) } : s))
    } catch (error) {
      const failed = failedStatementOf(error)
      const outcomeAt = (i: number): Outcome => (failed === null || failed === i - first ? { kind: 'failed', error } : { kind: 'undone' })
      set((s, i) => (s.id === id ? { outcome: outcomeAt(i) } : i > first ? { outcome: { kind: 'skipped' } } : s))
      break
    }
  }

  return current
}

function send(connection: Connection, target: Target, id: string, command: object, signal: AbortSignal): Promise<Answer> {
  const { database, consistency } = target
  const offline = consistency === 'tentative' || undefined
  // Another node would not know that the write is in an outbox, so there is no failover.
  const base = target.base ?? (offline ? connection.state.base : null)
  return connection.request<Answer>('/query', {
    method: 'POST',
    body: { ...command, database, id, consistency, offline, timeout_ms: longTimeoutMs },
    isLong: true,
    signal,
    read: response => readAnswer(response),
    ...(base !== null && { base }),
  })
}

function outcomeOf(answer: { columns?: string[]; types?: (string | null)[]; rows?: Result['rows'] } & Partial<Answer>): Outcome {
  const { columns, types, rows, cut } = answer
  const isWrite = 'rows_affected' in answer
  return {
    kind: 'done',
    result: columns && types && rows ? { columns: columnsOf({ columns, types }), rows } : null,
    rowsAffected: isWrite ? answer.rows_affected! : null,
    lastInsertId: isWrite ? answer.last_insert_id! : null,
    cut,
  }
}

function answeredOf(answer: Answer): Answered {
  const { node, index, elapsed_ms } = answer
  return { node, index, elapsedMs: Number.isNaN(elapsed_ms) ? null : elapsed_ms, isTentative: 'tentative' in answer && 'id' in answer }
}

/** The index of the statement that caused a transaction to fail, or null if the error applies to all of them. */
function failedStatementOf(error: unknown): number | null {
  return error instanceof ApiError ? (error.problem.statement ?? null) : null
}
