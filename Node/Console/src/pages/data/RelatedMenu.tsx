import { Button, Menu, Text } from '@mantine/core'
import { useEffect, useState } from 'react'
import { queryRows } from '../../api/queryRows'
import type { SqlValue, Table } from '../../api/types'
import { quoteName } from '../../components/sqlValues'
import { rowsText } from '../../format'
import { DownIcon } from '../../icons'
import { useConnection } from '../../state/cluster'
import { hrefOfMatches, type ForeignKey } from './foreignKeys'

/** Larger tables without an index on the foreign key take too long to count. */
const timeoutMs = 2000

interface RelatedMenuProps {
  database: string
  tables: readonly Table[]
  /** The foreign keys that refer to the table of the row. */
  keys: readonly ForeignKey[]
  /** The row, as its values by column name. Null if not exactly one is selected. */
  row: Readonly<Record<string, SqlValue>> | null
}

/** Lists the tables with rows that refer to a row, and opens these rows. */
export function RelatedMenu({ database, tables, keys, row }: RelatedMenuProps) {
  return (
    <Menu shadow="md" position="bottom-start">
      <Menu.Target>
        <Button variant="default" disabled={row === null} rightSection={<DownIcon size={14} />}>
          Related rows
        </Button>
      </Menu.Target>
      <Menu.Dropdown>
        {row &&
          keys.map(key => (
            <RelatedItem
              key={`${key.table} ${key.columns.join()}`}
              database={database}
              table={tables.find(t => t.name === key.table)!}
              columns={key.columns}
              values={key.parentColumns.map(name => (Object.hasOwn(row, name) ? row[name]! : null))}
            />
          ))}
      </Menu.Dropdown>
    </Menu>
  )
}

interface RelatedItemProps {
  database: string
  table: Table
  columns: readonly string[]
  values: readonly SqlValue[]
}

function RelatedItem({ database, table, columns, values }: RelatedItemProps) {
  const connection = useConnection()
  const [count, setCount] = useState<number | null>(null)
  const href = hrefOfMatches(database, table, columns, values)
  useEffect(() => {
    const abort = new AbortController()
    const query = `SELECT count(*) FROM ${quoteName(table.name)} WHERE ${columns.map(name => `${quoteName(name)} = ?`).join(' AND ')}`
    queryRows(connection, database, query, abort.signal, { params: values, timeoutMs }).then(
      rows => setCount(Number(rows[0]![0])),
      () => {
        // The item works without the number.
      },
    )
    return () => abort.abort()
    // The menu is closed when the row changes.
  }, [connection])
  return (
    <Menu.Item
      component="a"
      href={href ?? undefined}
      disabled={href === null}
      rightSection={
        <Text size="xs" c="dimmed" className="tabular">
          {count !== null && rowsText(count)}
        </Text>
      }
    >
      {table.name}{' '}
      <Text span size="xs" c="dimmed">
        {columns.join(', ')}
      </Text>
    </Menu.Item>
  )
}
