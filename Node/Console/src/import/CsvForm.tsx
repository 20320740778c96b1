import { Alert, Autocomplete, Group, Loader, Select, Table, Text } from '@mantine/core'
import { notifications } from '@mantine/notifications'
import { useEffect, useState } from 'react'
import { describe } from '../api/errors'
import type { ImportAnswer } from '../api/types'
import { ErrorAlert } from '../components/ErrorAlert'
import { rowsText } from '../format'
import { useConnection, useConnectionState } from '../state/cluster'
import { useDatabases } from '../state/request'
import { hrefOf, useRoute } from '../state/route'
import { CsvOptions, type Options } from './CsvOptions'
import { importCsv, isPreviewedWhole, previewCsv } from './csvRequests'
import { ImportFrame, type ImportFormProps, type OnProgress } from './ImportForm'
import { nameFrom } from './kind'

const types = ['INTEGER', 'REAL', 'NUMERIC', 'TEXT', 'BOOLEAN', 'DATE', 'DATETIME', 'JSON', 'BLOB']

/** Choices for the primary key besides the columns of the file, whose names cannot contain NUL. */
const [newKey, noKey] = ['\0new', '\0none']

/** A preview waits for a pause in the typing, because it uploads the file. */
const typingMs = 250

/** The result of the preview for a path. */
interface Preview {
  readonly path: string
  readonly answer: ImportAnswer | null
  readonly error: unknown
}

/** Adds the rows of a CSV file to a table, which can be new. The node reads the file; this form shows its preview and sets its options. */
export function CsvForm(props: ImportFormProps) {
  const { file, master, databases, onDone } = props
  const connection = useConnection()
  const connected = useConnectionState('base')
  const [page, opened] = useRoute()
  const usable = databases.filter(d => d.name !== 'history_query')
  const [database, setDatabase] = useState(
    (usable.find(d => page === 'data' && d.name === opened) ?? usable.find(d => d.name === 'main') ?? usable[0])?.name ?? 'main',
  )
  const [typedTable, setTable] = useState(() => nameFrom(file))
  const [options, setOptions] = useState<Options>({})
  const [chosenKey, setChosenKey] = useState(newKey)
  const [preview, setPreview] = useState<Preview | null>(null)
  const tables = (useDatabases(database).data?.databases.find(d => d.name === database)?.tables ?? []).filter(t => t.kind === 'table')
  const table = tables.find(t => t.name.toLowerCase() === typedTable.trim().toLowerCase())?.name ?? typedTable.trim()
  const parameters = Object.entries(options).flatMap(([name, values]) => values.map(value => [name, value]))
  const path = `/import/${encodeURIComponent(database)}?${new URLSearchParams([['table', table], ...parameters])}`
  useEffect(() => {
    const abort = new AbortController()
    const load = () =>
      previewCsv(connection, path, file, abort.signal).then(
        answer => setPreview({ path, answer, error: null }),
        (error: unknown) => !abort.signal.aborted && setPreview({ path, answer: null, error }),
      )
    const handle = table === '' ? undefined : setTimeout(() => void load(), typingMs)
    return () => {
      clearTimeout(handle)
      abort.abort()
    }
  }, [connection, file, path, table])

  const { answer = null, error = null } = preview ?? {}
  const isCurrent = preview?.path === path
  const isWhole = isPreviewedWhole(file)
  const isNew = answer?.created ?? !tables.some(t => t.name === table)
  const names = answer?.columns.map(c => c.name) ?? []
  // The console cannot edit rows without a key. A new column needs a name that the file lacks, which only a preview can tell.
  const keys = [...(answer ? [{ value: newKey, label: 'New column' }, ...names] : []), { value: noKey, label: 'None' }]
  const key = answer === null ? noKey : chosenKey === noKey || names.includes(chosenKey) ? chosenKey : newKey
  const setOption = (name: string, values: readonly string[]) => setOptions(before => ({ ...before, [name]: values }))
  const setType = (column: string, type: string) =>
    setOption('type', [...(options.type ?? []).filter(old => old.slice(0, old.lastIndexOf('=')) !== column), `${column}=${type}`])
  const run = async (onProgress: OnProgress, signal: AbortSignal) => {
    const keyPart = isNew && key !== noKey ? `&key=${encodeURIComponent(key === newKey ? freeKeyName(names) : key)}` : ''
    // Only the node that runs an import knows its progress, and that is the master if the table is new.
    const done = await importCsv(connection, isNew ? master : (connected ?? master), path + keyPart, file, onProgress, signal)
    done.warnings.forEach(message => notifications.show({ color: 'yellow', message, autoClose: false }))
    onDone(`${rowsText(done.rows)} imported into ${table}`, hrefOf('data', database, table))
  }
  return (
    <ImportFrame
      {...props}
      action={answer && isCurrent && isWhole ? `Import ${rowsText(answer.rows)}` : 'Import'}
      isReady={isCurrent && (answer !== null || !isWhole)}
      progressTitle="Uploading"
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
          value={typedTable}
          data={tables.map(t => t.name)}
          onChange={setTable}
          className="grow"
          autoFocus
          openOnFocus={false}
          autoComplete="off"
          spellCheck={false}
        />
        {isNew && <Select label="Primary key" value={key} data={keys} onChange={value => setChosenKey(value!)} w={130} />}
      </Group>
      <CsvOptions options={options} onChange={setOption} />
      <Group gap="xs" wrap="nowrap">
        <Text size="sm" role="status">
          {table === '' ? 'Enter the name of a new or existing table.' : `${isNew ? 'Creates' : 'Adds the rows to'} the table ${table}.`}
          {!isWhole && ' The preview covers only the beginning of this large file. Later rows can change the types.'}
        </Text>
        {!isCurrent && table !== '' && <Loader size={14} aria-label="Checking the file" />}
      </Group>
      {isWhole ? (
        <ErrorAlert error={error} />
      ) : (
        error !== null && (
          <Alert color="yellow" role="alert" title="No preview: the whole file may still be valid, and the import checks all of it">
            {describe(error).detail}
          </Alert>
        )
      )}
      {answer?.warnings.map(warning => (
        <Alert key={warning} color="yellow" role="alert" p="xs">
          {warning}
        </Alert>
      ))}
      {answer && <PreviewTable answer={answer} onType={setType} />}
    </ImportFrame>
  )
}

function PreviewTable({ answer, onType }: { answer: ImportAnswer; onType: (column: string, type: string) => void }) {
  return (
    <Table.ScrollContainer minWidth={0} type="native" tabIndex={0} role="region" aria-label="Preview" className="import-preview">
      <Table horizontalSpacing="xs" verticalSpacing={4}>
        <Table.Thead>
          <Table.Tr>
            {answer.columns.map(({ name, type }) => (
              <Table.Th key={name}>
                {name}
                {answer.created ? (
                  <Select
                    variant="unstyled"
                    aria-label={`Type of ${name}`}
                    w={96}
                    value={type}
                    data={[...new Set([...types, type])]}
                    onChange={chosen => onType(name, chosen!)}
                  />
                ) : (
                  <Text size="xs" c="dimmed">
                    {type.toLowerCase() || 'any type'}
                  </Text>
                )}
              </Table.Th>
            ))}
          </Table.Tr>
        </Table.Thead>
        <Table.Tbody>
          {answer.preview?.map((fields, row) => (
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
  )
}

function freeKeyName(columns: readonly string[]): string {
  let name = 'id'
  while (columns.some(column => column.toLowerCase() === name)) {
    name = `row_${name}`
  }

  return name
}
