import { Button, Group, Modal, Stack } from '@mantine/core'
import { CodeBlock } from '../../components/CodeBlock'
import { CopyButton } from '../../components/CopyButton'
import { sqlHrefOf } from '../../components/sqlLink'
import { formatInteger, formatTime } from '../../format'
import { useClusterValue } from '../../state/cluster'
import { useSession } from '../../state/session'
import { isoOf } from './LogList'
import type { LogEntry } from './useLog'

/** A read has changed nothing, and before its creation there is no database to restore. */
const notUndoable = ['SELECT', 'CREATE DATABASE']

interface Props {
  entry: LogEntry
  /** Opens the restore of its database. */
  onUndo: () => void
  onClose: () => void
}

/** Shows all details of a log entry. */
export function EntryDialog({ entry, onUndo, onClose }: Props) {
  // The master restores from its own backups and archive.
  const hasArchive = useClusterValue(c => c?.nodes.some(m => m.role === 'master' && m.status?.backups && m.status.archive) ?? false)
  const canUndo = useSession().can('admin') && hasArchive && !notUndoable.includes(entry.operation)
  const facts: [name: string, value: string][] = [
    ['Time', formatTime(isoOf(entry))],
    ['Database', entry.database],
    ['Table', entry.table ?? '–'],
    ['Rows affected', formatInteger(entry.rows_affected)],
    ['Sent to', `node ${entry.node}${entry.node_address === null ? '' : ` at ${entry.node_address}`}`],
    ['Client', `${entry.client ?? 'unknown'}${entry.token === null ? '' : `, token ${entry.token}`}`],
    ['Log index', formatInteger(entry.entry)],
  ]
  return (
    <Modal opened onClose={onClose} size="lg" title={entry.operation} closeButtonProps={{ 'aria-label': 'Close' }}>
      <Stack gap="sm">
        <dl className="log-facts">
          {facts.map(([name, value]) => (
            <div key={name}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ))}
        </dl>
        <div className="log-query">
          <CodeBlock text={entry.query} label="Query" maxHeight={320} />
        </div>
        <Group justify="flex-end" gap="xs">
          {canUndo && (
            <Button variant="default" size="compact-xs" mr="auto" onClick={onUndo}>
              Restore to just before this
            </Button>
          )}
          <CopyButton text={entry.query} />
          <Button component="a" variant="default" size="compact-xs" href={sqlHrefOf({ text: entry.query, database: entry.database })}>
            Open in SQL
          </Button>
        </Group>
      </Stack>
    </Modal>
  )
}
