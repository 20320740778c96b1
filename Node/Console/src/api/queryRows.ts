import type { Connection } from './connection'
import type { RowsAnswer, SqlValue } from './types'

interface QueryOptions {
  params?: readonly SqlValue[]
  /** The time limit on the node in milliseconds. By default, the node's own. */
  timeoutMs?: number
}

/** Marks a query that the console sends for itself, so that the statement statistics leave it out. */
export function ownQuery(query: string): string {
  return `/* distdb */ ${query}`
}

/** Runs one of the console's own queries on the connected node and returns all rows. */
export async function queryRows(
  connection: Connection,
  database: string,
  query: string,
  signal: AbortSignal,
  { params, timeoutMs }: QueryOptions = {},
): Promise<SqlValue[][]> {
  const body = { command: 'query', database, query: ownQuery(query), params, timeout_ms: timeoutMs }
  const { rows } = await connection.request<RowsAnswer>('/query', { method: 'POST', body, signal })
  return rows
}
