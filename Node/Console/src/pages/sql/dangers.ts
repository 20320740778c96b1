import type { Database } from '../../api/types'
import { quoteName } from '../../components/sqlValues'
import { tokenize } from '../../components/statements'

/** A statement that needs confirmation, because a mistake would destroy many rows. */
export interface Danger {
  readonly text: string
  /** What happens to the affected rows, such as `will be deleted`. Null if the statement affects none. */
  readonly effect: string | null
  /** The database with these rows; null for the one that the statement runs in. */
  readonly database: string | null
  /** A query that counts them. */
  readonly countQuery: string
  /** True if `countQuery` may return more rows than the statement affects. */
  readonly isUpperLimit: boolean
  /** The table that loses all rows, so that the deletion may cascade. */
  readonly emptied?: string | undefined
  /** True if it drops a database, and so affects tokens. */
  readonly dropsDatabase?: boolean
}

type Token = ReturnType<typeof tokenize>[number]

/** Returns the danger of DROP, ALTER ... DROP, and of DELETE and UPDATE without WHERE. Null for all other statements. */
export function dangerOf(text: string, database: string, databases: readonly Database[]): Danger | null {
  const tokens = outerTokens(text)
  const is = (token: Token | undefined, ...words: string[]) => token?.kind === 'word' && words.includes(token.text.toUpperCase())
  // WITH can precede DELETE and UPDATE.
  const start = is(tokens[0], 'WITH') ? tokens.findIndex(t => is(t, 'SELECT', 'INSERT', 'REPLACE', 'UPDATE', 'DELETE')) : 0
  const [verb, ...rest] = tokens.slice(Math.max(0, start))
  const has = (word: string) => rest.some(t => is(t, word))
  const affects = (effect: string, nameAt: number, isUpperLimit = false): Danger => ({
    text,
    effect,
    database: null,
    countQuery: `SELECT count(*) FROM ${nameIn(rest, nameAt)}`,
    isUpperLimit,
  })
  const empties = (nameAt: number): Danger => {
    const name = unquoted(rest[rest[nameAt + 1]?.text === '.' ? nameAt + 2 : nameAt]?.text ?? '').toLowerCase()
    const emptied = databases.find(d => d.name === database)?.tables.find(t => t.name.toLowerCase() === name)?.name
    return { ...affects('will be deleted', nameAt), emptied }
  }
  if (is(verb, 'DELETE') && !has('WHERE')) {
    return empties(1)
  }

  if (is(verb, 'UPDATE') && !has('WHERE')) {
    return affects('will be changed', is(rest[0], 'OR') ? 2 : 0, has('FROM'))
  }

  if (is(verb, 'ALTER') && has('DROP')) {
    // Constraints, and the properties of columns, have no values in the rows.
    return { ...affects('will be changed', 1), ...((has('CONSTRAINT') || has('ALTER')) && { effect: null }) }
  }

  if (is(verb, 'DROP')) {
    const nameAt = is(rest[1], 'IF') ? 3 : 1
    if (is(rest[0], 'TABLE')) {
      return empties(nameAt)
    }

    const dropped = is(rest[0], 'DATABASE') ? databases.find(d => d.name === unquoted(rest[nameAt]?.text ?? '').toLowerCase()) : undefined
    const counts = dropped?.tables.filter(t => t.kind === 'table').map(t => `SELECT count(*) AS n FROM ${quoteName(t.name)}`) ?? []
    return {
      text,
      effect: counts.length > 0 ? 'will be deleted' : null,
      database: dropped?.name ?? null,
      dropsDatabase: dropped !== undefined,
      countQuery: `SELECT sum(n) FROM (${counts.join(' UNION ALL ')})`,
      isUpperLimit: false,
    }
  }

  return null
}

/** The tokens that are not in parentheses, so not in subqueries. */
function outerTokens(sql: string): Token[] {
  let depth = 0
  return tokenize(sql).filter(({ kind, text }) => {
    const isParenthesis = kind === 'other' && (text === '(' || text === ')')
    depth += isParenthesis ? (text === '(' ? 1 : -1) : 0
    return depth === 0 && !isParenthesis
  })
}

/** A name, with its schema if it has one. */
function nameIn(tokens: readonly Token[], at: number): string {
  return tokens[at + 1]?.text === '.' ? `${tokens[at]!.text}.${tokens[at + 2]?.text ?? ''}` : (tokens[at]?.text ?? '')
}

function unquoted(name: string): string {
  const quote = /^["'`[]/.exec(name)?.[0]
  return quote === undefined ? name : quote === '[' ? name.slice(1, -1) : name.slice(1, -1).replaceAll(quote + quote, quote)
}
