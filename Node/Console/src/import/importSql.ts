import { notifications } from '@mantine/notifications'
import { cancelWrite } from '../api/cancelWrite'
import { longTimeoutMs, type Connection } from '../api/connection'
import { ApiError, FileError } from '../api/errors'
import type { RowsAnswer } from '../api/types'
import { withLastingId } from '../api/writeIds'
import { newId } from '../components/newId'
import { quoteName } from '../components/sqlValues'
import { isBegin, isCommit, splitStatements, withLineFeeds } from '../components/statements'
import { readText } from './readText'

/** A node's limits for a transaction. */
const statementsMax = 10_000
const bytesMax = 16 << 20

/** The limits of each transaction if there are several. */
const batchStatements = 5000
const batchChars = 4 << 20

interface ScriptStatement {
  readonly text: string
  /** The number of its first line, from 1. */
  readonly line: number
  /** True if the script has turned foreign keys on. As in SQLite, they are off at first. */
  readonly hasForeignKeys: boolean
}

/**
 * Runs an SQL script, such as a dump, in a new database. If a statement fails, the database is dropped.
 * @param master The origin of the master.
 * @param onProgress Called with the number of bytes executed.
 * @throws FileError A statement failed.
 */
export async function importSql(
  connection: Connection,
  master: string,
  file: Blob,
  database: string,
  onProgress: (bytes: number) => void,
  signal: AbortSignal,
): Promise<void> {
  const send = (body: object) =>
    connection.request('/query', {
      method: 'POST',
      base: master,
      body: { ...body, database, id: newId(), timeout_ms: longTimeoutMs },
      isLong: true,
    })
  await send({ command: 'create_db' })
  try {
    let bytes = 0
    for await (const statements of batchesOf(file, read => (bytes = read))) {
      signal.throwIfAborted()
      try {
        const transaction = statements.map(({ text }) => ({ query: text }))
        await send({ command: 'exec', transaction, ...(!statements[0]!.hasForeignKeys && { foreign_keys: false }) })
      } catch (error) {
        throw withLine(error, statements)
      }

      onProgress(bytes)
    }

    await checkForeignKeys(async (query, params) => {
      const body = { command: 'query', database, query, params, timeout_ms: longTimeoutMs }
      return (await connection.request<RowsAnswer>('/query', { method: 'POST', base: master, body, signal, isLong: true })).rows
    })
  } catch (error) {
    await send({ command: 'drop_db', if_exists: true })
    throw error
  }
}

/** Does the same check as a node does for the file that `distdb import` makes of a script. */
async function checkForeignKeys(read: (query: string, params: string[]) => Promise<RowsAnswer['rows']>): Promise<void> {
  const children = String.raw`SELECT DISTINCT t.name FROM sqlite_schema AS t JOIN pragma_foreign_key_list(t.name)
    WHERE t.type = 'table' AND t.name NOT LIKE '\_distdb\_%' ESCAPE '\'`
  for (const [table] of (await read(children, [])) as [string][]) {
    const check = 'SELECT parent, count(*) FROM pragma_foreign_key_check(?) GROUP BY parent, fkid'
    const orphans = await read(check, [table]).catch((error: unknown) => {
      // CREATE TABLE accepts a parent key that is not unique, or does not exist.
      if (!(error instanceof ApiError && error.message.includes('foreign key mismatch'))) {
        throw error
      }

      warn(`The foreign keys of the table ${quoteName(table)} cannot be checked. Writes that use them fail: ${error.message}`)
      return []
    })
    for (const [parent, count] of orphans) {
      warn(
        `The table ${quoteName(table)} has ${String(count)} ${Number(count) === 1 ? 'row' : 'rows'} whose foreign key refers to a ` +
          `missing row of ${quoteName(String(parent))}. Such rows are kept, and foreign keys are enforced for all later changes. ` +
          `To list them, run PRAGMA foreign_key_check(${quoteName(table)}).`,
      )
    }
  }
}

function warn(message: string): void {
  notifications.show({ color: 'yellow', message, autoClose: false })
}

/**
 * Runs an SQL script in an existing database, in a single transaction.
 * @param master The origin of the master.
 * @throws FileError A statement failed, or the script is too large for a transaction.
 */
