import type { SavedQuery } from '../../api/types'
import { useConnection } from '../../state/cluster'
import { useGet } from '../../state/request'

export interface SavedQueries {
  /** Sorted by database and name. */
  readonly queries: readonly SavedQuery[]
  readonly error: unknown
  /** Saves a query. The node refuses to replace another one with its name, unless `replace` is true. */
  save(query: SavedQuery, replace: boolean): Promise<void>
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
    save: async (query, replace) => {
      // After a refusal, the list shows that the name is taken.
      await connection.request(`/saved-queries?replace=${replace}`, { method: 'PUT', body: query }).finally(reload)
    },
    remove: async ({ name, database }) => {
      await connection.request(`/saved-queries?${new URLSearchParams({ name, database })}`, { method: 'DELETE' })
      reload()
    },
    reload,
  }
}
