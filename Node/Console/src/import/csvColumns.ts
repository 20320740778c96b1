import { FileError } from '../api/errors'
import { Real } from '../api/json'
import type { Column, SqlValue } from '../api/types'
import { affinityOf } from '../components/sqlValues'
import { readCsv } from './csv'

// Types and values follow the same rules as `distdb import` (Tools/Backup/CsvColumn.cs). tests/Fixtures/imports tests both.

/** A column of a CSV file, and the types of its values. */
export interface CsvColumn {
  readonly name: string
  /** The narrowest type that changes no value: `007` and `1.10` are text. */
  readonly type: 'INTEGER' | 'REAL' | 'NUMERIC' | 'TEXT'
  /** True if all values are ascending integers, so that the column can be the primary key. */
  readonly isAscending: boolean
  /** If all values are base64: whether one of them has its padding, or at least is not a number. Otherwise null. */
  readonly base64: 'padded' | 'words' | null
}

export interface CsvSummary {
  readonly columns: readonly CsvColumn[]
  readonly rowCount: number
  /** The first rows, for a preview. */
  readonly preview: readonly (readonly (string | null)[])[]
}

const previewRows = 8

/**
 * Reads the whole file to find the types of its columns.
 * @throws FileError The file is not valid CSV.
 */
export async function summarize(
  file: Blob,
  separator: string,
  onProgress: (bytes: number) => void,
  signal: AbortSignal,
): Promise<CsvSummary> {
  let columns: ColumnObserver[] | null = null
  let rowCount = 0
  const preview: (readonly (string | null)[])[] = []
  for await (const rows of readCsv(file, separator, onProgress)) {
    signal.throwIfAborted()
    for (const { fields } of rows) {
      if (columns === null) {
        if (fields.length === 0 || fields.includes(null)) {
          throw new FileError('Invalid CSV', 'The first line contains a column without a name. Add one to the file.')
        }

        columns = fields.map(name => new ColumnObserver(name!))
        continue
      }

      rowCount++
      columns.forEach((column, i) => column.observe(fields[i]!))
      if (preview.length < previewRows) {
        preview.push(fields)
      }
    }
  }

  if (columns === null) {
    throw new FileError('Empty file', 'The file has no header line with the names of the columns.')
  }

  return { columns: columns.map(c => c.summary), rowCount, preview }
}

class ColumnObserver {
  #hasValue = false
  #isInteger = true
  #isReal = true
  #isNumber = true
  #isAscending = true
  #isBase64 = true
  #hasPadding = false
  #hasWord = false
  #last = -(2n ** 63n) - 1n

  constructor(private readonly name: string) {}

  get summary(): CsvColumn {
    const type = !this.#hasValue ? 'TEXT' : this.#isInteger ? 'INTEGER' : this.#isReal ? 'REAL' : this.#isNumber ? 'NUMERIC' : 'TEXT'
    const isAscending = this.#hasValue && this.#isInteger && this.#isAscending
    return { name: this.name, type, isAscending, base64: !this.#isBase64 || !this.#hasWord ? null : this.#hasPadding ? 'padded' : 'words' }
  }

  observe(text: string | null): void {
    if (text === null) {
      this.#isAscending = false
      return
    }

    this.#hasValue = true
    this.#isBase64 &&= text.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(text)
    this.#hasPadding ||= text.endsWith('=')
    this.#hasWord ||= !real.test(text) && !/^(true|null|none|[0-9a-f/]*)$/i.test(text)
    if (!this.#isNumber && !this.#isReal) {
      return
    }

    const value = numberOf(text)
    const isInteger = typeof value === 'bigint'
    // NUMERIC stores 2.0 as 2.
    this.#isNumber &&= isInteger || (value !== null && Math.trunc(value.value) !== value.value)
    this.#isInteger &&= isInteger
    this.#isReal &&= value instanceof Real
    if (isInteger) {
      this.#isAscending &&= value > this.#last
      this.#last = value
    }
  }
}

const integer = /^(0|-?[1-9]\d*)$/
const real = /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i
const base64 = /^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/

/** A number, or null if it would not convert back to the same text. */
function numberOf(text: string): bigint | Real | null {
  if (integer.test(text)) {
    const value = BigInt(text)
    return BigInt.asIntN(64, value) === value ? value : null
  }

  const value = real.test(text) ? new Real(Number(text)) : null
  return value?.toString() === text ? value : null
}

/** The column of a table that receives a column of a file. */
export interface TargetColumn extends Pick<Column, 'name' | 'type' | 'not_null'> {
  /** The type of the values in the file. */
  readonly inferred: CsvColumn['type']
}

/** Why a column cannot be imported into an existing one: its values may be the blobs of an export, which would become text. */
export function ambiguityOf({ name, base64: evidence }: CsvColumn, type: string): string | null {
  const isUntyped = type === '' || type.toUpperCase() === 'ANY'
  return (isUntyped ? evidence === 'padded' : evidence !== null && affinityOf(type) !== 'text' && affinityOf(type) !== 'blob')
    ? `The values of the column "${name}" look like blobs in base64. Run distdb import with --base64 or --text to choose their type.`
    : null
}

/**
 * Converts a field to a value for a column.
 * @throws FileError The column contains blobs, and the field is not base64.
 */
export function valueOf(text: string | null, { name, type, not_null, inferred }: TargetColumn, line: number): SqlValue | Real {
  const affinity = affinityOf(type)
  if (text === null) {
    // Spreadsheets do not distinguish an empty text from a missing value.
    return not_null && affinity === 'text' ? '' : null
  }

  // These columns store values without conversion.
  if (type === '' || type.toUpperCase() === 'ANY') {
    return inferred === 'TEXT' ? text : numberOf(text)
  }

  if (affinity === 'blob') {
    const compact = text.replace(/[ \t\r\n]/g, '')
    if (!base64.test(compact)) {
      throw new FileError('Invalid value', `Line ${line}: ${name} contains blobs, which must be in base64.`)
    }

    return { base64: compact }
  }

  // SQLite converts the rest. Reals are parsed here, because some of its versions round a few of them to the adjacent double.
  return affinity !== 'text' && /[.e]/i.test(text) && real.test(text) ? new Real(Number(text)) : text
}
