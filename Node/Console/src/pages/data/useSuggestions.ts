import { useMemo } from 'react'
import { queryRows } from '../../api/queryRows'
import type { Table } from '../../api/types'
import { containsSql, quoteName } from '../../components/sqlValues'
import type { Suggest } from '../../components/Suggestions'
import { useConnection } from '../../state/cluster'
import { labelSqlOf, type ForeignKey } from './foreignKeys'

const suggestionsMax = 20
const timeoutMs = 2000

/** Searches the values that each column with a foreign key may have. By column name. */
export function useSuggestions(
  database: string,
  table: Table,
  tables: readonly Table[],
  keys: readonly ForeignKey[],
): ReadonlyMap<string, Suggest> {
  const connection = useConnection()
  return useMemo(() => {
    const searchIn = ({ parent, parentColumns }: ForeignKey): Suggest => {
      const value = quoteName(parentColumns[0]!)
      const label = labelSqlOf(tables.find(t => t.name === parent)!) ?? "''"
      return async (text, signal) => {
        // Exact matches first, because a short number is also part of many others.
        const query = `SELECT ${value}, ${label} FROM ${quoteName(parent)}
          WHERE ${value} IS NOT NULL AND (instr(${value}, ?1) = 1 OR ${containsSql(label, '?1', text)})
          ORDER BY ${value} <> ?1, ${label}, ${value} LIMIT ${suggestionsMax}`
        const rows = await queryRows(connection, database, query, signal, { params: [text], timeoutMs })
        return rows.map(([value, label]) => ({ value: value!, label: String(label ?? '') }))
      }
    }
    return new Map(keys.filter(k => k.table === table.name && k.columns.length === 1).map(key => [key.columns[0]!, searchIn(key)]))
  }, [connection, database, table, tables, keys])
}
