import { Autocomplete, Group, Progress, Select, Table, Text } from '@mantine/core'
import { useEffect, useState } from 'react'
import type { Column, Table as TableAnswer } from '../api/types'
import { ErrorAlert } from '../components/ErrorAlert'
import { quoteName } from '../components/sqlValues'
import { rowsText } from '../format'
import { useConnection } from '../state/cluster'
import { useDatabases } from '../state/request'
import { hrefOf, useRoute } from '../state/route'
import { separatorOf, separators } from './csv'
import { ambiguityOf, summarize, type CsvColumn, type CsvSummary } from './csvColumns'
import { importCsv } from './importCsv'
import { ImportFrame, type ImportFormProps } from './ImportForm'
import { nameFrom } from './kind'

const types = ['INTEGER', 'REAL', 'NUMERIC', 'TEXT', 'DATE', 'DATETIME', 'JSON']

/** Choices for the primary key besides the columns of the file. */
const [newKey, noKey] = ['+', '-']

/** Adds the rows of a CSV file to a table, which can be new. Shows the first rows and the types of the columns. */
export function CsvForm(props: ImportFormProps) {
  const { file, master, databases, onDone } = props
  const connection = useConnection()
  const [page, opened] = useRoute()
  const usable = databases.filter(d => d.name !== 'history_query')
  const [database, setDatabase] = useState(
    (usable.find(d => page === 'data' && d.name === opened) ?? usable.find(d => d.name === 'main') ?? usable[0])?.name ?? 'main',
  )
  const [typedTable, setTable] = useState<string | null>(null)
  const [separator, setSeparator] = useState<string | null>(null)
  const [checked, setChecked] = useState(0)
  const [summary, setSummary] = useState<CsvSummary | null>(null)
  const [error, setError] = useState<unknown>(null)
  /** The types that the user selected, by column. */
  const [chosenTypes, setChosenTypes] = useState<ReadonlyMap<string, string>>(new Map())
  const [chosenKey, setChosenKey] = useState<string | null>(null)
  useEffect(() => {
    void separatorOf(file).then(setSeparator)
  }, [file])
  useEffect(() => {
    if (separator === null) {
      return undefined
    }

    const abort = new AbortController()
    setSummary(null)
    setError(null)
    summarize(file, separator, setChecked, abort.signal).then(
      found => !abort.signal.aborted && setSummary(found),
      (e: unknown) => !abort.signal.aborted && setError(e),
    )
    return () => abort.abort()
  }, [file, separator])

  const tables = (useDatabases(database).data?.databases.find(d => d.name === database)?.tables ?? []).filter(t => t.kind === 'table')
  const columns = summary?.columns ?? []
  const table = typedTable ?? suggestedTable(nameFrom(file), tables, columns)
  const existing = tables.find(t => t.name.toLowerCase() === table.trim().toLowerCase())
  const key = chosenKey ?? columns.find(c => c.isAscending)?.name ?? newKey
  const typeOf = (column: CsvColumn) => chosenTypes.get(column.name) ?? column.type
  const targets = columns.map(c =>
    existing
      ? existing.columns.find(e => e.name.toLowerCase() === c.name.toLowerCase())
      : { name: c.name, type: typeOf(c), not_null: false },
  )
  const problem = existing
    ? (missingIn(existing.name, columns, targets) ?? columns.map((c, i) => ambiguityOf(c, targets[i]!.type)).find(found => found) ?? null)
    : duplicateIn(columns)
  const run = async (onProgress: (bytes: number) => void, signal: AbortSignal) => {
    const target = {
      database,
      table: existing?.name ?? table.trim(),
      columns: targets.map((t, i) => ({ ...t!, inferred: columns[i]!.type })),
      definition: existing ? null : definitionOf(columns.map(c => ({ name: c.name, type: typeOf(c) })), key),
    }
    const count = await importCsv(connection, master, file, separator!, target, onProgress, signal)
    onDone(`${rowsText(count)} imported into ${target.table}`, hrefOf('data', database, target.table))
  }
  return (
    <ImportFrame
      {...props}
      action={summary ? `Import ${rowsText(summary.rowCount)}` : 'Import'}
      isReady={summary !== null && problem === null && table.trim() !== ''}
      progressTitle="Importing"
      run={run}
    >
      <Group gap="sm" align="flex-start">
        <Select
          label="Database"
          searchable={usable.length > 10}
          value={database}
          data={usable.map(d => d.name)}
          onChange={name => setDatabase(name!)}
          className="grow"
        />
        <Autocomplete
          label="Table"
          value={table}
          data={tables.map(t => t.name)}
          onChange={setTable}
          error={problem}
          className="grow"
          autoFocus
          autoComplete="off"
          spellCheck={false}
        />
        <Select label="Separator" value={separator} data={separators} onChange={setSeparator} w={110} />
        {!existing && (
          <Select
            label="Primary key"
            value={key}
            data={[...columns.map(c => c.name), { value: newKey, label: 'New column' }, { value: noKey, label: 'None' }]}
            onChange={setChosenKey}
            w={130}
          />
        )}
      </Group>
      <Text size="sm" role="status">
        {table.trim() === ''
          ? 'Enter the name of a new or existing table.'
          : existing
            ? `Adds the rows to the table ${existing.name}.`
            : `Creates the table ${table.trim()}.`}
      </Text>
      <ErrorAlert error={error} />
      {summary === null && error === null && (
        <Progress value={file.size === 0 ? 0 : (100 * checked) / file.size} aria-label="Checking the file" />
      )}
      {summary && (
        <Table.ScrollContainer minWidth={0} type="native" tabIndex={0} role="region" aria-label="Preview" className="import-preview">
          <Table horizontalSpacing="xs" verticalSpacing={4}>
            <Table.Thead>
              <Table.Tr>
                {columns.map((c, i) => (
                  <Table.Th key={i}>
                    {c.name}
                    {existing ? (
                      <Text size="xs" c="dimmed">
                        {targets[i] ? targets[i].type.toLowerCase() || 'any type' : 'missing'}
                      </Text>
                    ) : (
                      <Select
                        variant="unstyled"
                        aria-label={`Type of ${c.name}`}
                        w={96}
                        value={typeOf(c)}
                        data={types}
                        onChange={type => setChosenTypes(all => new Map(all).set(c.name, type!))}
                      />
                    )}
                  </Table.Th>
                ))}
              </Table.Tr>
            </Table.Thead>
            <Table.Tbody>
              {summary.preview.map((fields, row) => (
                <Table.Tr key={row}>
                  {fields.map((field, i) => (
                    <Table.Td key={i} className="mono">
                      {field ?? <span className="cell-mark">NULL</span>}
                    </Table.Td>
                  ))}
                </Table.Tr>
              ))}
            </Table.Tbody>
          </Table>
        </Table.ScrollContainer>
      )}
    </ImportFrame>
  )
}

