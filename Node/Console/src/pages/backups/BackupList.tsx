import { Badge, Button, Skeleton, Table } from '@mantine/core'
import { useState } from 'react'
import type { Backup, BackupsAnswer, Member } from '../../api/types'
import { EmptyState } from '../../components/EmptyState'
import { ErrorAlert } from '../../components/ErrorAlert'
import { Panel } from '../../components/Panel'
import { right, ScrollTable } from '../../components/ScrollTable'
import { formatInteger, formatTime } from '../../format'
import { useClusterValue, useOriginOf } from '../../state/cluster'
import { useGet } from '../../state/request'
import { RestoreDialog } from './RestoreDialog'

/** The backups in the target of a node, with buttons to restore them. */
export function BackupList({ node }: { node: Member }) {
  const { archive } = node.status!
  // Nodes learn late of the backups of others.
  const newest = useClusterValue(c => Math.max(0, ...(c?.nodes ?? []).map(m => Date.parse(m.status?.newest_backup_at ?? '') || 0)))
  const origin = useOriginOf(node.id)!
  const { data, error, isLoading, reload } = useGet<BackupsAnswer>('/backups', newest, origin)
  const [restored, setRestored] = useState<Backup | 'point' | null>(null)
  return (
    <>
      <ErrorAlert error={error} />
      <Panel
        title="Stored backups"
        flush
        actions={
          <>
            <Button variant="default" loading={isLoading && data === null} onClick={reload}>
              Refresh
            </Button>
            {archive && (
              <Button disabled={!data?.backups.length} onClick={() => setRestored('point')}>
                Restore a point in time
              </Button>
            )}
          </>
        }
      >
        {data === null ? (
          error === null && <Skeleton height={80} role="progressbar" aria-label="Loading" />
        ) : data.backups.length === 0 ? (
          <EmptyState title="No backups found" />
        ) : (
          <ScrollTable label="All backups" columns={['Time', right('Log index'), 'File', '']}>
            {data.backups.map(backup => (
              <Table.Tr key={backup.name}>
                <Table.Td data-label="Time">
                  <span className="badges">
                    {formatTime(backup.made_at)}
                    {backup.is_of_other_cluster && (
                      <Badge variant="light" color="gray" size="sm">
                        {backup.is_of_own_history ? 'earlier timeline' : 'other branch'}
                      </Badge>
                    )}
                  </span>
                </Table.Td>
                <Table.Td data-label="Log index" ta="right" className="tabular">
                  {formatInteger(backup.index)}
                </Table.Td>
                <Table.Td data-label="File" className="mono prose">
                  {backup.name}
                </Table.Td>
                <Table.Td ta="right">
                  <Button variant="default" size="compact-xs" aria-label={`Restore ${backup.name}`} onClick={() => setRestored(backup)}>
                    Restore
                  </Button>
                </Table.Td>
              </Table.Tr>
            ))}
          </ScrollTable>
        )}
      </Panel>
      {restored && <RestoreDialog backup={restored === 'point' ? null : restored} onClose={() => setRestored(null)} />}
    </>
  )
}
