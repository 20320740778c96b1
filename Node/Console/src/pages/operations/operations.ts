import { RawJson, toJson } from '../../api/json'
import type { Role } from '../../api/types'

/** The type of an input. */
export type FieldKind = 'database' | 'table' | 'name' | 'json' | 'number' | 'flag'

export interface Field {
  /** The property name in the request. */
  readonly key: string
  readonly label: string
  readonly kind: FieldKind
  readonly isRequired?: boolean
  /** The text of the tooltip. */
  readonly help: string
  readonly placeholder?: string
}

export interface Operation {
  /** The command name in the request. */
  readonly command: string
  readonly summary: string
  readonly role: Role
  /** True if only the master accepts it. */
  readonly isMasters: boolean
  /** True if the operation deletes data permanently, and so needs a confirmation. */
  readonly isDrop?: boolean
  readonly fields: readonly Field[]
}

const database: Field = {
  key: 'database',
  label: 'Database',
  kind: 'database',
  placeholder: 'main',
  help: 'Database to use. The default is main.',
}
const databaseName: Field = {
  ...database,
  kind: 'name',
  isRequired: true,
  placeholder: 'shop',
  help: 'Name of the new database: up to 64 letters, digits, _ and -.',
}
const table: Field = {
  key: 'table',
  label: 'Table',
  kind: 'table',
  isRequired: true,
  placeholder: 'users',
  help: 'Name of the table, without quotes.',
}
const condition: Field = {
  key: 'condition',
  label: 'Condition',
  kind: 'json',
  placeholder: '{"id": 1}',
  help: 'Column values to match, or operators such as {"age": {"gte": 18}}. Rows must match all of them.',
}
const all: Field = { key: 'all', label: 'All rows', kind: 'flag', help: 'Required to apply the command to all rows, without a condition.' }
const ifExists: Field = { key: 'if_exists', label: 'If exists', kind: 'flag', help: 'Do not return an error if it does not exist.' }
const ifNotExists: Field = {
  key: 'if_not_exists',
  label: 'If not exists',
  kind: 'flag',
  help: 'Do not return an error if it already exists. It is not changed.',
}

/** All operations, from creating to dropping a database. */
export const operations: readonly Operation[] = [
  {
    command: 'CREATE_DB',
    summary: 'Creates a database on every node.',
    role: 'admin',
    isMasters: true,
    fields: [databaseName, ifNotExists],
  },
  {
    command: 'CREATE_TABLE',
    summary: 'Creates a table on every node.',
    role: 'schema',
    isMasters: true,
    fields: [
      database,
      { ...table, kind: 'name' },
      {
        key: 'columns',
        label: 'Columns',
        kind: 'json',
        isRequired: true,
        placeholder: '{"id": "int primary key", "name": "string not null"}',
        help: 'Type and constraints of each column, in the order of the columns.',
      },
      ifNotExists,
    ],
  },
  {
    command: 'INSERT',
    summary: 'Inserts one or more rows.',
    role: 'write',
    isMasters: false,
    fields: [
      database,
      table,
      {
        key: 'data',
        label: 'Data',
        kind: 'json',
        isRequired: true,
        placeholder: '{"name": "Ann"}',
        help: 'Column values of a row, or an array of rows. Either all of them are inserted, or none.',
      },
    ],
  },
  {
    command: 'UPDATE',
    summary: 'Updates the rows that match a condition.',
    role: 'write',
    isMasters: false,
    fields: [
      database,
      table,
      {
        key: 'data',
        label: 'Data',
        kind: 'json',
        isRequired: true,
        placeholder: '{"name": "Bea"}',
        help: 'New column values. Other columns do not change.',
      },
      condition,
      all,
    ],
  },
  {
    command: 'DELETE',
    summary: 'Deletes the rows that match a condition.',
    role: 'write',
    isMasters: false,
    fields: [database, table, condition, all],
  },
  {
    command: 'SEARCH',
    summary: 'Returns the rows that match a condition.',
    role: 'read',
    isMasters: false,
    fields: [
      database,
      table,
      condition,
      { key: 'columns', label: 'Columns', kind: 'json', placeholder: '["id", "name"]', help: 'Columns to return. The default is all.' },
      {
        key: 'order_by',
        label: 'Order by',
        kind: 'json',
        placeholder: '"-id"',
        help: 'Column to sort by, or an array of columns. A - before the name sorts in descending order.',
      },
      { key: 'limit', label: 'Limit', kind: 'number', placeholder: '100', help: 'Maximum number of rows.' },
      { key: 'offset', label: 'Offset', kind: 'number', placeholder: '0', help: 'Number of rows to skip.' },
    ],
  },
  {
    command: 'DROP_TABLE',
    summary: 'Drops a table and all its rows on every node.',
    role: 'schema',
    isMasters: true,
    isDrop: true,
    fields: [database, table, ifExists],
  },
  {
    command: 'DROP_DB',
    summary: 'Drops a database and all its tables on every node, and revokes the tokens that are only for it.',
    role: 'admin',
    isMasters: true,
    isDrop: true,
    fields: [{ ...database, isRequired: true, help: 'Database to drop.' }, ifExists],
  },
]

/** The text of each input by its key. Flags are `true` or empty. */
export type Values = Readonly<Record<string, string>>

/** Converts the input to a request. */
export function requestOf(operation: Operation, values: Values): { request: Record<string, unknown>; problems: Record<string, string> } {
  const request: Record<string, unknown> = { command: operation.command }
  const problems: Record<string, string> = {}
  for (const { key, kind, isRequired } of operation.fields) {
    const text = (values[key] ?? '').trim()
    if (text === '') {
      if (isRequired) {
        problems[key] = 'Required.'
      }
    } else if (kind === 'flag') {
      request[key] = true
    } else if (kind === 'number') {
      if (/^\d{1,15}$/.test(text)) {
        request[key] = Number(text)
      } else {
        problems[key] = 'Enter a whole number, 0 or greater.'
      }
    } else if (kind === 'json') {
      try {
        request[key] = new RawJson(text)
      } catch (error) {
        problems[key] = `Invalid JSON: ${(error as SyntaxError).message}`
      }
    } else {
      request[key] = text
    }
  }

  // The node would refuse this, but only after the user has confirmed a change to all rows.
  if (request.all === true && request.condition instanceof RawJson && !/^(\{\s*\}|null)$/.test(request.condition.text)) {
    problems.condition = 'Remove the condition, or clear "All rows".'
  }

  return { request, problems }
}

/** The request as a curl command. */
export function curlOf(origin: string, request: unknown, hasToken: boolean): string {
  const body = toJson(request).replaceAll("'", String.raw`'\''`)
  return `curl ${origin}/query${hasToken ? ' -H "Authorization: Bearer $DISTDB_TOKEN"' : ''} -d '${body}'`
}
