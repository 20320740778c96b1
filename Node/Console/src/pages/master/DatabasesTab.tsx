import { Button, Group, Table, Text, TextInput } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { notifications } from '@mantine/notifications'
import { useState, type FormEvent } from 'react'
import { longTimeoutMs } from '../../api/connection'
import { writesAtOnce } from '../../api/target'
import type { Database, DatabasesAnswer } from '../../api/types'
import { ConfirmDialog } from '../../components/ConfirmDialog'
import { ErrorAlert } from '../../components/ErrorAlert'
import { ImportButton } from '../../components/ImportButton'
import { Panel } from '../../components/Panel'
import { right, ScrollTable } from '../../components/ScrollTable'
import { formatBytes, formatInteger } from '../../format'
import { DownloadIcon, SearchIcon } from '../../icons'
import { useAction } from '../../state/action'
import { useBackups } from '../../state/backup'
import { useConnection, useConnectionState, useMasterOrigin } from '../../state/cluster'
import { hrefOf } from '../../state/route'
import { databasesPath, useGet } from '../../state/request'
import { reloadSchema, useSchemaRound } from '../../state/schema'
import { useSession } from '../../state/session'
import { CopyDialog } from './CopyDialog'

const shownTablesMax = 8
const pageSize = 50

/** Databases that always exist and cannot be dropped. */
const builtIn = ['main', 'history_query']

/** Lists, creates, copies and drops databases, and downloads backups from the connected node. */
export function DatabasesTab() {
  const connection = useConnection()
  const session = useSession()
  const backups = useBackups()
  const node = useConnectionState('node')
  const master = useMasterOrigin()
  const isDownloading = backups.status?.phase === 'running'
  const [search, setSearch] = useState('')
  const [searched] = useDebouncedValue(search.trim(), 150)
  /** The last name of each earlier page. */
  const [earlier, setEarlier] = useState<readonly string[]>([])
  const path = databasesPath(`*${searched}*`, { after: earlier.at(-1) ?? '', limit: String(pageSize) })
  const { data, error, isLoading } = useGet<DatabasesAnswer>(path, useSchemaRound())
  const [template, setTemplate] = useState<string | null>(null)
  const [name, setName] = useState('')
  const { isBusy, error: failure, run } = useAction()
  const [doomed, setDoomed] = useState<string | null>(null)
  const send = async (command: 'create_db' | 'drop_db', database: string, fields = {}) => {
    await connection.write({ command, database, ...fields }, { ...(master !== null && { base: master }), isLong: 'timeout_ms' in fields })
    reloadSchema()
    notifications.show({ message: `Database "${database}" ${command === 'create_db' ? 'created' : 'dropped'}` })
  }
  const create = async (event: FormEvent) => {
    event.preventDefault()
    await run(async () => {
      await send('create_db', name.trim())
      setName('')
    })
  }
  return (
    <>
      <ErrorAlert error={error ?? failure} />
      <Panel
        title="Databases"
        flush
        actions={
          session.can('admin') && (
            <>
              <Button
                variant="default"
                leftSection={<DownloadIcon size={14} />}
                disabled={isDownloading}
                onClick={() => void backups.start(null)}
              >
                Download all
              </Button>
              <ImportButton label="Create from file" />
              <form onSubmit={event => void create(event)}>
                <Group gap="xs" wrap="nowrap">
                  <TextInput
                    aria-label="New database name"
                    placeholder="Name"
                    value={name}
                    onChange={event => setName(event.currentTarget.value)}
                    autoComplete="off"
                    spellCheck={false}
                    w={140}
                  />
                  <Button type="submit" disabled={name.trim() === ''} loading={isBusy}>
                    Create database
                  </Button>
                </Group>
              </form>
            </>
          )
        }
      >
        {data && (search !== '' || earlier.length > 0 || data.total > 10) && (
          <Group gap="xs" p="sm">
            <TextInput
              aria-label="Search databases"
              placeholder="Search databases"
              leftSection={<SearchIcon size={14} />}
              value={search}
              onChange={event => {
                setSearch(event.currentTarget.value)
                setEarlier([])
              }}
            />
            <Text size="sm" c="dimmed" flex={1}>
              {formatInteger(data.total)} {data.total === 1 ? 'database' : 'databases'}
            </Text>
            <Button variant="default" disabled={earlier.length === 0 || isLoading} onClick={() => setEarlier(earlier.slice(0, -1))}>
              Previous
            </Button>
            <Button variant="default" disabled={data.next === null || isLoading} onClick={() => setEarlier([...earlier, data.next!])}>
              Next
            </Button>
          </Group>
        )}
        <ScrollTable label="All databases" columns={['Name', right('Size'), 'Tables', '']}>
          {(data?.databases ?? []).map(database => (
            <Table.Tr key={database.name} data-database={database.name}>
              <Table.Td data-label="Name" fw={600}>
                <a href={hrefOf('data', database.name)}>{database.name}</a>
              </Table.Td>
              <Table.Td data-label="Size" ta="right" className="tabular nowrap">
                {formatBytes(database.bytes)}
              </Table.Td>
              <Table.Td data-label="Tables">
                {tablesText(database)}
              </Table.Td>
              <Table.Td>
                {session.can('admin') && (
                  <Group gap={4} justify="flex-end" wrap="nowrap">
                    <Button
                      variant="default"
                      size="compact-xs"
                      aria-label={`Download ${database.name}`}
                      disabled={isDownloading}
                      onClick={() => void backups.start(database.name)}
                    >
                      Download
                    </Button>
                    {database.name !== 'history_query' && (
                      <Button
                        variant="default"
                        size="compact-xs"
                        aria-label={`Copy ${database.name}`}
                        onClick={() => setTemplate(database.name)}
                      >
                        Copy
                      </Button>
                    )}
                    {!builtIn.includes(database.name) && (
                      <Button
                        variant="default"
                        size="compact-xs"
                        aria-label={`Drop ${database.name}`}
                        onClick={() => setDoomed(database.name)}
                      >
                        Drop
                      </Button>
                    )}
                  </Group>
                )}
              </Table.Td>
            </Table.Tr>
          ))}
        </ScrollTable>
        {session.can('admin') && (
          <Text size="sm" c="dimmed" p="sm">
            Downloads are backups from node {node}: a SQLite file, or an archive of all databases except the query history. To restore a
            SQLite file, click Create from file.
            {!writesAtOnce && ' This browser keeps a download in memory until it is complete. For large databases, use distdb backup.'}
          </Text>
        )}
      </Panel>
      {template && (
        <CopyDialog
          template={template}
          onConfirm={copy => send('create_db', copy, { template, timeout_ms: longTimeoutMs })}
          onClose={() => setTemplate(null)}
        />
      )}
      {doomed && (
        <ConfirmDialog
          title={`Drop ${doomed}`}
          action="Drop"
          isDangerous
          phrase={doomed}
          onConfirm={() => send('drop_db', doomed)}
          onClose={() => setDoomed(null)}
        >
          <Text size="sm">
            Database {doomed} and its data will be deleted on all nodes, along with its saved queries. Tokens lose their access to it,
            and those for only this database are revoked. This cannot be undone.
          </Text>
        </ConfirmDialog>
      )}
    </>
  )
}

/** The names of the first tables, and the number of others. */
function tablesText({ tables }: Database): string {
  const shown = tables.slice(0, shownTablesMax)
  const more = tables.length - shown.length
  return tables.length === 0 ? 'none' : `${shown.map(t => t.name).join(', ')}${more > 0 ? ` and ${more} more` : ''}`
}
