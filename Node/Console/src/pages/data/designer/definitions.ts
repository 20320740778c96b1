import { affinityOf, quoteName } from '../../../components/sqlValues'

/** The form input for a column. */
export interface ColumnDraft {
  /** A unique id, because names can be empty or duplicates while editing. */
  readonly key: number
  readonly name: string
  readonly type: string
  readonly isPrimaryKey: boolean
  readonly isNotNull: boolean
  readonly isUnique: boolean
  /** The text in the input; empty for no default. */
  readonly defaultText: string
  /** The column that a foreign key refers to, or null. */
  readonly parent: ParentColumn | null
}

export interface ParentColumn {
  readonly table: string
  readonly column: string
  readonly onDelete: (typeof deleteRules)[number]
}

export interface TableDraft {
  readonly name: string
  readonly columns: readonly ColumnDraft[]
  /** True to reject values of other types than the column's. */
  readonly isStrict: boolean
}

export const types = ['INTEGER', 'TEXT', 'REAL', 'BLOB', 'NUMERIC', 'TIMESTAMP', 'BOOLEAN', 'JSON']

/** The types that SQLite allows in STRICT tables. */
export const strictTypes = ['INTEGER', 'TEXT', 'REAL', 'BLOB', 'INT', 'ANY']

/** What happens to a row when the row that it refers to is deleted. The first one prevents the deletion. */
export const deleteRules = ['NO ACTION', 'CASCADE', 'SET NULL'] as const

export function newColumn(key: number): ColumnDraft {
  return { key, name: '', type: 'TEXT', isPrimaryKey: false, isNotNull: false, isUnique: false, defaultText: '', parent: null }
}

/** The CREATE TABLE statement. */
export function createTableSql({ name, columns, isStrict }: TableDraft): string {
  const keys = columns.filter(c => c.isPrimaryKey)
  const lines = columns.map(c => columnSql(c, keys.length === 1))
  if (keys.length > 1) {
    lines.push(`PRIMARY KEY (${keys.map(c => quote(c.name.trim())).join(', ')})`)
  }

  return `CREATE TABLE ${quote(name.trim() || 'table')} (\n${lines.map(l => `  ${l}`).join(',\n')}\n)${isStrict ? ' STRICT' : ''}`
}

/** The ALTER TABLE statements that add columns. */
export function addColumnsSql(table: string, columns: readonly ColumnDraft[]): string[] {
  return columns.map(c => `ALTER TABLE ${quote(table)} ADD COLUMN ${columnSql(c, false)}`)
}

/** The CREATE INDEX statement. */
export function createIndexSql(name: string, table: string, columns: readonly string[], isUnique: boolean): string {
  return `CREATE ${isUnique ? 'UNIQUE ' : ''}INDEX ${quote(name.trim())} ON ${quote(table)} (${columns.map(quote).join(', ')})`
}

function columnSql(c: ColumnDraft, isOnlyKey: boolean): string {
  return [
    quote(c.name.trim() || 'column'),
    c.type,
    c.isPrimaryKey && isOnlyKey ? 'PRIMARY KEY' : '',
    c.isNotNull ? 'NOT NULL' : '',
    c.isUnique ? 'UNIQUE' : '',
    c.defaultText.trim() === '' ? '' : `DEFAULT ${defaultSql(c.defaultText, c.type)}`,
    c.parent ? `REFERENCES ${quote(c.parent.table)} (${quote(c.parent.column)})` : '',
    c.parent && c.parent.onDelete !== 'NO ACTION' ? `ON DELETE ${c.parent.onDelete}` : '',
  ]
    .filter(part => part !== '')
    .join(' ')
}

/** What is missing or invalid, or null if the table can be created. */
export function problemOf({ name, columns, isStrict }: TableDraft): string | null {
  const loose = columns.find(c => isStrict && !strictTypes.includes(c.type))
  return name.trim() === ''
    ? 'Enter a table name.'
    : (columnProblemOf(columns, []) ??
        (loose ? `STRICT tables do not support type ${loose.type}. Use ${strictTypes.join(', ')}.` : null))
}

/**
 * What is missing or invalid in new columns, or null.
 * @param taken The names of existing columns.
 */
export function columnProblemOf(columns: readonly ColumnDraft[], taken: readonly string[]): string | null {
  if (columns.some(c => c.name.trim() === '')) {
    return 'Enter a name for every column.'
  }

  const names = [...taken, ...columns.map(c => c.name.trim())].map(name => name.toLowerCase())
  const double = names.find((n, i) => names.indexOf(n) !== i)
  return double === undefined ? null : `Duplicate column name: ${double}`
}

/** Quotes a name only if necessary, for readability. */
function quote(name: string): string {
  return /^[a-z_][a-z0-9_]*$/.test(name) && !keywords.has(name) ? name : quoteName(name)
}

/** Returns SQL literals and expressions unchanged, and anything else as a string. So are `01234` and `true` in a text column. */
function defaultSql(text: string, type: string): string {
  const isSql = /^(NULL|CURRENT_(TIMESTAMP|DATE|TIME)|X?'([^']|'')*'|\(.*\))$/i.test(text.trim())
  const isNumber = affinityOf(type) !== 'text' && /^([+-]?\d+(\.\d+)?(E[+-]?\d+)?|TRUE|FALSE)$/i.test(text.trim())
  return isSql || isNumber ? text.trim() : `'${text.replaceAll("'", "''")}'`
}

/** The keywords that SQLite does not accept as names, or reads as something else. */
const keywords = new Set(
  (
    'add all alter and as autoincrement between by case cast check collate commit constraint create cross current_date current_time ' +
    'current_timestamp default deferrable delete desc distinct drop else end escape except exists foreign from full group having if in ' +
    'index indexed inner insert intersect into is isnull join left like limit natural not nothing notnull null offset on or order outer ' +
    'primary raise references returning right rollback select set table then to transaction union unique update using values when ' +
    'where with'
  ).split(' '),
)
