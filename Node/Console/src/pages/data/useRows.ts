import { useEffect, useState } from 'react'
import { toJson } from '../../api/json'
import type { RowsAnswer, Table } from '../../api/types'
import { columnsOf, type Result } from '../../components/sqlValues'
import { useConnection } from '../../state/cluster'
import type { Condition } from './filters'

export const pageRows = 100

/** Selects the rows of a table to load. */
export interface RowsWanted {
  readonly condition: Condition
  /** Null for the order of the primary key. */
  readonly sort: { readonly column: string; readonly isDescending: boolean } | null
  /** The page number, starting at 0. */
  readonly page: number
  /** A new value reloads the rows. */
  readonly round: number
}

export interface Rows {
  /** The last loaded rows, or null before the first response. */
  readonly result: Result | null
  readonly hasMore: boolean
  readonly isLoading: boolean
  readonly error: unknown
}

/** Loads a page of rows. */
export function useRows(database: string, table: Table, wanted: RowsWanted): Rows {
  const connection = useConnection()
  const [rows, setRows] = useState<Rows>({ result: null, hasMore: false, isLoading: true, error: null })
  const body = toJson(bodyOf(database, table, wanted))
  useEffect(() => {
    const abort = new AbortController()
    setRows(before => ({ ...before, isLoading: true }))
    connection.request<RowsAnswer>('/query', { method: 'POST', body: bodyOf(database, table, wanted), signal: abort.signal }).then(
      answer =>
        setRows({
          result: { columns: columnsOf(answer), rows: answer.rows.slice(0, pageRows) },
          hasMore: answer.rows.length > pageRows,
          isLoading: false,
          error: null,
        }),
      (error: unknown) => !abort.signal.aborted && setRows(before => ({ ...before, isLoading: false, error })),
    )
    return () => abort.abort()
    // The body contains all of `wanted`, except for `round`.
  }, [connection, body, wanted.round])
  return rows
}

function bodyOf(database: string, table: Table, wanted: RowsWanted) {
  // Without their names, the columns of the result would differ from those of `table` after a schema change by another client.
  const columns = table.columns.map(c => c.name)
  return { ...searchFor(database, table, wanted), columns, limit: pageRows + 1, offset: wanted.page * pageRows }
}

/** The command that returns all matching rows, sorted. */
export function searchFor(database: string, table: Table, { condition, sort }: Pick<RowsWanted, 'condition' | 'sort'>) {
  const sorted = sort ? [{ [sort.column]: sort.isDescending ? 'desc' : 'asc' }] : []
  // Sort by the primary key last, so that the order is unique and no row is on two pages.
  const keys = table.columns.filter(c => c.primary_key && c.name !== sort?.column).map(c => ({ [c.name]: 'asc' }))
  const order = [...sorted, ...keys]
  return {
    command: 'search',
    database,
    table: table.name,
    ...(Object.keys(condition).length > 0 && { condition }),
    ...(order.length > 0 && { order_by: order }),
  }
}
