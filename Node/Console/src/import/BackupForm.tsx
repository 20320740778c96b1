import { Alert, Code, Select, Stack } from '@mantine/core'
import { useEffect, useState } from 'react'
import { FileError } from '../api/errors'
import { ErrorAlert } from '../components/ErrorAlert'
import { AlertIcon } from '../icons'
import { DatabaseForm } from './DatabaseForm'
import type { ImportFormProps } from './ImportForm'

/** Enough for the names of 30,000 databases. */
const listBytesMax = 4 << 20

/** Restores one database from a backup of all. The master unpacks the file and verifies its checksums. */
export function BackupForm(props: ImportFormProps) {
  const [names, setNames] = useState<string[]>([])
  const [source, setSource] = useState('main')
  const [error, setError] = useState<unknown>(null)
  const [isBusy, setBusy] = useState(false)
  useEffect(() => {
    void databasesIn(props.file).then(setNames, setError)
  }, [props.file])
  const onBusy = (busy: boolean) => {
    setBusy(busy)
    props.onBusy(busy)
  }
  return names.length === 0 ? (
    <ErrorAlert error={error} />
  ) : (
    <Stack gap="md">
      <Select
        label="Restore from the backup"
        data={names}
        value={source}
        onChange={value => value !== null && setSource(value)}
        disabled={isBusy}
        allowDeselect={false}
        searchable
      />
      <DatabaseForm key={source} {...props} onBusy={onBusy} kind="sqlite" source={source} />
    </Stack>
  )
}

/** Explains what to do with an encrypted file. */
export function EncryptedNotice() {
  return (
    <Alert color="yellow" role="alert" icon={<AlertIcon />} title="This file is encrypted">
      Use <Code>distdb restore</Code> with <Code>--backup-key-file</Code>. The Backups page can restore scheduled backups.
    </Alert>
  )
}

/** The names in SHA256SUMS, the first file of the archive. */
async function databasesIn(file: File): Promise<string[]> {
  const start = await file.slice(0, listBytesMax).text()
  const list = /\0((?:[0-9a-f]{64} {2}[\w-]+\.db\n)+)/.exec(start)?.[1]
  if (list === undefined) {
    throw new FileError('Not a backup', 'This tar archive is not a backup of DistDb. Unpack it, and import its files.')
  }

  return [...list.matchAll(/([\w-]+)\.db\n/g)].map(match => match[1]!)
}
