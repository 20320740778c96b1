import type { SavedQuery } from '../../api/types'
import { isArrayOf, useStored } from '../../components/useStored'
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

/** A query that an earlier version of the console saved in this browser. */
interface LocalQuery {
  readonly name: string
  readonly text: string
  readonly database: string
}

export interface LocalQueries {
  readonly count: number
  /** Moves them to the cluster. If some fail, throws the first error, and these remain here. */
  upload(): Promise<void>
  clear(): void
}

/** The queries that an earlier version of the console saved in this browser. */
export function useLocalQueries({ queries, save }: SavedQueries): LocalQueries {
  const [local, setLocal] = useStored<LocalQuery[]>(
    'distdb.sql.saved',
    [],
    isArrayOf<LocalQuery>({ name: ['string'], text: ['string'], database: ['string'] }),
  )
  const upload = async () => {
    const errors: unknown[] = []
    for (const query of local) {
      const { name, text, database } = query
      const isTaken = queries.some(q => q.name === name && q.database === database && q.query !== text)
      try {
        await save({ name: isTaken ? `${name} (2)` : name, query: text, database })
        setLocal(all => all.filter(q => q.name !== name || q.database !== database))
      } catch (error) {
        errors.push(error)
      }
    }

    if (errors.length > 0) {
      throw errors[0]
    }
  }
  return { count: local.length, upload, clear: () => setLocal(() => []) }
}
