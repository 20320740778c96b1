import type { Column, SqlValue } from '../api/types'
import { affinityOf, base64OfHex, hexOf, isBlob, textOf } from './sqlValues'

/** The type selected for an input. `default` omits the column, so that it gets its default value. */
export type Kind = 'text' | 'number' | 'blob' | 'null' | 'default'

/** The state of a value input. */
export interface Typed {
  readonly kind: Kind
  readonly text: string
}

export type Parsed = { readonly value: SqlValue | undefined; readonly problem?: undefined } | { readonly problem: string }

/** The initial type for a column's values. */
export function usualKind(type: string): Kind {
  const affinity = affinityOf(type)
  return affinity === 'integer' || affinity === 'real' || (affinity === 'numeric' && !/DATE|TIME|JSON/.test(type.toUpperCase()))
    ? 'number'
    : type === 'BLOB'
      ? 'blob'
      : 'text'
}

/** Converts a value for editing. */
export function typedOf(value: SqlValue, { type }: Pick<Column, 'type'>): Typed {
  // Integers of this size are bigints, so this is a REAL. Without an exponent, it would be read as an integer.
  if (typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER) {
    return { kind: 'number', text: value.toExponential() }
  }

  return value === null
    ? { kind: 'null', text: '' }
    : isBlob(value)
      ? { kind: 'blob', text: hexOf(value.base64) }
      : { kind: typeof value === 'string' ? 'text' : 'number', text: textOf(value, type) }
}

/** A text as a text area shows it: browsers turn all line ends into LF. */
export function shownText(text: string): string {
  return text.replace(/\r\n?/g, '\n')
}

/** Applies the change in a text area to the original text, which keeps its line ends. New lines get its first line end. */
export function editedText(original: string, shown: string): string {
  if (!original.includes('\r')) {
    return shown
  }

  const before = shownText(original)
  const shortest = Math.min(before.length, shown.length)
  let [start, end] = [0, 0]
  while (start < shortest && before[start] === shown[start]) {
    start++
  }

  while (start + end < shortest && before.at(-1 - end) === shown.at(-1 - end)) {
    end++
  }

  const units = original.match(/\r\n|[^]/g) ?? []
  const inserted = shown.slice(start, shown.length - end).replaceAll('\n', /\r\n?|\n/.exec(original)?.[0] ?? '\n')
  const edited = units.slice(0, start).join('') + inserted + units.slice(units.length - end).join('')
  // A single CR that comes to stand before an LF would merge with it.
  return shownText(edited) === shown ? edited : shown
}

const integer = /^[+-]?\d+$/
const decimal = /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i
const int64Max = 2n ** 63n - 1n
const int64Min = -(2n ** 63n)

/** Converts the input to a value, or to undefined for the column's default. */
export function parse({ kind, text }: Typed): Parsed {
  switch (kind) {
    case 'default':
      return { value: undefined }
    case 'null':
      return { value: null }
    case 'text':
      return { value: text }
    case 'blob': {
      const base64 = base64OfHex(text.replace(/\s+/g, ''))
      return base64 === null ? { problem: 'Enter two hexadecimal digits per byte, for example 00ff.' } : { value: { base64 } }
    }
    case 'number': {
      const trimmed = text.trim()
      if (integer.test(trimmed)) {
        const exact = BigInt(trimmed.replace('+', ''))
        return exact > int64Max || exact < int64Min
          ? { problem: 'Integers must be between -9223372036854775808 and 9223372036854775807.' }
          : { value: Number.isSafeInteger(Number(exact)) ? Number(exact) : exact }
      }

      const value = Number(trimmed)
      return decimal.test(trimmed) && Number.isFinite(value)
        ? { value }
        : { problem: 'Enter a number, for example 12, -3.5 or 1e6, or select another type.' }
    }
  }
}
