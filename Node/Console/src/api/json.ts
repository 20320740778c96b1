// JSON with exact 64-bit integers, which SQLite supports but JavaScript's numbers do not.

/** Matches text that may contain an integer too large for a double. */
const longInteger = /\d{16}/

type Reviver = (key: string, value: unknown, context: { source?: string }) => unknown

/** Parses JSON. Integers beyond 2^53 become bigints, if the browser provides their source text. */
export function parseJson(text: string): unknown {
  return longInteger.test(text) ? JSON.parse(text, exact as (key: string, value: unknown) => unknown) : JSON.parse(text)
}

const exact: Reviver = (_, value, context) =>
  typeof value === 'number' && !Number.isSafeInteger(value) && context?.source !== undefined && /^-?\d+$/.test(context.source)
    ? BigInt(context.source)
    : value

/** True if parseJson returns exact integers in this browser. */
export const keepsLongIntegers = parseJson('9007199254740993') === 9007199254740993n

/** A number that is a REAL even if it has no fraction. */
export class Real {
  constructor(readonly value: number) {}

  /** The shortest text that converts back to the number, as nodes write it: `2.0`, `1.5E-07`. */
  toString(): string {
    const { value } = this
    if (!Number.isFinite(value)) {
      return value > 0 ? '9e999' : '-9e999'
    }

    const [digits = '', power = ''] = value.toExponential().split('e')
    const exponent = Number(power)
    if (exponent < -4 || exponent >= 17) {
      return `${digits}E${power[0]}${power.slice(1).padStart(2, '0')}`
    }

    return Object.is(value, -0) ? '-0.0' : Number.isInteger(value) ? `${value}.0` : String(value)
  }
}

/** JSON as a user has typed it. Parsing would round large integers, and move names such as `2024` to the front of an object. */
export class RawJson {
  /** @throws SyntaxError The text is not JSON. */
  constructor(readonly text: string) {
    JSON.parse(text)
  }

  toString(): string {
    return this.text
  }
}

/** Random, so that no text of a user is taken for a placeholder. */
const markPrefix = crypto.getRandomValues(new Uint32Array(4)).join('-')
const marked = new RegExp(`"${markPrefix}:(\\d+)"`, 'g')

/** Converts a value to JSON: bigints as digits, and infinity as 9e999 like the node. */
export function toJson(value: unknown, indent?: number): string {
  const marks: string[] = []
  // JSON.stringify cannot write bigints, so they are first replaced by unique strings.
  const mark = (json: string) => `${markPrefix}:${marks.push(json) - 1}`
  const text = JSON.stringify(
    value,
    (_, v: unknown) =>
      typeof v === 'bigint' || v instanceof Real || v instanceof RawJson
        ? mark(v.toString())
        : v === Infinity || v === -Infinity
          ? mark(`${new Real(v)}`)
          : v,
    indent,
  )
  return marks.length === 0 ? text : text.replace(marked, (_, i: string) => marks[Number(i)] ?? '')
}
