import { longTimeoutMs, type Connection } from '../api/connection'
import { ApiError, FileError } from '../api/errors'
import { newId } from '../components/newId'
import { isBegin, isCommit, splitStatements } from '../components/statements'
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
}

/**
 * Runs an SQL script, such as a dump, in a new database. If a statement fails, the database is dropped.
 * @param master The origin of the master.
 * @param onProgress Called with the number of bytes executed.
 * @returns The log index of the last statement.
 * @throws FileError A statement failed.
 */
export async function importSql(
  connection: Connection,
  master: string,
  file: Blob,
  database: string,
  onProgress: (bytes: number) => void,
  signal: AbortSignal,
): Promise<number> {
  const send = (body: object) =>
    connection.request<{ index: number }>('/query', {
      method: 'POST',
      base: master,
      body: { ...body, database, id: newId(), timeout_ms: longTimeoutMs },
      isLong: true,
    })
  let { index } = await send({ command: 'create_db' })
  try {
    let bytes = 0
    for await (const statements of batchesOf(file, read => (bytes = read))) {
      signal.throwIfAborted()
      try {
        // Dumps create tables in alphabetical order, so foreign keys may refer to later ones.
        const transaction = statements.map(({ text }) => ({ query: text }))
        index = (await send({ command: 'exec', transaction, foreign_keys: false })).index
      } catch (error) {
        throw withLine(error, statements)
      }

      onProgress(bytes)
    }

    return index
  } catch (error) {
    await send({ command: 'drop_db', if_exists: true })
    throw error
  }
}

/**
 * Runs an SQL script in an existing database, in a single transaction.
 * @param master The origin of the master.
 * @returns The log index of the transaction.
 * @throws FileError A statement failed, or the script is too large for a transaction.
 */
export async function addSql(connection: Connection, master: string, file: Blob, database: string, signal: AbortSignal): Promise<number> {
  // Dumps can insert rows before those that they refer to.
  const statements: ScriptStatement[] = [{ text: 'PRAGMA defer_foreign_keys = ON', line: 0 }]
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
    const body = { command: 'exec', database, transaction, id: newId(), timeout_ms: longTimeoutMs }
    const options = { method: 'POST', base: master, body, signal, isLong: true } as const
    return (await connection.request<{ index: number }>('/query', options)).index
  } catch (error) {
    throw withLine(error, statements)
  }
}

/** The statements of a script, without those that have no effect in DistDb's transactions. */
async function* batchesOf(file: Blob, onProgress: (bytes: number) => void): AsyncGenerator<readonly ScriptStatement[]> {
  let text = ''
  let line = 1
  const batches: ScriptStatement[][] = [[]]
  let chars = 0
  /** A statement that is longer than a chunk is not split again for each chunk. */
  let charsWanted = 0
  const take = (isLast: boolean) => {
    const found = splitStatements(text)
    let end = 0
    // The last statement may continue in the next chunk.
    for (const statement of isLast ? found : found.slice(0, -1)) {
      line += linesIn(text.slice(end, statement.from))
      if (!isBegin(statement.text) && !isCommit(statement.text) && !/^PRAGMA\s+foreign_keys\b/i.test(statement.text)) {
        batches.at(-1)!.push({ text: statement.text, line })
        chars += statement.text.length
        if (chars >= batchChars || batches.at(-1)!.length === batchStatements) {
          batches.push([])
          chars = 0
        }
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
  yield* batches.filter(batch => batch.length > 0)
}

function linesIn(text: string): number {
  return text.split('\n').length - 1
}

function withLine(error: unknown, statements: readonly ScriptStatement[]): unknown {
  const failed = error instanceof ApiError && error.problem.statement != null ? statements[error.problem.statement] : undefined
  return failed ? new FileError(`Line ${failed.line} failed`, `Nothing was imported: ${(error as ApiError).problem.detail}`) : error
}
