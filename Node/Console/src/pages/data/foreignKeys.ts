import { useEffect, useMemo, useState } from 'react'
import type { Connection } from '../../api/connection'
import { queryRows } from '../../api/queryRows'
import type { SqlValue, Table } from '../../api/types'
import { affinityOf, quoteName, textOf } from '../../components/sqlValues'
import { useConnection } from '../../state/cluster'
import { rowsHrefOf } from './rowsQuery'

/** A foreign key: `columns` of `table` refer to `parentColumns` of `parent`. */
export interface ForeignKey {
  readonly table: string
  readonly columns: readonly string[]
  readonly parent: string
  readonly parentColumns: readonly string[]
  /** Such as `CASCADE` or `NO ACTION`. */
  readonly onUpdate: string
  readonly onDelete: string
}

// A foreign key without parent columns refers to the primary key.
const keysSql = String.raw`
SELECT t.name, k.id, k."table", k."from",
  coalesce(k."to", (SELECT name FROM pragma_table_info(k."table") WHERE pk = k.seq + 1)), k.on_update, k.on_delete
FROM sqlite_schema AS t JOIN pragma_foreign_key_list(t.name) AS k
WHERE t.type = 'table' AND t.name NOT LIKE '\_distdb\_%' ESCAPE '\'
ORDER BY t.name, k.id, k.seq`

const none: readonly ForeignKey[] = []

/**
 * All foreign keys of a database whose parent table exists. Empty before the response, or after an error.
 * @param tables The tables of the database. A new array reloads the keys.
 */
export function useForeignKeys(database: string | undefined, tables: readonly Table[] | undefined): readonly ForeignKey[] {
  const connection = useConnection()
  const [found, setFound] = useState<{ database: string; rows: SqlValue[][] } | null>(null)
  useEffect(() => {
    if (database === undefined || tables === undefined) {
      return undefined
    }

    const abort = new AbortController()
    queryRows(connection, database, keysSql, abort.signal).then(
      rows => setFound({ database, rows }),
      // The list of tables, from the same node, already shows the error.
      () => setFound(null),
    )
    return () => abort.abort()
  }, [connection, database, tables])
  return useMemo(() => (found && tables && found.database === database ? keysOf(found.rows, tables) : none), [found, database, tables])
}

/** Reads all foreign keys of a database whose parent table exists. */
export async function readForeignKeys(
  connection: Connection,
  database: string,
  tables: readonly Table[],
  signal: AbortSignal,
): Promise<ForeignKey[]> {
  return keysOf(await queryRows(connection, database, keysSql, signal), tables)
}

function keysOf(rows: readonly SqlValue[][], tables: readonly Table[]): ForeignKey[] {
  const keys = new Map<string, ForeignKey>()
  for (const [table, id, parent, from, to, onUpdate, onDelete] of rows as string[][]) {
    // Names in a foreign key may differ in case from the table's own.
    const parentTable = tables.find(t => isSameName(t.name, parent!))
    const column = tables.find(t => t.name === table)?.columns.find(c => isSameName(c.name, from!))
    const parentColumn = parentTable?.columns.find(c => isSameName(c.name, to ?? ''))
    if (parentTable && column && parentColumn) {
      const key = keys.get(`${id} ${table}`)
      keys.set(`${id} ${table}`, {
        table: table!,
        columns: [...(key?.columns ?? []), column.name],
        parent: parentTable.name,
        parentColumns: [...(key?.parentColumns ?? []), parentColumn.name],
        onUpdate: onUpdate!,
        onDelete: onDelete!,
      })
    }
  }

  return [...keys.values()]
}

function isSameName(a: string, b: string): boolean {
  return a.toLowerCase() === b.toLowerCase()
}

/**
 * The link to the rows of a table whose columns have these values.
 * @returns Null if a value is NULL, which refers to no row.
 */
export function hrefOfMatches(database: string, table: Table, columns: readonly string[], values: readonly SqlValue[]): string | null {
  return values.some(value => value === null)
    ? null
    : rowsHrefOf(database, table.name, {
        filters: columns.map((column, i) => ({
          column,
          operator: 'eq',
          text: textOf(values[i]!, table.columns.find(c => c.name === column)?.type ?? null),
        })),
      })
}

/** An SQL expression that describes a row of a table to people, such as its name. Null if there is no suitable column. */
export function labelSqlOf({ columns }: Table): string | null {
  const texts = columns.filter(c => !c.primary_key && affinityOf(c.type) === 'text')
  const find = (pattern: RegExp) => texts.find(c => pattern.test(c.name))
  const [first, last] = [find(/^(first|given)_?name$/i), find(/^(last|family)_?name$/i)]
  // In a small table, the only text is usually the name, even if the column has another one.
  const label = find(/^(name|title|label)$/i) ?? find(/name|title|label/i) ?? (columns.length <= 3 ? texts[0] : undefined)
  return first && last ? `${quoteName(first.name)} || ' ' || ${quoteName(last.name)}` : label ? quoteName(label.name) : null
}
