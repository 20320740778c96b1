import { Autocomplete, Button, Checkbox, Group, Modal, SegmentedControl, Stack, Text, TextInput } from '@mantine/core'
import { notifications } from '@mantine/notifications'
import { useState, type FormEvent } from 'react'
import { ApiError, FileError, UnreachableError } from '../../api/errors'
import type { Backup, RestoreAnswer } from '../../api/types'
import { ErrorAlert } from '../../components/ErrorAlert'
import { formatTime, withLocalTimes } from '../../format'
import { useAction } from '../../state/action'
import { useConnection, useMasterOrigin } from '../../state/cluster'
import { useDatabases } from '../../state/request'
import { navigateAfter } from '../../state/route'
import { reloadSchema } from '../../state/schema'

const points = [
  { value: 'time', label: 'Time' },
  { value: 'entry', label: 'Log entry' },
  { value: 'last', label: 'End of archive' },
]

interface Props {
  /** The stored backup to restore; null for a point in time. */
  backup: Backup | null
  /** A write to undo. The dialog then offers to restore its database to the entry before it. */
  undone?: { database: string; entry: number }
  onClose: () => void
}

/** Creates or replaces a database from a stored backup, or as of a point in time. */
export function RestoreDialog({ backup, undone, onClose }: Props) {
  const connection = useConnection()
  const master = useMasterOrigin()
  const names = (useDatabases().data?.databases ?? []).map(d => d.name)
  const [source, setSource] = useState(undone?.database ?? 'main')
  const [typedName, setName] = useState<string | null>(null)
  const [point, setPoint] = useState(undone ? 'entry' : 'time')
  const [time, setTime] = useState('')
  const [entry, setEntry] = useState(undone ? `${undone.entry - 1}` : '')
  // The confirmation is for one name, so that it does not apply to another one that is typed later.
  const [replaced, setReplaced] = useState<string | null>(null)
  const [withTokens, setWithTokens] = useState(false)
  const { isBusy, error, run } = useAction()
  const name = typedName ?? `${source}_restored`
  const isTaken = names.includes(name.toLowerCase())
  const replaces = isTaken && replaced === name
  const restore = async () => {
    const what = backup
      ? { backup: backup.name }
      : { at: point === 'time' ? new Date(time).toISOString() : point === 'entry' ? entry : 'last' }
    const { database, warnings, tokens } = await connection
      .request<RestoreAnswer>('/backups/restore?forward=true', {
        method: 'POST',
        ...(master !== null && { base: master }),
        body: { database: name, source, ...what, ...(replaces && { replace: true }), ...(withTokens && { tokens: true }) },
        isLong: true,
      })
      .catch((e: unknown) => {
        throw e instanceof UnreachableError
          ? new FileError('Restore interrupted', `The master does not respond. "${name}" is either restored or unchanged. Check it.`)
          : e instanceof ApiError
            ? new ApiError(e.status, { ...e.problem, detail: withLocalTimes(e.problem.detail) })
            : e
      })
    warnings?.forEach(message => notifications.show({ color: 'yellow', message: withLocalTimes(message), autoClose: false }))
    reloadSchema()
    const valid = tokens?.length ? `, with the tokens ${tokens.join(', ')}` : ''
    notifications.show({ color: 'green', message: `Database "${database}" restored${valid}` })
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
      title={
        backup
          ? `Restore the backup of ${formatTime(backup.made_at)}`
          : undone
            ? `Restore to just before log entry ${undone.entry}`
            : 'Restore a point in time'
      }
      closeOnClickOutside={false}
      closeOnEscape={!isBusy}
      withCloseButton={!isBusy}
      closeButtonProps={{ 'aria-label': 'Close' }}
    >
      <form onSubmit={event => void submit(event)}>
        <Stack gap="sm">
          {undone && (
            <Text size="sm">
              The restored database has neither this write nor any later one. Writes that were committed together with it, in the same log
              entry, are left out too.
            </Text>
          )}
          {backup === null && !undone && (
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
            label="Restore as"
            description="A new name, or its own to undo a mistake."
            value={name}
            error={isTaken && !replaces && !isBusy ? 'This database exists. Choose another name, or replace it.' : null}
            onChange={event => setName(event.currentTarget.value)}
            required
            autoComplete="off"
            spellCheck={false}
          />
          {isTaken && (
            <Checkbox
              color="red"
              label={`Replace "${name}", and lose its current data`}
              checked={replaces}
              onChange={event => setReplaced(event.currentTarget.checked ? name : null)}
            />
          )}
          <Checkbox
            label="Bring back its tokens"
            description="Those that were only for this database become valid again, even if they were revoked since."
            checked={withTokens}
            onChange={event => setWithTokens(event.currentTarget.checked)}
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
            <Button type="submit" disabled={isTaken && !replaces} loading={isBusy}>
              Restore
            </Button>
          </Group>
        </Stack>
      </form>
    </Modal>
  )
}
