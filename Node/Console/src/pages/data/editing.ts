import { ApiError } from '../../api/errors'
import { keepsLongIntegers } from '../../api/json'
import type { Connection } from '../../api/connection'
import type { SqlValue, Table } from '../../api/types'
import { cellTextOf, isBlob, quoteName, type Result } from '../../components/sqlValues'
import { pendingEdits, type RowEdit, type RowPlace } from '../../state/edits'

/** A table of a database. */
export interface Place {
  readonly database: string
  readonly table: Table
}

/** SQL with the values of its parameters. */
interface Sql {
  readonly query: string
  readonly params: readonly SqlValue[]
}

/** A statement that saves changes. */
interface Step extends Sql {
  /** Its rows, for errors. */
  readonly subject: string
  /** Makes the transaction fail if the row has changed. */
  readonly expected_rows?: 1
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

const comparedCharsMax = 1000

/**
 * The values of a row that show whether it changes before its deletion is saved. Large values would fill the browser's storage, and a text
 * that is not valid UTF-8 differs from what the node has sent.
 */
export function comparedValuesOf({ table }: Place, { rows }: Result, row: number): Record<string, SqlValue> {
  const isCompared = (value: SqlValue) =>
    typeof value === 'string' ? value.length <= comparedCharsMax && !value.includes('\ufffd') : !isBlob(value)
  return Object.fromEntries(table.columns.map((c, i) => [c.name, rows[row]![i]!] as const).filter(([, value]) => isCompared(value)))
}

/** Rows of a table, as a condition. */
export interface ChosenRows extends Sql {
  readonly table: string
}

/** Selects all rows of a table. */
export function allRowsOf(table: string): ChosenRows[] {
  return [{ table, query: '1', params: [] }]
}

/** Selects rows by their primary keys, with one condition for each table. */
export function chosenByKeys(rows: readonly RowPlace[]): ChosenRows[] {
  return [...new Set(rows.map(row => row.table))].map(table => {
    const keys = rows.filter(row => row.table === table).map(row => row.key)
    const names = Object.keys(keys[0]!)
    const places = `(${names.map(() => '?').join()})`
    return {
      table,
      query: `(${names.map(name => `${quoteName(table)}.${quoteName(name)}`).join()}) IN (VALUES ${keys.map(() => places).join()})`,
      params: keys.flatMap(key => names.map(name => key[name]!)),
    }
  })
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
    const steps = stepsOf(changed)
    const transaction = steps.map(({ query, params, expected_rows }) => ({ query, params, expected_rows }))
    try {
      await connection.write({ command: 'exec', database, transaction })
      pendingEdits.finish(changed)
    } catch (error) {
      throw withRow(error, steps)
    }
  }
}

/** Updates come before deletions, because they may move rows away from a parent whose deletion cascades. */
function stepsOf(edits: readonly RowEdit[]): Step[] {
  const deleted = edits.filter(edit => edit.isDeleted)
  const ifUnchanged = (edit: RowEdit, sql: Sql): Step => ({ ...sql, subject: `${edit.table}, ${describeKey(edit.key)}`, expected_rows: 1 })
  return [
    ...deleted.map(edit => {
      const { query, params } = whereUnchanged(edit)
      return ifUnchanged(edit, { query: `SELECT 1 FROM ${quoteName(edit.table)} WHERE ${query}`, params })
    }),
    ...edits.filter(edit => !edit.isDeleted).map(edit => ifUnchanged(edit, updateOf(edit))),
    // One statement for each table, because its rows may refer to each other.
    ...chosenByKeys(deleted).map(({ table, query, params }) => ({
      query: `DELETE FROM ${quoteName(table)} WHERE ${query}`,
      params,
      subject: `Deleting from ${table}`,
    })),
  ]
}

/** A condition that selects a row if its key and the values that the user saw are still the same. */
function whereUnchanged({ table, key, before }: RowEdit): Sql {
  const expected = Object.entries({ ...before, ...key })
  const conditions = expected.map(([name]) => `${quoteName(table)}.${quoteName(name)} ${Object.hasOwn(key, name) ? '=' : 'IS'} ?`)
  return { query: conditions.join(' AND '), params: expected.map(([, value]) => value) }
}

function updateOf(edit: RowEdit): Sql {
  const assignments = Object.keys(edit.after).map(name => `${quoteName(name)} = ?`)
  const { query, params } = whereUnchanged(edit)
  return {
    query: `UPDATE ${quoteName(edit.table)} SET ${assignments.join(', ')} WHERE ${query}`,
    params: [...Object.values(edit.after), ...params],
  }
}

/** Adds the row that caused a transaction to fail. */
function withRow(error: unknown, steps: readonly Step[]): unknown {
  if (!(error instanceof ApiError) || error.problem.statement == null) {
    return error
  }

  const row = steps[error.problem.statement]!.subject
  return error.code === 'unexpected_rows'
    ? new ApiError(409, {
        code: 'conflict',
        title: 'Edit conflict',
        detail: `This row was changed or deleted after you edited it: ${row}. Nothing was saved. Discard its changes under Review.`,
      })
    : new ApiError(error.status, { ...error.problem, detail: `${row}: ${error.problem.detail} Nothing was saved.` })
}

/** Inserts a row. Omitted columns get their default values. */
export async function insert(connection: Connection, { database, table }: Place, data: Record<string, SqlValue>): Promise<void> {
  await connection.write({ command: 'insert', database, table: table.name, data })
}
