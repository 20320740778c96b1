/** A statement and its position in a text. */
export interface StatementText {
  /** The start, without leading whitespace and comments. */
  readonly from: number
  /** The end, without the semicolon. */
  readonly to: number
  /** The end, including the semicolon. */
  readonly end: number
  readonly text: string
}

interface Token {
  readonly kind: 'space' | 'string' | 'name' | 'parameter' | 'word' | 'semicolon' | 'other'
  readonly from: number
  readonly text: string
}

// The same tokens as SQLite's: spaces and comments, strings, names, parameters, words, other characters. Unclosed strings, names and
// comments extend to the end of the text. Words can contain any character beyond ASCII, such as a combining accent or a currency sign.
const patterns = [
  /\s+|--[^\r\n]*|\/\*[^]*?(?:\*\/|$)/u,
  /'(?:[^']|'')*(?:'|$)/u,
  /"(?:[^"]|"")*(?:"|$)|`(?:[^`]|``)*(?:`|$)|\[[^\]]*(?:\]|$)/u,
  /\?\d*|[:@$](?:\w|[^\s\p{ASCII}])(?:[\w$]|[^\s\p{ASCII}])*/u,
  /(?:[A-Za-z_]|[^\s\p{ASCII}])(?:[\w$]|[^\s\p{ASCII}])*|\d[\w.]*/u,
  /[^]/u,
]
const tokens = new RegExp(patterns.map(pattern => pattern.source).join('|'), 'gu')

/** Adds a line feed after each comment that ends with a single CR, because SQLite would continue the comment there. */
export function withLineFeeds(sql: string): string {
  const isOpen = (text: string, at: number) => text.startsWith('--') && /^\r(?!\n)/.test(sql.slice(at + text.length, at + text.length + 2))
  return /\r(?!\n)/.test(sql) ? sql.replace(tokens, (text, at: number) => (isOpen(text, at) ? `${text}\n` : text)) : sql
}

/** The tokens of a text, without comments and whitespace. */
export function tokenize(sql: string): Token[] {
  const found: Token[] = []
  for (const { 0: text, index } of sql.matchAll(tokens)) {
    const kind = kindOf(text)
    if (kind !== 'space') {
      found.push({ kind, from: index, text })
    }
  }

  return found
}

const kinds: Record<string, Token['kind']> = { "'": 'string', '"': 'name', '`': 'name', '[': 'name', '?': 'parameter', ';': 'semicolon' }

/** The kind of a token, from its first characters. */
function kindOf(text: string): Token['kind'] {
  const first = text[0]!
  if ((first >= 'a' && first <= 'z') || (first >= 'A' && first <= 'Z') || (first >= '0' && first <= '9') || first === '_') {
    return 'word'
  }

  if (first <= ' ' || text.startsWith('--') || text.startsWith('/*')) {
    return 'space'
  }

  const isWord = text.length > 1 && (first === ':' || first === '@' || first === '$')
  return kinds[first] ?? (isWord ? 'parameter' : first > '~' ? otherKindOf(text) : 'other')
}

function otherKindOf(text: string): Token['kind'] {
  return /^\s/.test(text) ? 'space' : 'word'
}

/** The statements of a text. CREATE TRIGGER is one statement, including its body. */
export function splitStatements(sql: string): StatementText[] {
  const statements: StatementText[] = []
  let begun: Token[] = []
  const finish = (end: number) => {
    const first = begun[0]
    const last = begun.at(-1)
    if (first && last) {
      const to = last.from + last.text.length
      statements.push({ from: first.from, to, end, text: sql.slice(first.from, to) })
    }

    begun = []
  }
  for (const token of tokenize(sql)) {
    if (token.kind === 'semicolon' && (!isTrigger(begun) || isTriggerEnd(begun))) {
      finish(token.from + 1)
    } else if (token.kind !== 'semicolon' || begun.length > 0) {
      begun.push(token)
    }
  }

  finish(sql.length)
  return statements
}

/**
 * The statement at a position of `sql`, or else the one that ends or begins in the same line. Between the lines of two statements there is
 * none, because the user could mean either.
 */
export function statementAt(sql: string, statements: readonly StatementText[], position: number): StatementText | undefined {
  const next = statements.find(s => position <= s.end)
  const previous = statements.findLast(s => s.end < position)
  if (next === undefined || previous === undefined || position >= next.from) {
    return next ?? previous
  }

  const isOneLine = (from: number, to: number) => !sql.slice(from, to).includes('\n')
  return isOneLine(previous.end, position) ? previous : isOneLine(position, next.from) ? next : undefined
}

/** A statement of a script, or those between BEGIN and COMMIT, which DistDb executes as one request. */
export interface ScriptPart {
  readonly statements: readonly StatementText[]
  readonly isTransaction: boolean
}

/** Divides a script into parts, none of which is empty. Returns the error message if BEGIN and COMMIT do not match. */
export function partsOfScript(statements: readonly StatementText[]): ScriptPart[] | string {
  const unfinished = 'BEGIN has no COMMIT, and the console cannot leave a transaction open.'
  const parts: ScriptPart[] = []
  let open: StatementText[] | null = null
  for (const statement of statements) {
    if (isBegin(statement.text)) {
      if (open) {
        return unfinished
      }

      open = []
    } else if (isCommit(statement.text)) {
      if (!open) {
        return 'COMMIT has no BEGIN.'
      }

      parts.push({ statements: open, isTransaction: true })
      open = null
    } else if (open) {
      open.push(statement)
    } else {
      parts.push({ statements: [statement], isTransaction: false })
    }
  }

  return open ? unfinished : parts.filter(part => part.statements.length > 0)
}

/** True if a statement is a valid BEGIN. */
export function isBegin(sql: string): boolean {
  return /^BEGIN(\s+(DEFERRED|IMMEDIATE|EXCLUSIVE))?(\s+TRANSACTION(\s+[a-z_]\w*)?)?$/i.test(sql)
}

/** True if a statement is a valid COMMIT. */
export function isCommit(sql: string): boolean {
  return /^(COMMIT|END)(\s+TRANSACTION(\s+[a-z_]\w*)?)?$/i.test(sql)
}

/** True if a statement changes the schema. */
export function isSchemaChange(sql: string): boolean {
  return /^(CREATE|ALTER|DROP)$/i.test(tokenize(sql)[0]?.text ?? '')
}

function isTrigger(begun: readonly Token[]): boolean {
  const words = begun.slice(0, 6).map(t => (t.kind === 'word' ? t.text : '?'))
  return /^(EXPLAIN (QUERY PLAN )?)?CREATE (TEMP(ORARY)? )?TRIGGER( |$)/i.test(words.join(' '))
}

/** A trigger ends with END after a semicolon, unlike a CASE expression. */
function isTriggerEnd(begun: readonly Token[]): boolean {
  return begun.at(-1)?.text.toUpperCase() === 'END' && begun.at(-2)?.kind === 'semicolon'
}
