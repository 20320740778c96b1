import { Table } from '@mantine/core'
import type { Member, TargetFailure } from '../../api/types'
import { NodeDot } from '../../components/NodeDot'
import { right, ScrollTable } from '../../components/ScrollTable'
import { formatDuration, formatInteger, formatTime } from '../../format'

/** The scheduled backups of nodes that make them. */
export function ScheduleTable({ nodes }: { nodes: Member[] }) {
  return (
    <ScrollTable label="Backup schedule" columns={['Node', 'Target', 'Schedule', 'Last success', 'Next attempt', 'Last failure']}>
      {nodes.map(member => {
        const { backups, newest_backup_at: newest, machine } = member.status!
        const { target, interval_s, kept_count, next_at, last_failure } = backups!
        const isDue = next_at === null || Date.parse(next_at) <= Date.parse(machine!.time)
        return (
          <Table.Tr key={member.id}>
            <TargetCells member={member} target={target} failure={last_failure} />
            <Table.Td data-label="Schedule">
              every {formatInterval(interval_s)}, keeps {kept_count}
            </Table.Td>
            <Table.Td data-label="Last success">{newest ? formatTime(newest) : 'none yet'}</Table.Td>
            <Table.Td data-label="Next attempt">{!member.reachable ? '–' : isDue ? 'running' : formatTime(next_at)}</Table.Td>
            <FailureCell failure={last_failure} />
          </Table.Tr>
        )
      })}
    </ScrollTable>
  )
}

/** The log archives of nodes that have one. */
export function ArchiveTable({ nodes }: { nodes: Member[] }) {
  return (
    <ScrollTable label="Log archives" columns={['Node', 'Target', 'Schedule', right('Archived entry'), 'Lag', 'Last failure']}>
      {nodes.map(member => {
        const { archive, archived_index, commit_index } = member.status!
        const { target, interval_s, lag_s, last_failure } = archive!
        const entries = commit_index - (archived_index ?? 0)
        return (
          <Table.Tr key={member.id}>
            <TargetCells member={member} target={target} failure={last_failure} />
            <Table.Td data-label="Schedule">every {formatInterval(interval_s)}</Table.Td>
            <Table.Td data-label="Archived entry" ta="right" className="tabular">
              {archived_index ? formatInteger(archived_index) : 'none yet'}
            </Table.Td>
            <Table.Td data-label="Lag" className="tabular">
              {entries <= 0 ? 'none' : `${formatDuration(lag_s)}, ${formatInteger(entries)} ${entries === 1 ? 'entry' : 'entries'}`}
            </Table.Td>
            <FailureCell failure={last_failure} />
          </Table.Tr>
        )
      })}
    </ScrollTable>
  )
}

function TargetCells({ member, target, failure }: { member: Member; target: string; failure: TargetFailure | null }) {
  const problem = !member.reachable ? 'down' : failure?.is_resolved === false ? 'failing' : null
  return (
    <>
      <Table.Td data-label="Node">
        <span className="with-dot">
          <NodeDot health={problem ? 'bad' : 'good'} /> <b>{member.id}</b> {problem && `(${problem})`}
        </span>
      </Table.Td>
      <Table.Td data-label="Target" className="mono prose">
        {target}
      </Table.Td>
    </>
  )
}

function FailureCell({ failure }: { failure: TargetFailure | null }) {
  return (
    <Table.Td data-label="Last failure" className="prose">
      {failure === null ? (
        'none'
      ) : (
        <span {...(!failure.is_resolved && { className: 'bad-text' })}>
          {formatTime(failure.at)}
          {failure.is_resolved && ' (resolved)'}: {failure.reason}
        </span>
      )}
    </Table.Td>
  )
}

/** In the largest unit that is exact: 90 min is not 1 h. */
function formatInterval(seconds: number): string {
  const units = { d: 86400, h: 3600, min: 60 }
  const [unit, size] = Object.entries(units).find(([, size]) => seconds % size === 0) ?? ['s', 1]
  return `${seconds / size} ${unit}`
}
