import { Badge, Button, Group, Progress, Stack, Table, Text } from '@mantine/core'
import { useState } from 'react'
import type { Verification } from '../../api/types'
import { ConfirmDialog } from '../../components/ConfirmDialog'
import { EmptyState } from '../../components/EmptyState'
import { ErrorAlert } from '../../components/ErrorAlert'
import { NodeDot } from '../../components/NodeDot'
import { Panel } from '../../components/Panel'
import { ScrollTable } from '../../components/ScrollTable'
import { formatInteger, formatMs, formatTime } from '../../format'
import { useAction } from '../../state/action'
import { useClusterValue, useConnection } from '../../state/cluster'
import { useSession } from '../../state/session'

const outcomes: Record<Verification['outcome'], { color: string; text: string }> = {
  equal: { color: 'green', text: 'all nodes have the same data' },
  incomplete: { color: 'yellow', text: 'no differences were found, but not all nodes could be compared' },
  differs: { color: 'red', text: 'some nodes have different data' },
  no_majority: { color: 'red', text: 'some nodes have different data, and no majority agrees' },
}

/** Compares the data of all nodes and shows the result. */
export function VerificationTab() {
  const connection = useConnection()
  const session = useSession()
  const last = useClusterValue(cluster => cluster?.nodes.find(m => m.id === cluster.node)?.status?.verification ?? null)
  const [own, setOwn] = useState<Verification | null>(null)
  const { isBusy, error, run } = useAction()
  const [isAsking, setAsking] = useState(false)
  const shown = own && (last === null || own.index >= last.index) ? own : last
  const verify = async (repair: boolean) => {
    await run(async () => setOwn(await connection.request<Verification>('/cluster/verify', { method: 'POST', body: { repair } })))
  }
  const isBad = shown !== null && shown.outcome !== 'equal' && shown.outcome !== 'incomplete'
  return (
    <Stack gap="md">
      <ErrorAlert error={error} />
      <Running />
      <Panel
        title="Last verification"
        actions={
          session.can('admin') && (
            <>
              {isBad && (
                <Button variant="default" onClick={() => setAsking(true)}>
                  Verify and repair
                </Button>
              )}
              <Button onClick={() => void verify(false)} loading={isBusy}>
                Verify now
              </Button>
            </>
          )
        }
      >
        {shown ? (
          <Result result={shown} />
        ) : (
          <EmptyState title="Not verified yet">Nodes compare their data after each start, and changes every hour.</EmptyState>
        )}
      </Panel>
      {isAsking && (
        <ConfirmDialog title="Verify and repair" action="Repair" onConfirm={() => verify(true)} onClose={() => setAsking(false)}>
          <Text size="sm">
            Nodes that differ from the majority will replace those databases with copies from another node, and reject requests until then.
            The old files are kept in the quarantine directory.
          </Text>
        </ConfirmDialog>
      )}
    </Stack>
  )
}

/** The progress of the verifications that the nodes coordinate, including those in the background. */
function Running() {
  const nodes = useClusterValue(cluster => cluster?.nodes)
  return nodes?.map(({ id, status }) => {
    const progress = status?.verifying
    return (
      progress && (
        <Panel key={id} title={`Verification in progress on node ${id}`}>
          <Stack gap="xs">
            <Progress aria-label="Compared databases" value={(100 * progress.databases_done) / Math.max(1, progress.databases_total)} />
            <Text size="sm">
              Compared {formatInteger(progress.databases_done)} of {formatInteger(progress.databases_total)} databases; read{' '}
              {formatInteger(progress.rows_read)} rows.
            </Text>
          </Stack>
        </Panel>
      )
    )
  })
}

function Result({ result }: { result: Verification }) {
  const { color, text } = outcomes[result.outcome]
  return (
    <Stack gap="sm">
      <Group gap="sm">
        <Badge color={color} variant="light">
          {result.outcome.replace('_', ' ')}
        </Badge>
        <Text size="sm">
          At log index {result.index}, {text}. Verified {formatTime(result.at)} in {formatMs(result.duration_ms)}.
        </Text>
      </Group>
      <Group gap="md">
        {result.nodes.map(n => (
          <span key={n.id} className="with-dot">
            <NodeDot health={n.health === 'healthy' ? 'good' : n.health === 'silent' ? 'warn' : 'bad'} />
            <Text size="sm" component="span">
              Node {n.id}: {n.health}
              {(n.damage ?? n.problem) !== null && ` (${n.damage ?? n.problem})`}
            </Text>
          </span>
        ))}
      </Group>
      {result.databases.length > 0 && (
        <ScrollTable label="Differences" columns={['Table', 'Nodes', 'Difference']}>
          {result.databases.flatMap(d =>
            d.tables.map(t => (
              <Table.Tr key={`${d.name}.${t.table}`}>
                <Table.Td data-label="Table" className="mono">
                  {d.name}.{t.table}
                </Table.Td>
                <Table.Td data-label="Nodes">{t.nodes.join(', ')}</Table.Td>
                <Table.Td data-label="Difference">{t.detail}</Table.Td>
              </Table.Tr>
            )),
          )}
        </ScrollTable>
      )}
    </Stack>
  )
}