/** The table with the name of the file if it has the columns, or else a new one. */
function suggestedTable(name: string, tables: readonly TableAnswer[], columns: readonly CsvColumn[]): string {
  const find = (wanted: string) => tables.find(t => t.name.toLowerCase() === wanted)
  const isSuitable = columns.every(c => find(name)?.columns.some(e => e.name.toLowerCase() === c.name.toLowerCase()))
  let free = name
  for (let n = 2; find(free) && !isSuitable; n++) {
    free = `${name}_${n}`
  }

  return free
}

/** The columns of a new table, as in CREATE TABLE. Tables without a primary key cannot be edited in the console. */
function definitionOf(columns: readonly Pick<Column, 'name' | 'type'>[], key: string): string {
  const own = columns.map(({ name, type }) => `${quoteName(name)} ${type}${name === key ? ' PRIMARY KEY' : ''}`)
  const isTaken = columns.some(c => c.name.toLowerCase() === 'id')
  return (key === newKey ? [`${isTaken ? 'row_id' : 'id'} INTEGER PRIMARY KEY`, ...own] : own).join(', ')
}

function missingIn(table: string, columns: readonly CsvColumn[], targets: readonly unknown[]): string | null {
  const missing = columns.filter((_, i) => targets[i] === undefined).map(c => c.name)
  return missing.length === 0 ? null : `${table} has no column ${missing.join(', ')}. Enter the name of another table.`
}

function duplicateIn(columns: readonly CsvColumn[]): string | null {
  const names = columns.map(c => c.name.toLowerCase())
  const duplicate = names.find((name, i) => names.indexOf(name) !== i)
  return duplicate === undefined ? null : `The file has two columns named ${duplicate}. Rename one of them in the file.`
}
