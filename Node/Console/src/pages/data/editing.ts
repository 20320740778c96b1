import { ApiError } from '../../api/errors'
import { keepsLongIntegers } from '../../api/json'
import type { Connection } from '../../api/connection'
import type { SqlValue, Table, TransactionAnswer, WriteAnswer } from '../../api/types'
import { newId } from '../../components/newId'
import { cellTextOf, quoteName, type Result } from '../../components/sqlValues'
import { pendingEdits, type RowEdit } from '../../state/edits'

/** A table of a database. */
export interface Place {
  readonly database: string
  readonly table: Table
}

/** Why the rows of a table are read-only, or null if they can be edited. */
export function readOnlyReason({ database, table }: Place): string | null {
  if (database === 'history_query') {
    return 'The query log is written by the cluster.'
  }

  if (table.kind === 'view') {
    return 'Views cannot be edited here. Edit the tables that they select from.'
  }

  if (!table.columns.some(c => c.primary_key)) {
    return `${table.kind === 'virtual' ? 'This virtual table' : 'This table'} has no primary key. Edit its rows on the SQL page.`
  }

  return keepsLongIntegers ? null : 'This browser does not support integers beyond 2^53. Use a newer version.'
}

/** The primary key of a row, or null if it contains a NULL and so does not identify the row. */
export function keyOf({ table }: Place, { rows }: Result, row: number): Record<string, SqlValue> | null {
  const key = table.columns.flatMap((c, i) => (c.primary_key ? [[c.name, rows[row]![i]!] as const] : []))
  return key.some(([, value]) => value === null) ? null : Object.fromEntries(key)
}

/** Describes a row by its primary key: `id = 7`. */
export function describeKey(key: Readonly<Record<string, SqlValue>>): string {
  return Object.entries(key)
    .map(([name, value]) => `${name} = ${cellTextOf(value, null)}`)
    .join(', ')
}

/**
 * Saves all unsaved changes, in one transaction for each database. If a row has changed since the user edited it, nothing in its database
 * is saved.
 */
export async function saveEdits(connection: Connection): Promise<void> {
  const edits = [...pendingEdits.state.edits.values()]
  for (const database of new Set(edits.map(edit => edit.database))) {
    const changed = edits.filter(edit => edit.database === database)
    const transaction = changed.flatMap(edit => [updateOf(edit), mustHaveChanged])
    try {
      const { index } = await connection.request<TransactionAnswer>('/query', {
        method: 'POST',
        body: { command: 'exec', database, transaction, id: newId() },
      })
      pendingEdits.finish(changed, index)
    } catch (error) {
      throw withRow(error, changed)
    }
  }
}

/** Fails, and so rolls the transaction back, if the previous UPDATE found no row. SQLite has no other way to do this without a trigger. */
const mustHaveChanged = { query: "SELECT CASE changes() WHEN 0 THEN json('no row was changed') END" }

/** Changes a row if its key and the values to overwrite are still the same. */
function updateOf({ table, key, before, after }: RowEdit): { query: string; params: SqlValue[] } {
  const expected = Object.entries({ ...before, ...key })
  const assignments = Object.keys(after).map(name => `${quoteName(name)} = ?`)
  const conditions = expected.map(([name]) => `${quoteName(table)}.${quoteName(name)} ${Object.hasOwn(key, name) ? '=' : 'IS'} ?`)
  return {
    query: `UPDATE ${quoteName(table)} SET ${assignments.join(', ')} WHERE ${conditions.join(' AND ')}`,
    params: [...Object.values(after), ...expected.map(([, value]) => value)],
  }
}

/** Adds the row that caused a transaction to fail. */
function withRow(error: unknown, edits: readonly RowEdit[]): unknown {
  if (!(error instanceof ApiError) || error.problem.statement == null) {
    return error
  }

  // Each row has two statements.
  const { table, key } = edits[Math.floor(error.problem.statement / 2)]!
  const row = `${table}, ${describeKey(key)}`
  return error.problem.statement % 2 === 1
    ? new ApiError(409, {
        code: 'conflict',
        title: 'Edit conflict',
        detail: `This row was changed or deleted after you edited it: ${row}. Nothing was saved. Discard its changes under Review.`,
      })
    : new ApiError(error.status, { ...error.problem, detail: `${row}: ${error.problem.detail} Nothing was saved.` })
}

/** Inserts a row. Omitted columns get their default values. Returns the log index. */
export async function insert(connection: Connection, place: Place, data: Record<string, SqlValue>): Promise<number> {
  return (await write(connection, place, { command: 'insert', data })).index
}

/** Deletes rows, with a single command if the primary key is a single column. Returns the log index. */
export async function remove(connection: Connection, place: Place, keys: readonly Record<string, SqlValue>[]): Promise<number> {
  const names = Object.keys(keys[0]!)
  const conditions = names.length === 1 ? [{ [names[0]!]: { in: keys.map(key => key[names[0]!]!) } }] : keys
  let index = 0
  for (const condition of conditions) {
    index = (await write(connection, place, { command: 'delete', condition })).index
  }

  return index
}

function write(connection: Connection, { database, table }: Place, command: object): Promise<WriteAnswer> {
  return connection.request<WriteAnswer>('/query', { method: 'POST', body: { ...command, database, table: table.name, id: newId() } })
}
