import { longTimeoutMs, type Connection } from '../api/connection'
import { FileError, describe } from '../api/errors'
import type { Real } from '../api/json'
import type { SqlValue, TransactionAnswer } from '../api/types'
import { newId } from '../components/newId'
import { quoteName } from '../components/sqlValues'
import { readCsv } from './csv'
import { valueOf, type TargetColumn } from './csvColumns'

export interface CsvTarget {
  readonly database: string
  readonly table: string
  /** The columns for the fields of the file, in the same order. */
  readonly columns: readonly TargetColumn[]
  /** The columns of the new table, as in CREATE TABLE. Null if the table exists. */
  readonly definition: string | null
}

/** Characters of a request: far below a node's limit, but enough to make the overhead small. */
const batchChars = 1 << 20

/** SQLite's limit for a statement. */
const parametersMax = 32_766

/**
 * Imports the rows of a CSV file, all or none. They are first written to a temporary table, which then becomes the new table, or whose rows
 * are moved to the existing one in a single transaction.
 * @param master The origin of the master.
 * @param onProgress Called with the number of bytes imported.
 * @returns The number of rows.
 */
export async function importCsv(
  connection: Connection,
  master: string,
  file: Blob,
  separator: string,
  { database, table, columns, definition }: CsvTarget,
  onProgress: (bytes: number) => void,
  signal: AbortSignal,
): Promise<number> {
  const draft = quoteName(`${table}_import_${newId().slice(0, 8)}`)
  const names = columns.map(c => quoteName(c.name)).join(', ')
  const change = (transaction: string[]) =>
    connection.request<TransactionAnswer>('/query', {
      method: 'POST',
      base: master,
      body: {
        command: 'exec',
        database,
        transaction: transaction.map(query => ({ query })),
        id: newId(),
        timeout_ms: longTimeoutMs,
      },
      isLong: true,
    })
  // Without types, values are stored unchanged, until the types of the existing table apply.
  await change([`CREATE TABLE ${draft} (${definition ?? names})`])
  try {
    const count = await sendRows()
    await change(
      definition === null
        ? [`INSERT INTO ${quoteName(table)} (${names}) SELECT ${names} FROM ${draft} ORDER BY rowid`, `DROP TABLE ${draft}`]
        : [`ALTER TABLE ${draft} RENAME TO ${quoteName(table)}`],
    )
    return count
  } catch (error) {
    await change([`DROP TABLE IF EXISTS ${draft}`]).catch((second: unknown) => {
      const { title, detail } = describe(error)
      throw new FileError(title, `${detail} The temporary table ${draft} could not be dropped: ${describe(second).detail} Drop it later.`)
    })
    throw error
  }

  async function sendRows(): Promise<number> {
    const places = `(${columns.map(() => '?').join()})`
    let count = 0
    let bytes = 0
    let values: (SqlValue | Real)[] = []
    let chars = 0
    const send = async () => {
      const query = `INSERT INTO ${draft} (${names}) VALUES ${Array<string>(values.length / columns.length).fill(places).join()}`
      const body = { command: 'exec', database, query, params: values, id: newId() }
      await connection.request('/query', { method: 'POST', body, signal })
      onProgress(bytes)
      values = []
      chars = 0
    }
    let isHeader = true
    for await (const rows of readCsv(file, separator, read => (bytes = read))) {
      for (const { fields, line } of rows) {
        if (isHeader) {
          isHeader = false
          continue
        }

        values.push(...fields.map((field, i) => valueOf(field, columns[i]!, line)))
        chars += fields.reduce((sum, field) => sum + (field?.length ?? 0), 0)
        count++
        if (chars >= batchChars || values.length + columns.length > parametersMax) {
          await send()
        }
      }
    }

    if (values.length > 0) {
      await send()
    }

    return count
  }
}
