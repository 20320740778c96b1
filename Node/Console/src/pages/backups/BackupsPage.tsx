import { Button, Code, Group, Skeleton } from '@mantine/core'
import { EmptyState } from '../../components/EmptyState'
import { Page } from '../../components/Page'
import { Panel } from '../../components/Panel'
import { ProblemAlert } from '../../components/ProblemAlert'
import { DownloadIcon, UploadIcon } from '../../icons'
import { useBackups } from '../../state/backup'
import { useCluster } from '../../state/cluster'
import { problemsOf } from '../../state/health'
import { chooseImportedFile } from '../../state/imports'
import { useSession } from '../../state/session'
import { BackupList } from './BackupList'
import { ArchiveTable, ScheduleTable } from './TargetTables'

/** The state of scheduled backups and of the log archive, and restores from them. */
export default function BackupsPage() {
  const cluster = useCluster()
  const isAdmin = useSession().can('admin')
  const downloads = useBackups()
  const nodes = cluster?.nodes ?? []
  const scheduling = nodes.filter(m => m.status?.backups)
  const archiving = nodes.filter(m => m.status?.archive)
  const reachable = scheduling.filter(m => m.reachable)
  // The master restores, so its list counts.
  const lister = reachable.find(m => m.role === 'master') ?? reachable[0]
  return (
    <Page
      title="Backups"
      description="Scheduled backups, the log archive, and restores. Times are in your time zone."
      actions={
        isAdmin && (
          <Group gap="xs">
            <Button
              variant="default"
              leftSection={<DownloadIcon size={14} />}
              disabled={downloads.status?.phase === 'running'}
              onClick={() => void downloads.start(null)}
            >
              Download all
            </Button>
            <Button variant="default" leftSection={<UploadIcon size={14} />} onClick={chooseImportedFile}>
              Restore a file
            </Button>
          </Group>
        )
      }
    >
      {cluster === null ? (
        <Skeleton height={420} role="progressbar" aria-label="Loading" />
      ) : nodes.every(m => !m.status?.machine) ? (
        <EmptyState title="This token cannot see backups">Sign in with a token for all databases.</EmptyState>
      ) : (
        <>
          {problemsOf(cluster)
            .filter(p => p.name.startsWith('backup') || p.name === 'archive')
            .map(p => (
              <ProblemAlert key={p.code} problem={p} />
            ))}
          <Panel title="Schedule" flush>
            {scheduling.length > 0 ? (
              <ScheduleTable nodes={scheduling} />
            ) : (
              <EmptyState title="No backups are scheduled">
                Start the nodes with <Code>--backup-to</Code> and a directory or <Code>s3://bucket/prefix</Code>.
              </EmptyState>
            )}
          </Panel>
          <Panel title="Log archive" flush>
            {archiving.length > 0 ? (
              <ArchiveTable nodes={archiving} />
            ) : (
              <EmptyState title="The log is not archived">
                Start the nodes with <Code>--archive</Code> to restore any point in time after a backup.
              </EmptyState>
            )}
          </Panel>
          {isAdmin && lister && <BackupList node={lister} />}
        </>
      )}
    </Page>
  )
}
