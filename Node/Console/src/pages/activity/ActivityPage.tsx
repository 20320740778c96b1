import { Badge, Button, Stack, Table, Text } from '@mantine/core'
import { useState } from 'react'
import type { ActivityAnswer, ActivityItem } from '../../api/types'
import { CodeBlock } from '../../components/CodeBlock'
import { ConfirmDialog } from '../../components/ConfirmDialog'
import { EmptyState } from '../../components/EmptyState'
import { ErrorAlert } from '../../components/ErrorAlert'
import { Page } from '../../components/Page'
import { Panel } from '../../components/Panel'
import { right, ScrollTable } from '../../components/ScrollTable'
import { formatInteger, formatMs } from '../../format'
import { useConnection } from '../../state/cluster'
import { usePoll } from '../../state/request'
import { hrefOf } from '../../state/route'
import { useSession } from '../../state/session'
import { MissingNodes } from './MissingNodes'
import './activity.css'

/** Thousands of writes can wait behind one transaction. */
const rowsMax = 200

const colors = { running: 'green', waiting: 'yellow', idle: 'gray', committing: 'blue' } as const

/** Lists the running statements and open transactions of all nodes, and cancels them. */
export default function ActivityPage() {
  const connection = useConnection()
  const { access } = useSession()
  const { data, error, reload } = usePoll<ActivityAnswer>('/activity', 1000)
  const [doomed, setDoomed] = useState<ActivityItem | null>(null)
  const all = data?.activity ?? []
  const blocked = new Map<string | null, number>()
  for (const { blocked_by } of all) {
    blocked.set(blocked_by, (blocked.get(blocked_by) ?? 0) + 1)
  }

  const blockedBy = (item: ActivityItem) => blocked.get(item.id) ?? 0
  const shown = [...all].sort((a, b) => blockedBy(b) - blockedBy(a)).slice(0, rowsMax)
  const cancel = async ({ id }: ActivityItem) => {
    await connection.request(`/activity/${id}`, { method: 'DELETE' })
    reload()
  }
  const whose = access && access.role !== 'admin' ? "your token's" : 'all'
  return (
    <Page title="Activity" description={`Shows ${whose} running statements and open transactions, on all nodes.`}>
      <ErrorAlert error={error} />
      <MissingNodes nodes={data?.missing} />
      {data && all.length === 0 && (
        <Panel>
          <EmptyState title="Nothing is running">
            This page updates every second. <a href={hrefOf('statements')}>Statements</a> shows what has taken the most time.
          </EmptyState>
        </Panel>
      )}
      {all.length > 0 && (
        <Panel flush>
          <ScrollTable label="Activity" columns={['State', 'Statement', 'Database', 'Client', right('Age'), 'Waits for', 'Id', '']}>
            {shown.map(item => (
              <Row key={item.id} item={item} blockedCount={blockedBy(item)} onCancel={() => setDoomed(item)} />
            ))}
          </ScrollTable>
        </Panel>
      )}
      {all.length > rowsMax && (
        <Text size="sm" c="dimmed">
          {formatInteger(all.length - rowsMax)} newer ones are not shown.
        </Text>
      )}
      {doomed && (
        <ConfirmDialog
          title={doomed.kind === 'transaction' ? 'Roll back this transaction?' : `Stop this ${doomed.kind}?`}
          action={doomed.kind === 'transaction' ? 'Roll back' : 'Stop'}
          isDangerous
          onConfirm={() => cancel(doomed)}
          onClose={() => setDoomed(null)}
        >
          <Stack gap="xs">
            <Text size="sm">
              {doomed.kind === 'transaction' ? 'All its changes are discarded' : 'Any changes that it has made are discarded'}, and its
              client gets an error.
            </Text>
            <CodeBlock text={doomed.sql} label="Statement" maxHeight={200} />
          </Stack>
        </ConfirmDialog>
      )}
    </Page>
  )
}

function Row({ item, blockedCount, onCancel }: { item: ActivityItem; blockedCount: number; onCancel: () => void }) {
  return (
    <Table.Tr>
      <Table.Td data-label="State" className="nowrap">
        <Stack gap={4} align="flex-start">
          <Badge color={colors[item.state]} variant="light" size="sm" miw="max-content">
            {item.state} {item.kind}
          </Badge>
          {blockedCount > 0 && (
            <Badge color="red" variant="light" size="sm" miw="max-content">
              blocks {formatInteger(blockedCount)}
            </Badge>
          )}
        </Stack>
      </Table.Td>
      <Table.Td data-label="Statement">
        <span className="activity-sql" title={item.sql}>
          {item.sql}
        </span>
      </Table.Td>
      <Table.Td data-label="Database">{item.database}</Table.Td>
      <Table.Td data-label="Client">
        {item.token && `${item.token} at `}
        {item.client ? `${item.client}, via node ${item.node}` : `node ${item.node}`}
      </Table.Td>
      <Table.Td data-label="Age" ta="right" className="nowrap">
        {formatMs(item.age_ms)}
      </Table.Td>
      <Table.Td data-label="Waits for">
        <span>
          {item.waits_for ?? 'nothing'} {item.blocked_by && <span className="activity-id">{item.blocked_by}</span>}
        </span>
      </Table.Td>
      <Table.Td data-label="Id">
        <span className="activity-id">{item.id}</span>
      </Table.Td>
      <Table.Td ta="right">
        <Button
          variant="default"
          size="compact-xs"
          disabled={item.state === 'committing'}
          onClick={onCancel}
          aria-label={`Cancel ${item.id}`}
        >
          Cancel
        </Button>
      </Table.Td>
    </Table.Tr>
  )
}
