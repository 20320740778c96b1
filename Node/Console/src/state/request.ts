import { useCallback, useEffect, useMemo, useState } from 'react'
import type { Database, DatabasesAnswer } from '../api/types'
import { useConnection, useConnectionState } from './cluster'
import { reloadSchema, useSchemaRound } from './schema'

interface Fetched<T> {
  /** The latest response, or null until there is one. It is kept during a reload. */
  readonly data: T | null
  readonly error: unknown
  readonly isLoading: boolean
  reload(): void
}

/**
 * The response to a GET request, sent when the component appears, the path changes, or the page switches to another node.
 * @param path Null to send no request.
 * @param version A new value sends the request again.
 * @param base The origin of the node, if it must be a certain one.
 */
export function useGet<T>(path: string | null, version = 0, base?: string): Fetched<T> {
  const connection = useConnection()
  const node = useConnectionState('node')
  const [round, setRound] = useState(0)
  const [state, setState] = useState<Omit<Fetched<T>, 'reload'>>({ data: null, error: null, isLoading: true })
  useEffect(() => {
    if (path === null) {
      return undefined
    }

    const abort = new AbortController()
    setState(before => ({ ...before, isLoading: true }))
    connection.request<T>(path, { signal: abort.signal, ...(base !== undefined && { base }) }).then(
      data => setState({ data, error: null, isLoading: false }),
      (error: unknown) => abort.signal.aborted || setState(before => ({ ...before, error, isLoading: false })),
    )
    return () => abort.abort()
  }, [connection, path, node, round, version, base])
  const reload = useCallback(() => setRound(r => r + 1), [])
  return { ...state, reload }
}

/** Like `useGet`, but sends the request again a while after each response. */
export function usePoll<T>(path: string, intervalMs: number, base?: string): Fetched<T> {
  const fetched = useGet<T>(path, 0, base)
  const { isLoading, reload } = fetched
  useEffect(() => {
    const handle = isLoading ? undefined : setTimeout(reload, intervalMs)
    return () => clearTimeout(handle)
  }, [isLoading, reload, intervalMs])
  return fetched
}

/** The path that lists the databases which match a pattern. */
export function databasesPath(names: string, parameters: Record<string, string> = {}): string {
  return `/databases?${new URLSearchParams({ names, ...parameters })}`
}

interface Databases {
  readonly databases: readonly Database[]
  /** Whether the tables of a database are known. Otherwise, its list of tables is empty. */
  hasTables(name: string): boolean
}

/**
 * All databases. Only the first hundred and the current one have their tables, because the node must open a database to list them.
 * @param current The database whose tables are needed, if any.
 */
export function useDatabases(current?: string): Fetched<Databases> {
  const round = useSchemaRound()
  const first = useGet<DatabasesAnswer>('/databases', round)
  const hasMore = first.data !== null && first.data.next !== null
  const all = useGet<DatabasesAnswer>(hasMore ? databasesPath('*', { details: 'false' }) : null, round)
  const own = useGet<DatabasesAnswer>(hasMore && current ? databasesPath(current, { limit: '1' }) : null, round)
  const data = useMemo(() => {
    const listed = hasMore ? all.data : first.data
    const detailed = new Map([...(hasMore ? (own.data?.databases ?? []) : []), ...(first.data?.databases ?? [])].map(d => [d.name, d]))
    return listed && { databases: listed.databases.map(d => detailed.get(d.name) ?? d), hasTables: (name: string) => detailed.has(name) }
  }, [hasMore, first.data, all.data, own.data])
  return { data, error: first.error ?? (hasMore ? (all.error ?? own.error) : null), isLoading: first.isLoading, reload: reloadSchema }
}
