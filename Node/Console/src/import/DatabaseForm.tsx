import { Alert, Autocomplete, Checkbox, Code, Text, TextInput } from '@mantine/core'
import { notifications } from '@mantine/notifications'
import { useEffect, useState } from 'react'
import { FileError, UnreachableError } from '../api/errors'
import { formatBytes } from '../format'
import { AlertIcon } from '../icons'
import { useConnection } from '../state/cluster'
import { hrefOf } from '../state/route'
import { ImportFrame, type ImportFormProps } from './ImportForm'
import { addSql, importSql } from './importSql'
import { isInWalMode, nameFrom } from './kind'

const validName = /^[A-Za-z0-9_-]{1,64}$/

/**
 * Creates a database from a SQLite file or an SQL script. A file can also replace an existing database, and a script can run in it.
 * If the file is a backup of all databases, `source` is the one to restore.
 */
export function DatabaseForm({ kind, source, ...props }: ImportFormProps & { kind: 'sqlite' | 'sql'; source?: string }) {
  const { file, master, databases, onDone } = props
  const connection = useConnection()
  const [typedName, setName] = useState(() => source ?? nameFrom(file).replace(/[^a-z0-9_]/g, '_'))
  // Nodes store the names of databases in lower case.
  const name = typedName.toLowerCase()
  const [confirmed, setConfirmed] = useState('')
  const [isWal, setWal] = useState(false)
  const [isComplete, setComplete] = useState(false)
  useEffect(() => {
    void isInWalMode(file).then(setWal)
  }, [file])
  const existing = databases.find(d => d.name === name)
  const isReplacing = existing !== undefined && kind === 'sqlite'
  const query = new URLSearchParams({
    replace: String(isReplacing),
    complete: String(isComplete),
    forward: 'true',
    ...(source !== undefined && { source }),
  })
  const mayLackRows = kind === 'sqlite' && isWal
  const isAdding = existing !== undefined && kind === 'sql'
  const problem = validName.test(name) ? null : 'Use 1 to 64 letters, digits, _ and -.'
  const run = async (onProgress: (bytes: number) => void, signal: AbortSignal) => {
    await (isAdding
      ? addSql(connection, master, file, existing.name, signal)
      : kind === 'sql'
        ? importSql(connection, master, file, name, onProgress, signal)
        : restore(`/restore/${encodeURIComponent(name)}?${query}`, onProgress, signal))
    const message = isAdding ? `File imported into ${existing.name}` : `Database "${name}" imported`
    onDone(message, hrefOf('data', name))
  }
  const restore = async (path: string, onProgress: (bytes: number) => void, signal: AbortSignal) => {
    try {
      const options = { method: 'POST', base: master, file, onProgress, signal, isLong: true } as const
      const { warnings } = await connection.request<{ warnings?: string[] }>(path, options)
      warnings?.forEach(message => notifications.show({ color: 'yellow', message, autoClose: false }))
    } catch (error) {
      throw error instanceof UnreachableError
        ? new FileError(
            'Upload interrupted',
            `The master does not respond. "${name}" has either the complete file or its earlier content. Check it, and try again.`,
          )
        : error
    }
  }
  return (
    <ImportFrame
      {...props}
      action={isReplacing ? 'Replace database' : isAdding ? `Import into ${existing.name}` : 'Create database'}
      isDangerous={isReplacing}
      isReady={problem === null && (!mayLackRows || isComplete) && (!isReplacing || confirmed === existing.name)}
      progressTitle={kind === 'sql' ? 'Importing' : 'Uploading'}
      run={run}
    >
      {mayLackRows && (
        <Alert color="yellow" role="alert" icon={<AlertIcon />} title="The newest rows may be missing">
          This file is in WAL mode. If <Code>{file.name}-wal</Code> is next to it, use <Code>distdb import</Code>, which reads both files.
          <Checkbox mt="xs" label="There is no such file" checked={isComplete} onChange={e => setComplete(e.currentTarget.checked)} />
        </Alert>
      )}
      <Autocomplete
        label="Database"
        description={
          isAdding
            ? 'The statements run in this database in one transaction. If one fails, nothing changes.'
            : kind === 'sql'
              ? 'The statements run in a new database.'
              : 'The file becomes this database on all nodes.'
        }
        data={databases.map(d => d.name).filter(n => n !== 'history_query')}
        value={typedName}
        error={problem}
        onChange={setName}
        autoFocus
        openOnFocus={false}
        autoComplete="off"
        spellCheck={false}
      />
      {isReplacing && (
        <TextInput
          label={
            <>
              Type <b>{existing.name}</b> to replace it
            </>
          }
          description={
            <Text span inherit c="red">
              This deletes all its tables ({formatBytes(existing.bytes)}) on all nodes, and cannot be undone.
            </Text>
          }
          value={confirmed}
          onChange={event => setConfirmed(event.currentTarget.value)}
          autoComplete="off"
          spellCheck={false}
        />
      )}
    </ImportFrame>
  )
}
