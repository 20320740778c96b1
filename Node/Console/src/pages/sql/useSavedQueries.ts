import type { SavedQuery } from '../../api/types'
import { useConnection } from '../../state/cluster'
import { useGet } from '../../state/request'

export interface SavedQueries {
  /** Sorted by database and name. */
  readonly queries: readonly SavedQuery[]
  readonly error: unknown
  /** Saves a query. Replaces the one with the same name and database. */
  save(query: SavedQuery): Promise<void>
  remove(query: SavedQuery): Promise<void>
  reload(): void
}

/** The saved queries, which are stored in the cluster and shared by all users of a database. */
export function useSavedQueries(): SavedQueries {
  const connection = useConnection()
  const { data, error, reload } = useGet<{ queries: SavedQuery[] }>('/saved-queries')
  return {
    queries: data?.queries ?? [],
    error,
    save: async query => {
      await connection.request('/saved-queries', { method: 'PUT', body: query })
      reload()
    },
    remove: async ({ name, database }) => {
      await connection.request(`/saved-queries?${new URLSearchParams({ name, database })}`, { method: 'DELETE' })
      reload()
    },
    reload,
  }
}
