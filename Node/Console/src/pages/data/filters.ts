import type { Column, SqlValue } from '../../api/types'
import { parse, usualKind } from '../../components/typedValues'

/** A condition of the command `search`. */
export type Condition = Record<string, null | Terms>

type Terms = Record<string, SqlValue | SqlValue[]>

export const operators = [
  { value: 'eq', label: '=' },
  { value: 'ne', label: '≠' },
  { value: 'lt', label: '<' },
  { value: 'lte', label: '≤' },
  { value: 'gt', label: '>' },
  { value: 'gte', label: '≥' },
  { value: 'contains', label: 'contains' },
  { value: 'like', label: 'LIKE' },
  { value: 'null', label: 'is NULL' },
  { value: 'not_null', label: 'is not NULL' },
] as const
export type Operator = (typeof operators)[number]['value']

export interface Filter {
  readonly column: string
  readonly operator: Operator
  readonly text: string
}

/** True if an operator requires a value. */
export function takesValue(operator: Operator): boolean {
  return operator !== 'null' && operator !== 'not_null'
}

/** Combines all filters into one condition. Filters without a value are ignored. */
export function conditionOf(filters: readonly Filter[], columns: readonly Column[]): { condition: Condition; problem: string | null } {
  // Not an object, because a column can have a name such as `constructor`.
  const byColumn = new Map<string, Terms>()
  let problem: string | null = null
  for (const { column, operator, text } of filters) {
    const type = columns.find(c => c.name === column)?.type
    if (type === undefined || (takesValue(operator) && text === '')) {
      continue
    }

    const [key, value] = termOf(operator, text, type)
    const terms = byColumn.get(column) ?? {}
    if (key === 'ne' && key in terms) {
      terms.not_in = [terms.not_in ?? [], value].flat()
      continue
    }

    if (key in terms) {
      problem = `The filters on ${column} conflict. Only the last one is applied.`
    }

    byColumn.set(column, { ...terms, [key]: value })
  }

  return { condition: Object.fromEntries(byColumn), problem }
}

function termOf(operator: Operator, text: string, type: string): [string, SqlValue] {
  switch (operator) {
    case 'contains':
    case 'like':
      return [operator, text]
    case 'null':
      return ['eq', null]
    case 'not_null':
      return ['ne', null]
    default: {
      const parsed = usualKind(type) === 'number' ? parse({ kind: 'number', text }) : null
      return [operator, parsed && parsed.problem === undefined ? parsed.value! : text]
    }
  }
}
