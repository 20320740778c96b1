import { notifications } from '@mantine/notifications'
import { useEffect, useState } from 'react'
import { describe } from '../../api/errors'
import { parseJson, toJson } from '../../api/json'
import { ownQuery } from '../../api/queryRows'
import type { RowsAnswer, SqlValue } from '../../api/types'
import { containsSql, quoteName } from '../../components/sqlValues'
import { useConnection } from '../../state/cluster'
import type { Place } from './editing'
import type { Condition } from './filters'

/** The time limit, unless the user requests the count. Counting reads the whole table, which can be large. */
const timeoutMs = 2000

interface RowCount {
  /** The number of matching rows, or null if it is not known. */
  readonly count: number | null
  /** The error, usually because the table is too large for the time limit. */
  readonly error: unknown
  /** Counts again, with the node's own time limit. */
  countLonger(): void
}

/**
 * Counts the rows that match the filters.
 * @param round A new value counts again.
 * @param isNeeded False if the page already contains all rows.
 */
export function useRowCount({ database, table }: Place, condition: Condition, round: number, isNeeded: boolean): RowCount {
  const connection = useConnection()
  const [retries, setRetries] = useState(0)
  const [counted, setCounted] = useState<Omit<RowCount, 'countLonger'>>({ count: null, error: null })
  const request = toJson({
    command: 'query',
    database,
    ...(retries === 0 && { timeout_ms: timeoutMs }),
    ...countOf(table.name, condition),
  })
  useEffect(() => {
    if (!isNeeded) {
      return undefined
    }

    const abort = new AbortController()
    setCounted({ count: null, error: null })
    connection.request<RowsAnswer>('/query', { method: 'POST', body: parseJson(request), signal: abort.signal }).then(
      ({ rows }) => setCounted({ count: Number(rows[0]![0]), error: null }),
      (error: unknown) => {
        if (!abort.signal.aborted) {
          setCounted({ count: null, error })
          if (retries > 0) {
            notifications.show({ color: 'red', title: 'Could not count the rows', message: describe(error).detail })
          }
        }
      },
    )
    return () => abort.abort()
  }, [connection, request, round, isNeeded, retries])
  return { ...counted, countLonger: () => setRetries(n => n + 1) }
}

const symbols: Record<string, string> = { eq: '=', ne: 'IS NOT', lt: '<', lte: '<=', gt: '>', gte: '>=', like: 'LIKE' }

/** A query that counts the rows of a `search`, with the same comparisons: `ne` also matches NULL. */
function countOf(table: string, condition: Condition): { query: string; params: SqlValue[] } {
  const params: SqlValue[] = []
  const termOf = (name: string, operator: string, value: SqlValue) => {
    if (value === null) {
      return `${name} IS ${operator === 'ne' ? 'NOT ' : ''}NULL`
    }

    params.push(value)
    return operator === 'contains' ? containsSql(name, '?', String(value)) : `${name} ${symbols[operator]} ?`
  }
  const terms = Object.entries(condition).flatMap(([column, comparisons]) =>
    Object.entries(comparisons ?? { eq: null }).flatMap(([operator, values]) =>
      [values].flat().map(value => termOf(`${quoteName(table)}.${quoteName(column)}`, operator === 'not_in' ? 'ne' : operator, value)),
    ),
  )
  const where = terms.length > 0 ? ` WHERE ${terms.join(' AND ')}` : ''
  return { query: ownQuery(`SELECT count(*) FROM ${quoteName(table)}${where}`), params }
}
