import { toJson } from '../api/json'
import type { SqlValue } from '../api/types'

// Formats SQLite values for display and export.

/** A column of a result. The type is the declared one or, for an expression, that of its first value. */
export interface ResultColumn {
  readonly name: string
  readonly type: string | null
}

/** The columns and rows of a result. */
export interface Result {
  readonly columns: readonly ResultColumn[]
  readonly rows: readonly (readonly SqlValue[])[]
}

/** The columns of a response. */
export function columnsOf({ columns, types }: { columns: readonly string[]; types: readonly (string | null)[] }): ResultColumn[] {
  return columns.map((name, i) => ({ name, type: types[i] ?? null }))
}

/** The condition that an expression contains a parameter, regardless of case, like the node's `contains`. `lower` knows only ASCII. */
export function containsSql(expression: string, parameter: string, part: string): string {
  const capitals = new Set([...part].filter(letter => letter > '\x7f').map(letter => letter.toUpperCase()))
  const pairs = [...capitals].flatMap(capital =>
    [capital.toLowerCase(), 'ς']
      .filter(letter => letter !== capital && [...letter].length === 1 && letter.toUpperCase() === capital)
      .map(letter => `char(${letter.codePointAt(0)}), char(${capital.codePointAt(0)})`),
  )
  const fold = (text: string) => pairs.reduce((sql, pair) => `replace(${sql}, ${pair})`, `lower(${text})`)
  return `instr(${fold(expression)}, ${fold(parameter)}) > 0`
}

/** SQLite's type affinities (https://www.sqlite.org/datatype3.html, section 3.1). */
export type Affinity = 'integer' | 'text' | 'blob' | 'real' | 'numeric'

/** The affinity of a declared type. */
export function affinityOf(type: string | null): Affinity {
  const t = (type ?? '').toUpperCase()
  return t.includes('INT')
    ? 'integer'
    : /CHAR|CLOB|TEXT/.test(t)
      ? 'text'
      : t === '' || t.includes('BLOB')
        ? 'blob'
        : /REAL|FLOA|DOUB/.test(t)
          ? 'real'
          : 'numeric'
}

export function isBlob(value: SqlValue): value is { base64: string } {
  return typeof value === 'object' && value !== null
}

/** The complete text of a value. Blobs are hexadecimal (`x'…'`), and NULL is empty. */
export function textOf(value: SqlValue, type: string | null): string {
  if (value === null) {
    return ''
  }

  if (isBlob(value)) {
    return `x'${hexOf(value.base64)}'`
  }

  // JavaScript writes a REAL without a fraction as an integer.
  return typeof value === 'number' && Number.isSafeInteger(value) && affinityOf(type) === 'real' ? `${value}.0` : String(value)
}

/** The number of dimensions if a value is a vector: a blob of 32-bit floats in a column of such a type. Otherwise null. */
export function dimensionsOf(value: SqlValue, type: string | null): number | null {
  return isBlob(value) && /^(F32_BLOB|FLOAT32)\b/i.test(type ?? '') && bytesIn(value.base64) % 4 === 0 ? bytesIn(value.base64) / 4 : null
}

/** The first numbers of a vector, each with the fewest digits that give the same float again. */
export function numbersOf(base64: string, count: number): number[] {
  const bytes = new DataView(Uint8Array.from(atob(base64.slice(0, Math.ceil((4 * count) / 3) * 4)), char => char.charCodeAt(0)).buffer)
  return Array.from({ length: count }, (_, i) => {
    const exact = bytes.getFloat32(4 * i, true)
    return [6, 7, 8, 9].map(digits => Number(exact.toPrecision(digits))).find(short => Math.fround(short) === exact) ?? exact
  })
}

const shownChars = 300
const shownNumbers = 8
const shownBytes = 16

