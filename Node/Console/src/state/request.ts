import { useCallback, useEffect, useState } from 'react'
import type { DatabasesAnswer } from '../api/types'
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
 * @param version A new value sends the request again.
 * @param base The origin of the node, if it must be a certain one.
 */
export function useGet<T>(path: string, version = 0, base?: string): Fetched<T> {
  const connection = useConnection()
  const node = useConnectionState('node')
  const [round, setRound] = useState(0)
  const [state, setState] = useState<Omit<Fetched<T>, 'reload'>>({ data: null, error: null, isLoading: true })
  useEffect(() => {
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

/** All databases with their tables. */
export function useDatabases(): Fetched<DatabasesAnswer> {
  return { ...useGet<DatabasesAnswer>('/databases', useSchemaRound()), reload: reloadSchema }
}
