import { useMemo } from 'react'
import type { SqlValue } from '../../api/types'
import { containsSql, quoteName } from '../../components/sqlValues'
import { hrefOf, useParams, withParams } from '../../state/route'
import { useUrlDraft } from '../../state/useUrlDraft'

/** The filters of the query log. Empty strings and null match everything. */
export interface LogFilters {
  readonly node: number | null
  readonly client: string
  readonly database: string
  readonly table: string
  readonly operation: string
  readonly text: string
  /** In the browser's time zone, in the format of `<input type="datetime-local">`. */
  readonly from: string
  readonly to: string
}

export const noFilters: LogFilters = { node: null, client: '', database: '', table: '', operation: '', text: '', from: '', to: '' }

interface LogFiltersState {
  /** The filters in the URL. */
  readonly filters: LogFilters
  /** The filters in the inputs, which apply after a short delay. */
  readonly typed: LogFilters
  type(filters: LogFilters): void
}

/** The filters in the URL: `?operation=INSERT&node=1&from=2026-01-31T12:00:00.000Z`. */
export function useLogFilters(): LogFiltersState {
  const params = useParams()
  const filters = useMemo(() => filtersOf(params), [params])
  const [draft, type] = useUrlDraft(hrefWith)
  return { filters, typed: draft ?? filters, type }
}

function hrefWith(filters: LogFilters): string {
  const texts = { ...filters, node: filters.node === null ? '' : String(filters.node), from: isoOf(filters.from), to: isoOf(filters.to) }
  return withParams(hrefOf('history'), new URLSearchParams(Object.entries(texts).filter(([, text]) => text !== '')))
}

function filtersOf(params: URLSearchParams): LogFilters {
  const text = (name: keyof LogFilters) => params.get(name) ?? ''
  return {
    node: /^\d+$/.test(text('node')) ? Number(text('node')) : null,
    client: text('client'),
    database: text('database'),
    table: text('table'),
    operation: text('operation'),
    text: text('text'),
    from: localOf(text('from')),
    to: localOf(text('to')),
  }
}

/** Converts the filters to conditions on `history_query.queries` and their parameters. */
export function conditionsOf({ node, client, database, table, operation, text, from, to }: LogFilters): {
  conditions: string[]
  params: SqlValue[]
} {
  const parts: [condition: string, value: SqlValue, ...others: SqlValue[]][] = [
    ['node = ?', node],
    ['client = ?', client.trim()],
    ['"database" = ? COLLATE NOCASE', database],
    // A transaction on several tables, such as a save of the grid, has no table of its own.
    ['("table" = ? COLLATE NOCASE OR "table" IS NULL AND instr(lower(query), lower(?)))', table.trim(), quoteName(table.trim())],
    ['operation = ? COLLATE NOCASE', operation.trim()],
    [containsSql('query', '?', text), text],
    ['time >= ?', utcOf(from)],
    // The end includes its whole minute or second.
    ['time <= ?', utcOf(to && (to.length > 16 ? `${to}.999` : `${to}:59.999`))],
  ]
  const used = parts.filter(([, value]) => value !== null && value !== '')
  return { conditions: used.map(([condition]) => condition), params: used.flatMap(([, ...values]) => values) }
}

/** Converts a time to the format of the log, `2026-01-31 12:00:00.000`. Empty if there is none. */
function utcOf(local: string): string {
  return isoOf(local).replace('T', ' ').replace('Z', '')
}

/** Converts a local time to UTC, `2026-01-31T12:00:00.000Z`. Empty if there is none. */
function isoOf(local: string): string {
  const time = new Date(local)
  return Number.isNaN(time.getTime()) ? '' : time.toISOString()
}

/** The reverse of isoOf, without seconds if they are zero. */
function localOf(iso: string): string {
  const time = new Date(iso)
  return Number.isNaN(time.getTime())
    ? ''
    : new Date(time.getTime() - time.getTimezoneOffset() * 60_000).toISOString().slice(0, 19).replace(/:00$/, '')
}
