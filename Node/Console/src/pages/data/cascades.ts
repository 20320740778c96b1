import type { Connection } from '../../api/connection'
import { queryRows } from '../../api/queryRows'
import type { DatabasesAnswer, Table } from '../../api/types'
import { quoteName } from '../../components/sqlValues'
import { rowsText } from '../../format'
import { databasesPath } from '../../state/request'
import type { ChosenRows } from './editing'
import { readForeignKeys, type ForeignKey } from './foreignKeys'

const triggersSql = "SELECT name, tbl_name, sql FROM sqlite_schema WHERE type = 'trigger' ORDER BY name"

/** Describes what the deletion of rows of one database does to other rows, with a sentence for each effect. */
export async function cascadesOf(
  connection: Connection,
  database: string,
  rows: readonly ChosenRows[],
  signal: AbortSignal,
): Promise<string[]> {
  const { databases } = await connection.request<DatabasesAnswer>(databasesPath(database), { signal })
  const { tables = [], foreign_keys: isEnforced = false } = databases.find(d => d.name === database) ?? {}
  const allKeys = isEnforced ? await readForeignKeys(connection, database, tables, signal) : []

  // The tables that may lose rows. The loop also visits those that it adds.
  const names = new Set(rows.map(row => row.table))
  for (const name of names) {
    allKeys.filter(key => key.parent === name && key.onDelete === 'CASCADE').forEach(key => names.add(key.table))
  }

  const keys = allKeys.filter(key => names.has(key.parent))
  const effects = keys.length === 0 ? [] : await countEffects(connection, database, rows, tables, keys, signal)
  const triggers = (await queryRows(connection, database, triggersSql, signal)) as string[][]
  const isLosing = (table: string) => [...names].some(name => name.toLowerCase() === table.toLowerCase())
  return [
    ...effects,
    ...triggers
      .filter(([, table, sql]) => isLosing(table!) && /\bDELETE\s+ON\b/i.test(sql!))
      .map(([name, table]) => `The trigger ${name} on ${table} may change more rows.`),
  ]
}

/**
 * Finds all rows to delete with a recursive query, which counts a row once even if several foreign keys or a cycle lead to it. Its rows
 * are the number of a table and a primary key, padded with NULLs.
 */
async function countEffects(
  connection: Connection,
  database: string,
  rows: readonly ChosenRows[],
  tables: readonly Table[],
  keys: readonly ForeignKey[],
  signal: AbortSignal,
): Promise<string[]> {
  const numberOf = (table: string) => tables.findIndex(t => t.name === table)
  const identityOf = (table: string) => {
    const own = tables[numberOf(table)]!.columns.filter(c => c.primary_key)
    return own.length > 0 ? own.map(c => quoteName(c.name)) : ['_rowid_']
  }
  const width = Math.max(...[...rows, ...keys].map(({ table }) => identityOf(table).length))
  const slots = Array.from({ length: width }, (_, i) => `k${i}`)
  // The plus removes the affinity, which would otherwise be that of the first table for all others.
  const rowOf = (table: string, alias: string) =>
    [numberOf(table), ...slots.map((_, i) => (identityOf(table)[i] ? `+${alias}.${identityOf(table)[i]}` : 'NULL'))].join()
  const childrenBy = ({ table, columns, parent, parentColumns }: ForeignKey) =>
    `SELECT ${rowOf(table, 'c')} FROM _doomed AS d CROSS JOIN ${quoteName(parent)} AS p JOIN ${quoteName(table)} AS c
     WHERE d.t = ${numberOf(parent)} AND ${identityOf(parent).map((name, i) => `p.${name} IS d.k${i}`).join(' AND ')}
       AND ${columns.map((name, i) => `p.${quoteName(parentColumns[i]!)} = c.${quoteName(name)}`).join(' AND ')}`

  const first = rows.map(({ table, query }) => `SELECT ${rowOf(table, quoteName(table))} FROM ${quoteName(table)} WHERE ${query}`)
  const cascading = keys.filter(key => key.onDelete === 'CASCADE')
  const effects = [
    ...[...new Set(cascading.map(key => key.table))].map(table => ({
      query: `SELECT * FROM _doomed WHERE t = ${numberOf(table)} EXCEPT SELECT * FROM _chosen`,
      text: (count: string) => `Also deletes ${count} of ${table}.`,
    })),
    ...keys
      .filter(key => key.onDelete !== 'CASCADE')
      .map(key => ({ query: `${childrenBy(key)} EXCEPT SELECT * FROM _doomed`, text: (count: string) => effectOf(key, count) })),
  ]
  const query = `WITH RECURSIVE _chosen(t, ${slots.join()}) AS (${first.join(' UNION ALL ')}),
    _doomed(t, ${slots.join()}) AS (${['SELECT * FROM _chosen', ...cascading.map(childrenBy)].join(' UNION ')})
    SELECT ${effects.map(effect => `(SELECT count(*) FROM (${effect.query}))`).join()}`
  const [counts] = await queryRows(connection, database, query, signal, { params: rows.flatMap(r => r.params) })
  return effects.flatMap(({ text }, i) => (Number(counts![i]) > 0 ? [text(rowsText(Number(counts![i])))] : []))
}

function effectOf({ table, columns, onDelete }: ForeignKey, count: string): string {
  return onDelete.startsWith('SET')
    ? `Sets ${columns.join(', ')} to ${onDelete === 'SET NULL' ? 'NULL' : 'its default'} in ${count} of ${table}.`
    : `Fails unless you first change or delete ${count} of ${table} (foreign key ${columns.join(', ')}).`
}
