import { Real } from '../../api/json'
import type { SqlValue } from '../../api/types'
import { parse, type Typed } from '../../components/typedValues'
import { tokenize, type StatementText } from '../../components/statements'

/** The input for each parameter, by its key. */
export type TypedParameters = Readonly<Record<string, Typed>>

type Value = SqlValue | Real

/** Parameter values in a request: by name or by position. */
export type Parameters = readonly Value[] | Readonly<Record<string, Value>>

/** SQLite's limit for parameter numbers. */
const positionMax = 32_766

const unset: Typed = { kind: 'null', text: '' }

/** The parameters of a statement, in the order of their values. Those without a name or a number are returned as `?` and their number. */
function parametersOf(sql: string): readonly string[] {
  const texts = tokenize(sql).flatMap(({ kind, text }) => (kind === 'parameter' ? [text] : []))
  // Nodes count from 0 if a statement uses $0.
  const first = texts.some(text => /^[:@$]0$/.test(text)) ? 0 : 1
  const found: string[] = []
  for (const text of texts) {
    if (isPositional(text)) {
      const position = text === '?' ? found.length : Math.min(Number(text.slice(1)), positionMax) - first
      while (found.length <= position) {
        found.push(`${text[0]}${found.length + first}`)
      }
    } else if (!found.includes(text)) {
      found.push(text)
    }
  }

  return found
}

/** The input of a parameter. */
export interface ParameterField {
  readonly key: string
  readonly label: string
}

/** The inputs for a script. Statements share those of named parameters, but each has its own for `?` and `$1`. */
export function fieldsOf(script: readonly StatementText[]): ParameterField[] {
  const all = script.map(s => parametersOf(s.text))
  const isAmbiguous = all.filter(parameters => parameters.some(isPositional)).length > 1
  const fields = all.flatMap((parameters, i) =>
    parameters.map(p => ({ key: keyOf(p, i), label: isAmbiguous && isPositional(p) ? `${p} in statement ${i + 1}` : p })),
  )
  return fields.filter((field, i) => fields.findIndex(other => other.key === field.key) === i)
}

function isPositional(parameter: string): boolean {
  return /^.\d*$/.test(parameter)
}

/** The key of a parameter in the statement with this index. `:a`, `@a` and `$a` have the same one. */
function keyOf(parameter: string, statement: number): string {
  return isPositional(parameter) ? `${parameter} ${statement}` : parameter.slice(1)
}

/** The input with a key. The default is NULL. */
export function typedFor(typed: TypedParameters, key: string): Typed {
  return Object.hasOwn(typed, key) ? typed[key]! : unset
}

/** The parameter values of a statement, or of a selected part of it. Undefined if it has no parameters, null if a value is invalid. */
export function valuesFor(
  { text, from }: StatementText,
  script: readonly StatementText[],
  typed: TypedParameters,
): Parameters | undefined | null {
  const index = script.findIndex(s => from < s.end)
  const parameters = parametersOf(text)
  const values: [string, Value][] = []
  for (const parameter of parameters) {
    const key = keyOf(parameter, index)
    const input = typedFor(typed, key)
    const parsed = parse(input)
    if (parsed.problem !== undefined) {
      return null
    }

    // Otherwise, 2.0 would be sent as the integer 2, and 5 / 2 is 2.
    const isReal = typeof parsed.value === 'number' && /[.e]/i.test(input.text)
    values.push([key, isReal ? new Real(parsed.value) : (parsed.value ?? null)])
  }

  return parameters.length === 0
    ? undefined
    : parameters.some(isPositional)
      ? values.map(([, value]) => value)
      : Object.fromEntries(values)
}

/** Matches numbers as SQLite writes them, so not `007`. */
const number = /^-?(0|[1-9]\d*)(\.\d+)?$/

/** Switches the type between number and text to match the input, unless the user has selected a type. */
export function guessed(before: Typed, after: Typed): Typed {
  const isGuess = before.kind === 'null' || (before.kind === 'number') === number.test(before.text)
  return after.text !== before.text && (after.kind === before.kind || before.kind === 'null') && before.kind !== 'blob' && isGuess
    ? { kind: number.test(after.text) ? 'number' : 'text', text: after.text }
    : after
}
