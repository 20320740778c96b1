import { Button, Table, Text } from '@mantine/core'
import type { ClusterStatus } from '../../api/types'
import { NodeDot } from '../../components/NodeDot'
import { Panel } from '../../components/Panel'
import { ProblemAlert } from '../../components/ProblemAlert'
import { ScrollTable } from '../../components/ScrollTable'
import { problemsOf } from '../../state/health'
import { hrefOf } from '../../state/route'
import { useSession } from '../../state/session'

/** The pages with the details of a check. */
const links: Record<string, { label: string; href: string }> = {
  writes: { label: 'Open Activity', href: hrefOf('activity') },
  outbox: { label: 'Open Outbox', href: hrefOf('outbox') },
  backups: { label: 'Open Backups', href: hrefOf('backups') },
  archive: { label: 'Open Backups', href: hrefOf('backups') },
  data: { label: 'Open Verification', href: hrefOf('master', 'verification') },
}

/** The problems of the cluster, each with a link to its details. */
export function Problems({ cluster }: { cluster: ClusterStatus }) {
  const { mayOpen } = useSession()
  return problemsOf(cluster).map((problem, position) => {
    const link = links[problem.name]
    return (
      <ProblemAlert key={`${position} ${problem.name}`} problem={problem}>
        {link && mayOpen(link.href.split('/')[1]!) && (
          <Button component="a" href={link.href} variant="default" size="xs" mt="xs">
            {link.label}
          </Button>
        )}
      </ProblemAlert>
    )
  })
}

/** The results of all checks. */
export function Checks({ cluster }: { cluster: ClusterStatus }) {
  return (
    <Panel
      title="Checks"
      flush
      actions={
        <Text size="xs" c="dimmed">
          For slow queries, see{' '}
          <a href={hrefOf('statements')} className="quiet-link">
            statement statistics
          </a>
        </Text>
      }
    >
      <ScrollTable label="All checks" columns={['Check', 'State', 'Result']}>
        {cluster.checks.map(({ name, ok, is_warning, detail, advice }, position) => (
          <Table.Tr key={`${position} ${name}`}>
            <Table.Td data-label="Check" fw={600}>
              {name}
            </Table.Td>
            <Table.Td data-label="State">
              <span className="with-dot">
                <NodeDot health={ok ? 'good' : is_warning ? 'warn' : 'bad'} />{' '}
                {ok ? (advice ? 'hint' : 'ok') : is_warning ? 'warning' : 'problem'}
              </span>
            </Table.Td>
            <Table.Td data-label="Result" className="prose">
              {advice && (ok || is_warning) ? `${detail} ${advice}` : detail}
            </Table.Td>
          </Table.Tr>
        ))}
      </ScrollTable>
    </Panel>
  )
}
