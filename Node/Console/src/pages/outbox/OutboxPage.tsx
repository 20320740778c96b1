import { Alert, Badge, Button, Group, Select, Stack, Table, Text } from '@mantine/core'
import { useState } from 'react'
import type { OutboxAnswer, OutboxWrite } from '../../api/types'
import { EmptyState } from '../../components/EmptyState'
import { ErrorAlert } from '../../components/ErrorAlert'
import { Page } from '../../components/Page'
import { Panel } from '../../components/Panel'
import { ScrollTable } from '../../components/ScrollTable'
import { formatInteger, formatTime } from '../../format'
import { useClusterValue, useConnectionState, useNodes, type NodeChoice } from '../../state/cluster'
import { usePoll } from '../../state/request'
import { hrefOf, navigate, useRoute } from '../../state/route'
import { sqlOf, WriteDialog, type Action } from './WriteDialog'
import '../activity/activity.css'

const colors = { waiting: 'blue', blocked: 'yellow', conflict: 'red' } as const
const actions: Record<OutboxWrite['state'], Action[]> = {
  waiting: ['Details'],
  blocked: ['Discard', 'Details'],
  conflict: ['Retry', 'Discard', 'Details'],
}

/** Lists the offline writes of one node, and resolves their conflicts. */
export default function OutboxPage() {
  const nodes = useNodes()
  const connected = useConnectionState('node')
  const [, chosen] = useRoute()
  const node = nodes.find(n => String(n.id) === chosen) ?? nodes.find(n => n.id === connected)
  const filled = useClusterValue(cluster => cluster?.nodes.filter(n => n.reachable && n.status?.outbox).map(n => n.id) ?? [])
  const others = filled.filter(id => id !== node?.id)
  return (
    <Page title="Outbox" description="Writes that a node has accepted without a majority. It submits them in order when it reaches one.">
      <Group gap="sm">
        <Select
          aria-label="Node"
          w={150}
          value={node ? String(node.id) : null}
          data={nodes.map(n => ({ value: String(n.id), label: `Node ${n.id}` }))}
          onChange={id => id !== null && navigate('outbox', id)}
        />
        {others.map(id => (
          <Text key={id} size="sm">
            <a href={hrefOf('outbox', String(id))}>Node {id} has offline writes</a>
          </Text>
        ))}
      </Group>
      {node && <Writes key={node.id} node={node} />}
    </Page>
  )
}

function Writes({ node }: { node: NodeChoice }) {
  const { data, error, reload } = usePoll<OutboxAnswer>('/outbox', 1000, node.origin)
  const [opened, setOpened] = useState<{ write: OutboxWrite; action: Action } | null>(null)
  const writes = data?.writes ?? []
  const obstacle = writes.find(write => write.obstacle !== null)?.obstacle
  return (
    <>
      <ErrorAlert error={error} />
      {obstacle && (
        <Alert color="yellow" role="group" title="The last attempt to submit has failed">
          {obstacle}
        </Alert>
      )}
      {data && writes.length === 0 && (
        <Panel>
          <EmptyState title={`The outbox of node ${node.id} is empty`}>
            Writes come here if they have <code>"offline": true</code>, or in the offline mode of the <a href={hrefOf('sql')}>SQL</a> page.
          </EmptyState>
        </Panel>
      )}
      {data && writes.length > 0 && (
        <>
          <Text size="sm" role="status">
            {formatInteger(data.waiting)} waiting, {formatInteger(data.conflicts)} in conflict.
            {data.waiting + data.conflicts > writes.length && ` The first ${formatInteger(writes.length)} are shown.`}
          </Text>
          <Panel flush>
            <ScrollTable label="Offline writes" columns={['State', 'Write', 'Database', 'Accepted', '']}>
              {writes.map(write => (
                <Row key={`${write.database}/${write.id}`} write={write} onAction={action => setOpened({ write, action })} />
              ))}
            </ScrollTable>
          </Panel>
        </>
      )}
      {opened && <WriteDialog {...opened} base={node.origin} onDone={reload} onClose={() => setOpened(null)} />}
    </>
  )
}

function Row({ write, onAction }: { write: OutboxWrite; onAction: (action: Action) => void }) {
  return (
    <Table.Tr>
      <Table.Td data-label="State" className="nowrap">
        <Badge color={colors[write.state]} variant="light" size="sm" miw="max-content">
          {write.state}
        </Badge>
      </Table.Td>
      <Table.Td data-label="Write">
        <Stack gap={4}>
          <span className="activity-sql">{sqlOf(write)}</span>
          {write.conflict && <Text size="sm">{write.conflict.detail}</Text>}
        </Stack>
      </Table.Td>
      <Table.Td data-label="Database">{write.database}</Table.Td>
      <Table.Td data-label="Accepted" className="nowrap">
        {formatTime(write.time)}
      </Table.Td>
      <Table.Td>
        <Group gap={6} justify="flex-end" wrap="nowrap">
          {actions[write.state].map(action => (
            <Button key={action} variant="default" size="compact-xs" onClick={() => onAction(action)} aria-label={`${action} ${write.id}`}>
              {action}
            </Button>
          ))}
        </Group>
      </Table.Td>
    </Table.Tr>
  )
}