/** The text of a value in a grid cell: a single line, truncated if it is long. */
export function cellTextOf(value: SqlValue, type: string | null): string {
  if (value !== null && isBlob(value)) {
    const dimensions = dimensionsOf(value, type)
    if (dimensions !== null) {
      return `[${numbersOf(value.base64, Math.min(dimensions, shownNumbers)).join(', ')}${dimensions > shownNumbers ? ', …' : ''}]`
    }

    const hex = hexOf(value.base64.slice(0, Math.ceil(shownBytes / 3) * 4)).slice(0, 2 * shownBytes)
    const bytes = bytesIn(value.base64)
    return `x'${hex}${bytes > shownBytes ? '…' : ''}'`
  }

  const text = textOf(value, type)
  return (text.length > shownChars ? `${text.slice(0, shownChars)}…` : text).replace(/\s+/g, ' ')
}

/** The number of bytes encoded in a base64 string. */
export function bytesIn(base64: string): number {
  return (base64.length / 4) * 3 - (base64.endsWith('==') ? 2 : base64.endsWith('=') ? 1 : 0)
}

/** Converts base64 to hexadecimal. */
export function hexOf(base64: string): string {
  return Array.from(atob(base64), char => char.charCodeAt(0).toString(16).padStart(2, '0')).join('')
}

/** Converts hexadecimal to base64. Null if the input is invalid. */
export function base64OfHex(hex: string): string | null {
  return /^([0-9a-f]{2})*$/i.test(hex) ? btoa((hex.match(/../g) ?? []).map(pair => String.fromCharCode(parseInt(pair, 16))).join('')) : null
}

/** A name in SQL. */
export function quoteName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}

/** CSV (RFC 4180) in the same format as the node's: NULL is an empty field, an empty string is `""`, blobs are in base64. */
export function toCsv({ columns, rows }: Result): string {
  const field = (value: SqlValue, type: string | null) => {
    const text = value !== null && isBlob(value) ? value.base64 : textOf(value, type)
    return value !== null && (text === '' || /[",\r\n]/.test(text)) ? `"${text.replaceAll('"', '""')}"` : text
  }
  const lines = [columns.map(c => field(c.name, null)), ...rows.map(row => row.map((value, i) => field(value, columns[i]!.type)))]
  return lines.map(line => `${line.join(',')}\r\n`).join('')
}

/** A JSON array with an object for each row. Integers are exact, and blobs are `{"base64": …}`. */
export function toJsonRows({ columns, rows }: Result): string {
  const names = uniqueNames(columns.map(c => c.name))
  const objects = rows.map(row => toJson(Object.fromEntries(row.map((value, i) => [names[i]!, value]))))
  return objects.length === 0 ? '[]\n' : `[\n  ${objects.join(',\n  ')}\n]\n`
}

/** Puts an apostrophe before a text that a spreadsheet would take for a formula when it is pasted. A number with a sign is harmless. */
export function withoutFormula(text: string): string {
  return /^\s*[=+\-@]/.test(text) && !/^[+-]\d+(\.\d+)?(e[+-]?\d+)?$/i.test(text) ? `'${text}` : text
}

/** Tab-separated values, for spreadsheets. */
export function toTsv(result: Result, withNames: boolean): string {
  const cell = (value: SqlValue, type: string | null) => {
    const text = typeof value === 'string' ? withoutFormula(value) : textOf(value, type)
    return /[\t\n\r"]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text
  }
  const lines = result.rows.map(row => row.map((value, i) => cell(value, result.columns[i]!.type)).join('\t'))
  return (withNames ? [result.columns.map(c => cell(c.name, null)).join('\t'), ...lines] : lines).join('\n')
}

/** Renames duplicates, because an object cannot contain them: `a, a` becomes `a, a_2`. */
function uniqueNames(names: readonly string[]): string[] {
  const taken = new Set<string>()
  return names.map(name => {
    let unique = name
    for (let n = 2; taken.has(unique); n++) {
      unique = `${name}_${n}`
    }

    taken.add(unique)
    return unique
  })
}
