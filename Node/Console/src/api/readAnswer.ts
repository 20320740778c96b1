import { parseJson } from './json'
import type { RowsAnswer, SqlValue, TransactionAnswer, WriteAnswer } from './types'

/** The limits of a result on the page. Larger ones would make the browser slow. */
export const rowsMax = 100_000
const charsMax = 64 * 1024 * 1024

/** So much text is parsed in a few milliseconds. */
const sliceChars = 64 * 1024

/** The response to a statement or transaction. */
export type Answer = (RowsAnswer | WriteAnswer | TransactionAnswer) & {
  /** Why rows are missing at the end: the limits were reached, or the response was interrupted. */
  readonly cut?: 'full' | 'broken'
}

/**
 * Reads a response up to the limits above, or with another number of rows, and cancels the rest. It parses the rows in slices, and lets the
 * browser work in between: parsing 100,000 rows with exact integers at once would freeze the page for seconds.
 */
export async function readAnswer(response: Response, rowsAtMost = rowsMax): Promise<Answer> {
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader()
  const parser = new AnswerParser()
  let charCount = 0
  for (;;) {
    let piece: ReadableStreamReadResult<string>
    try {
      piece = await reader.read()
    } catch (error) {
      if (parser.rows.length === 0 || (error instanceof DOMException && error.name === 'AbortError')) {
        throw error
      }

      return cutAnswer('broken')
    }

    if (piece.done) {
      return parser.finish()
    }

    for (let start = 0; start < piece.value.length; start += sliceChars) {
      if (charCount >= sliceChars) {
        await nextTask()
      }

      const slice = piece.value.slice(start, start + sliceChars)
      parser.add(slice)
      charCount += slice.length
      if (parser.rows.length > rowsAtMost || charCount > charsMax) {
        // This fails if the response broke off after the limit, which does not affect the rows before it.
        reader.cancel().catch(() => undefined)
        return cutAnswer('full')
      }
    }
  }

  function cutAnswer(cut: 'full' | 'broken'): Answer {
    const [index, node] = [Number(response.headers.get('X-DistDb-Index')), Number(response.headers.get('X-DistDb-Node'))]
    return { ...parser.readColumns(), rows: parser.rows.slice(0, rowsAtMost), index, node, elapsed_ms: NaN, cut }
  }
}

/** Lets the browser paint and handle input. A timer would wait a second each time in a background tab. */
function nextTask(): Promise<unknown> {
  const { port1, port2 } = new MessageChannel()
  return new Promise(resolve => {
    port1.onmessage = resolve
    port2.postMessage(null)
  }).finally(() => port1.close())
}

/** Parses a response, `{"columns":[…],"types":[…],"rows":[[…],[…]],…}`, while it arrives. */
class AnswerParser {
  /** The complete rows so far. */
  readonly rows: SqlValue[][] = []
  /** The text before the first row. Empty without rows, and for a transaction, whose results are small because it has an id. */
  #head = ''
  /** The text after the last complete row. */
  #rest = ''
  #depth = 0
  #isInString = false
  #isEscaped = false

  add(text: string): void {
    const all = this.#rest + text
    let [rowsStart, rowsEnd] = [0, 0]
    for (let i = 0; i < text.length; i++) {
      const char = text.charCodeAt(i)
      if (this.#isInString) {
        this.#isInString = this.#isEscaped || char !== quote
        this.#isEscaped = !this.#isEscaped && char === backslash
      } else if (char === quote) {
        this.#isInString = true
      } else if (char === openBracket || char === openBrace) {
        if (this.#depth++ === rowDepth && char === openBracket && this.#head === '') {
          rowsStart = rowsEnd = this.#rest.length + i
          this.#head = all.slice(0, rowsStart)
        }
      } else if (char === closeBracket || char === closeBrace) {
        if (--this.#depth === rowDepth && char === closeBracket) {
          rowsEnd = this.#rest.length + i + 1
        }
      }
    }

    // Until a row ends, its text is only appended to. Slicing it each time would copy a large value again and again.
    this.#rest = rowsEnd === 0 ? all : all.slice(rowsEnd)
    if (rowsEnd > rowsStart) {
      this.rows.push(...(parseJson(`[${all.slice(rowsStart, rowsEnd).replace(/^,/, '')}]`) as SqlValue[][]))
    }
  }

  /** The columns of an incomplete response. */
  readColumns(): Pick<RowsAnswer, 'columns' | 'types'> {
    return parseJson(`${this.#head}]}`) as RowsAnswer
  }

  /** The complete response. */
  finish(): Answer {
    const withoutRows = parseJson(this.#head + this.#rest) as Answer
    return this.#head === '' ? withoutRows : { ...withoutRows, rows: this.rows }
  }
}

/** At this depth, only rows are arrays; the results of a transaction are objects. */
const rowDepth = 2

const [quote, backslash, openBracket, closeBracket, openBrace, closeBrace] = ['"', '\\', '[', ']', '{', '}'].map(c => c.charCodeAt(0))
