import { useSyncExternalStore } from 'react'
import { type Connection, longTimeoutMs } from '../api/connection'
import { ApiError } from '../api/errors'
import { ownQuery } from '../api/queryRows'

let round = 0
const listeners = new Set<() => void>()

/** Reloads all lists of databases and tables. */
export function reloadSchema(): void {
  round++
  listeners.forEach(listener => listener())
}

/** Reloads them once the connected node, which may not be the master, has applied a schema change. */
export async function showSchemaChange(connection: Connection, database: string, index: number): Promise<void> {
  try {
    // A read waits only for the entries of its own database.
    await connection.request('/query', {
      method: 'POST',
      body: { command: 'query', database, query: ownQuery('SELECT 1'), min_index: index, timeout_ms: longTimeoutMs },
      isLong: true,
    })
  } catch (error) {
    // That is how a drop looks once it is applied.
    if (!(error instanceof ApiError && error.code === 'no_such_database')) throw error
  }
  reloadSchema()
}

/** A number that changes when the schema must be loaded again. */
export function useSchemaRound(): number {
  return useSyncExternalStore(subscribe, () => round)
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener)
  return () => listeners.delete(listener)
}
