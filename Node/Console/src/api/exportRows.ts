import { isBlob, quoteName, type Result } from '../components/sqlValues'
import type { Connection } from './connection'
import { ApiError, FileError, UnreachableError } from './errors'
import { toJson } from './json'
import { readAnswer } from './readAnswer'
import { within } from './stream'
import type { Target } from './target'
import type { RowsAnswer } from './types'

/** The longest pause in the rows before the node is considered unavailable. */
const silenceMs = 15_000

const mediaTypes = {
  xlsx: 'application/vnd.openxmlformats-officedocument.spreadsheetml.sheet',
  csv: 'text/csv',
  json: 'application/json',
}

export type ExportFormat = keyof typeof mediaTypes

/**
 * Saves all rows of a search while they arrive, so that their number is not limited by memory. After an error, the partial file is deleted.
 * @param search The command `search`.
 * @returns The name of the complete file.
 * @throws ApiError The node rejected the search.
 * @throws UnreachableError No node sent all rows.
 * @throws FileError The file cannot be written, or all nodes stopped before the last row.
 */
export async function exportRows(connection: Connection, search: object, format: ExportFormat, target: Target): Promise<string> {
  const isJson = format === 'json'
  let hasBegun = false
  try {
    await connection.request(isJson ? '/query?objects' : '/query', {
      method: 'POST',
      body: search,
      isLong: true,
      accept: mediaTypes[format],
      read: async response => {
        hasBegun = true
        await target.begin(null, mediaTypes[format])
        const body = response.body!
        const reader = (isJson ? jsonRows(body) : body).getReader()
        for (;;) {
          const { value, done } = await within(silenceMs, reader.read())
          if (done) {
            return
          }

          await target.write(value)
        }
      },
    })
    return await target.finish()
  } catch (error) {
    await target.discard()
    throw hasBegun && error instanceof UnreachableError
      ? new FileError(
          'Export incomplete',
          `${new URL(error.address).host} stopped sending rows, usually because of its time limit (--timeout). No file was saved. ` +
            'Filter the rows, or increase the limit.' +
            (format === 'xlsx' ? ' The export also stops at a value of more than 32,767 characters, which fits into no cell.' : ''),
        )
      : error
  }
}

/**
 * Has a node write a result from memory as a workbook. It sends the rows and not their statement, which may write, or
 * return other rows now.
 * @param database Any database that the user may read.
 * @throws FileError The rows do not fit into a request.
 */
export async function toWorkbook(connection: Connection, database: string, { columns, rows }: Result): Promise<Blob> {
  const query = `SELECT ${columns.map(({ name }, i) => `value ->> ${i} AS ${quoteName(name)}`).join(', ')} FROM json_each(?)`
  const params = [toJson(rows.map(row => row.map(value => (isBlob(value) ? value.base64 : value))))]
  try {
    return await connection.request<Blob>('/query', {
      method: 'POST',
      body: { command: 'query', database, query, params, consistency: 'local' },
      isLong: true,
      accept: mediaTypes.xlsx,
      read: response => response.blob(),
    })
  } catch (error) {
    const isTooLarge = error instanceof ApiError && error.message.includes('--max-body')
    const cause = isTooLarge ? 'The rows do not fit into a request' : 'No node responded, or a value has more than 32,767 characters'
    throw isTooLarge || error instanceof UnreachableError
      ? new FileError('Export failed', `${cause}. No file was saved. Run the query with distdb shell --xlsx, or export JSON.`)
      : error
  }
}

/**
 * Reads all rows of a search for the clipboard, which needs them in memory.
 * @throws FileError There are too many.
 */
export async function readAllRows(connection: Connection, search: object): Promise<RowsAnswer> {
  const answer = await connection.request<Awaited<ReturnType<typeof readAnswer>>>('/query', {
    method: 'POST',
    body: search,
    read: response => readAnswer(response, Infinity),
  })
  if (answer.cut !== undefined) {
    throw answer.cut === 'full'
      ? new FileError('Too much to copy', 'The rows have more than 64 MiB. Nothing was copied. Export them to a file.')
      : new FileError('Rows are missing', 'The node stopped sending rows, usually because of its time limit. Nothing was copied.')
  }

  return answer as RowsAnswer
}

function jsonRows(body: ReadableStream<Uint8Array<ArrayBuffer>>): ReadableStream<Uint8Array<ArrayBuffer>> {
  return body
    .pipeThrough(new TextDecoderStream())
    .pipeThrough(new TransformStream(new RowLines()))
    .pipeThrough(new TextEncoderStream() as ReadableWritablePair<Uint8Array<ArrayBuffer>, string>)
}

/**
 * Converts a response, `{"columns":[…],"types":[…],"rows":[{…},{…}],…}`, to an array with a line for each row. It copies the values
 * instead of parsing them, so they stay exact.
 */
class RowLines implements Transformer<string, string> {
  #depth = 0
  #isInString = false
  #isEscaped = false
  #isFirst = true

  transform(piece: string, controller: TransformStreamDefaultController<string>): void {
    const parts: string[] = []
    let start = this.#depth >= rowDepth ? 0 : -1
    for (let i = 0; i < piece.length; i++) {
      const char = piece[i]!
      if (this.#isInString) {
        this.#isInString = this.#isEscaped || char !== '"'
        this.#isEscaped = !this.#isEscaped && char === '\\'
      } else if (char === '"') {
        this.#isInString = true
      } else if (char === '{' || char === '[') {
        if (++this.#depth === rowDepth) {
          parts.push(this.#isFirst ? '[\n  ' : ',\n  ')
          this.#isFirst = false
          start = i
        }
      } else if ((char === '}' || char === ']') && this.#depth-- === rowDepth) {
        parts.push(piece.slice(start, i + 1))
        start = -1
      }
    }

    if (start >= 0) {
      parts.push(piece.slice(start))
    }

    controller.enqueue(parts.join(''))
  }

  flush(controller: TransformStreamDefaultController<string>): void {
    controller.enqueue(this.#isFirst ? '[]\n' : '\n]\n')
  }
}

/** Rows are in an array in an object, and nothing else is as deep. */
const rowDepth = 3