export async function addSql(connection: Connection, master: string, file: Blob, database: string, signal: AbortSignal): Promise<void> {
  // Dumps can insert rows before those that they refer to.
  const statements: ScriptStatement[] = [{ text: 'PRAGMA defer_foreign_keys = ON', line: 0, hasForeignKeys: true }]
  if (file.size < bytesMax) {
    for await (const batch of batchesOf(file, () => undefined)) {
      statements.push(...batch)
    }
  }

  if (file.size >= bytesMax || statements.length > statementsMax) {
    throw new FileError(
      'The file is too large for an existing database',
      'A transaction can have up to 10,000 statements and 16 MiB. Split the file, or import it into a new database.',
    )
  }

  try {
    const transaction = statements.map(({ text }) => ({ query: text }))
    const body = { command: 'exec', database, transaction, timeout_ms: longTimeoutMs }
    signal.throwIfAborted()
    await withLastingId(JSON.stringify(body), id => {
      // Aborting the request would not stop the write. Its response reports whether it was cancelled in time.
      signal.addEventListener('abort', () => void cancelWrite(connection, id))
      return connection.request('/query', { method: 'POST', base: master, body: { ...body, id }, isLong: true })
    })
  } catch (error) {
    throw withLine(error, statements)
  }
}

/**
 * The statements of a script, without those that have no effect in DistDb's transactions. Those of a batch agree in `hasForeignKeys`.
 * @throws FileError The script ends within a transaction.
 */
async function* batchesOf(file: Blob, onProgress: (bytes: number) => void): AsyncGenerator<readonly ScriptStatement[]> {
  let text = ''
  let line = 1
  const batches: ScriptStatement[][] = [[]]
  let chars = 0
  let isInTransaction = false
  let hasForeignKeys = false
  /** A statement that is longer than a chunk is not split again for each chunk. */
  let charsWanted = 0
  const take = (isLast: boolean) => {
    const found = splitStatements(text)
    let end = 0
    // The last statement may continue in the next chunk.
    for (const statement of isLast ? found : found.slice(0, -1)) {
      line += linesIn(text.slice(end, statement.from))
      if (isBegin(statement.text) || isCommit(statement.text)) {
        isInTransaction = isBegin(statement.text)
      } else if (/^PRAGMA\s+foreign_keys\b/i.test(statement.text)) {
        // SQLite ignores it within a transaction.
        if (!isInTransaction && /[=(]/.test(statement.text)) {
          hasForeignKeys = /[=(]\s*['"]?(on|yes|true|[1-9])/i.test(statement.text)
        }
      } else {
        const last = batches.at(-1)!
        if (last.length > 0 && (chars >= batchChars || last.length === batchStatements || last[0]!.hasForeignKeys !== hasForeignKeys)) {
          batches.push([])
          chars = 0
        }

        batches.at(-1)!.push({ text: withLineFeeds(statement.text), line, hasForeignKeys })
        chars += statement.text.length
      }

      line += linesIn(text.slice(statement.from, statement.end))
      end = statement.end
    }

    text = text.slice(end)
    charsWanted = 2 * text.length
  }
  for await (const piece of readText(file, onProgress)) {
    text += piece
    if (text.length > charsWanted) {
      take(false)
    }

    while (batches.length > 1) {
      yield batches.shift()!
    }
  }

  take(true)
  if (isInTransaction) {
    throw new FileError('Incomplete file', 'The file ends within a transaction and may be incomplete. Nothing was imported.')
  }

  yield* batches.filter(batch => batch.length > 0)
}

function linesIn(text: string): number {
  return text.split(/\r\n?|\n/).length - 1
}

function withLine(error: unknown, statements: readonly ScriptStatement[]): unknown {
  const failed = error instanceof ApiError && error.problem.statement != null ? statements[error.problem.statement] : undefined
  if (!failed) {
    return error
  }

  const { detail } = (error as ApiError).problem
  const isShadowTable = detail?.includes('may not be modified')
  const advice = isShadowTable ? '. Use distdb import for a dump with the shadow tables of a full-text index.' : ''
  return new FileError(`Line ${failed.line} failed`, `Nothing was imported: ${detail}${advice}`)
}
