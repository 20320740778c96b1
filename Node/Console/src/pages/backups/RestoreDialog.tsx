import { Autocomplete, Button, Group, Modal, SegmentedControl, Stack, Text, TextInput } from '@mantine/core'
import { notifications } from '@mantine/notifications'
import { useState, type FormEvent } from 'react'
import { FileError, UnreachableError } from '../../api/errors'
import type { Backup, RestoreAnswer } from '../../api/types'
import { ErrorAlert } from '../../components/ErrorAlert'
import { formatTime } from '../../format'
import { useAction } from '../../state/action'
import { useConnection, useMasterOrigin } from '../../state/cluster'
import { useDatabases } from '../../state/request'
import { navigateAfter } from '../../state/route'
import { showSchemaChange } from '../../state/schema'

const points = [
  { value: 'time', label: 'Time' },
  { value: 'entry', label: 'Log entry' },
  { value: 'last', label: 'End of archive' },
]

/** Creates a database from a stored backup, or (null) as of a point in time. */
export function RestoreDialog({ backup, onClose }: { backup: Backup | null; onClose: () => void }) {
  const connection = useConnection()
  const master = useMasterOrigin()
  const names = (useDatabases().data?.databases ?? []).map(d => d.name)
  const [source, setSource] = useState('main')
  const [typedName, setName] = useState<string | null>(null)
  const [point, setPoint] = useState('time')
  const [time, setTime] = useState('')
  const [entry, setEntry] = useState('')
  const { isBusy, error, run } = useAction()
  const name = typedName ?? `${source}_restored`
  const isTaken = names.includes(name.toLowerCase())
  const restore = async () => {
    const what = backup
      ? { backup: backup.name }
      : { at: point === 'time' ? new Date(time).toISOString() : point === 'entry' ? entry : 'last' }
    const { database, index, warnings } = await connection
      .request<RestoreAnswer>('/backups/restore?forward=true', {
        method: 'POST',
        ...(master !== null && { base: master }),
        body: { database: name, source, ...what },
        isLong: true,
      })
      .catch((e: unknown) => {
        throw e instanceof UnreachableError
          ? new FileError('Restore interrupted', `The master does not respond. "${name}" is either complete or missing. Check it.`)
          : e
      })
    warnings?.forEach(message => notifications.show({ color: 'yellow', message, autoClose: false }))
    await showSchemaChange(connection, database, index)
    notifications.show({ color: 'green', message: `Database "${database}" restored` })
    return ['data', database]
  }
  const submit = async (event: FormEvent) => {
    event.preventDefault()
    await run(() => navigateAfter(restore))
  }
  return (
    <Modal
      opened
      onClose={onClose}
      title={backup ? `Restore the backup of ${formatTime(backup.made_at)}` : 'Restore a point in time'}
      closeOnClickOutside={false}
      closeOnEscape={!isBusy}
      withCloseButton={!isBusy}
      closeButtonProps={{ 'aria-label': 'Close' }}
    >
      <form onSubmit={event => void submit(event)}>
        <Stack gap="sm">
          {backup === null && (
            <>
              <SegmentedControl aria-label="Kind of point" data={points} value={point} onChange={setPoint} fullWidth />
              {point === 'time' && (
                <TextInput
                  type="datetime-local"
                  step={1}
                  label="As of"
                  description={`In your time zone, ${Intl.DateTimeFormat().resolvedOptions().timeZone}.`}
                  value={time}
                  onChange={event => setTime(event.currentTarget.value)}
                  required
                />
              )}
              {point === 'entry' && (
                <TextInput
                  type="number"
                  min={1}
                  label="Last entry to include"
                  description="The query log shows which entry did what."
                  value={entry}
                  onChange={event => setEntry(event.currentTarget.value)}
                  required
                />
              )}
            </>
          )}
          <Autocomplete
            label="Database to restore"
            description="You can also type the name of a dropped database."
            data={names.filter(n => n !== 'history_query')}
            filter={({ options, limit }) => options.slice(0, limit)}
            value={source}
            onChange={setSource}
            required
            spellCheck={false}
          />
          <TextInput
            label="Name of the new database"
            description="No existing database changes."
            value={name}
            error={isTaken && !isBusy ? 'This database exists. Choose another name.' : null}
            onChange={event => setName(event.currentTarget.value)}
            required
            autoComplete="off"
            spellCheck={false}
          />
          {isBusy && (
            <Text size="sm" role="status">
              Restoring. Keep this tab open; a large backup takes minutes.
            </Text>
          )}
          <ErrorAlert error={error} />
          <Group justify="flex-end" gap="xs">
            <Button variant="default" disabled={isBusy} onClick={onClose}>
              Cancel
            </Button>
            <Button type="submit" disabled={isTaken} loading={isBusy}>
              Restore
            </Button>
          </Group>
        </Stack>
      </form>
    </Modal>
  )
}
