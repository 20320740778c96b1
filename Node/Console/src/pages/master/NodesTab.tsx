import { Badge, Button, Group, Table, Text } from '@mantine/core'
import { notifications } from '@mantine/notifications'
import { useState } from 'react'
import type { MembersAnswer, PromoteAnswer } from '../../api/types'
import { ConfirmDialog } from '../../components/ConfirmDialog'
import { NodeDot } from '../../components/NodeDot'
import { Panel } from '../../components/Panel'
import { ScrollTable } from '../../components/ScrollTable'
import { healthOf } from '../../state/health'
import { useClusterValue, useConnection } from '../../state/cluster'
import { useSession } from '../../state/session'
import { MoveDialog } from './MoveDialog'
import { SchemaPolicySwitch } from './SchemaPolicySwitch'

interface Plan {
  readonly kind: 'promote' | 'move' | 'remove'
  readonly id: number
}

/** Lists the nodes of the cluster, promotes and removes them, and changes their addresses. */
export function NodesTab() {
  const connection = useConnection()
  const session = useSession()
  const nodes = useClusterValue(cluster =>
    (cluster?.nodes ?? []).map(m => ({
      id: m.id,
      address: m.address,
      role: m.role,
      suffrage: m.suffrage,
      reachable: m.reachable,
      ...healthOf(m),
    })),
  )
  const [plan, setPlan] = useState<Plan | null>(null)
  const promote = async (id: number) => {
    await connection.request<PromoteAnswer>('/cluster/promote', { method: 'POST', body: { id } })
    notifications.show({ message: `Node ${id} is now the master` })
  }
  const isDown = (id: number) => nodes.some(node => node.id === id && !node.reachable)
  const remove = async (id: number) => {
    await connection.request<MembersAnswer>(`/cluster/members/${id}${isDown(id) ? '?abandon_outbox=true' : ''}`, { method: 'DELETE' })
    notifications.show({ message: `Node ${id} removed from the cluster` })
  }
  return (
    <Panel title="Cluster nodes" flush>
      <ScrollTable label="Cluster nodes" columns={['Node', 'State', 'Address', 'Role', 'Raft role', '']}>
        {nodes.map(({ id, address, role, suffrage, reachable, health, text }) => (
          <Table.Tr key={id}>
            <Table.Td data-label="Node" fw={600}>{id}</Table.Td>
            <Table.Td data-label="State">
              <span className="with-dot">
                <NodeDot health={health} /> {text}
              </span>
            </Table.Td>
            <Table.Td data-label="Address" className="mono">{address.replace(/^https?:\/\//, '')}</Table.Td>
            <Table.Td data-label="Role">
              <span className="badges">
                <Badge variant="light" color={role === 'master' ? 'grape' : 'gray'} size="sm">
                  {role}
                </Badge>
              </span>
            </Table.Td>
            <Table.Td data-label="Raft role">{suffrage.replace('_', ' ')}</Table.Td>
            <Table.Td>
              {session.can('admin') && (
                <Group gap={4} justify="flex-end" wrap="nowrap">
                  {role !== 'master' && (
                    <Button
                      variant="default"
                      size="compact-xs"
                      disabled={!reachable || suffrage !== 'voter'}
                      onClick={() => setPlan({ kind: 'promote', id })}
                    >
                      Promote
                    </Button>
                  )}
                  <Button variant="default" size="compact-xs" onClick={() => setPlan({ kind: 'move', id })}>
                    Change address
                  </Button>
                  {role !== 'master' && (
                    <Button variant="default" size="compact-xs" onClick={() => setPlan({ kind: 'remove', id })}>
                      Remove
                    </Button>
                  )}
                </Group>
              )}
            </Table.Td>
          </Table.Tr>
        ))}
      </ScrollTable>
      <Text size="sm" c="dimmed" p="sm">
        To add a node, run{' '}
        <code>
          distdb node &lt;id&gt; &lt;n&gt; <span className="nowrap">--join</span> {window.location.origin}
        </code>
      </Text>
      <SchemaPolicySwitch />
      {plan?.kind === 'promote' && (
        <ConfirmDialog
          title={`Promote node ${plan.id} to master`}
          action="Promote"
          onConfirm={() => promote(plan.id)}
          onClose={() => setPlan(null)}
        >
          <Text size="sm">
            Node {plan.id} will accept schema changes instead of the current master. Reads and row writes are not interrupted.
          </Text>
        </ConfirmDialog>
      )}
      {plan?.kind === 'move' && <MoveDialog id={plan.id} members={nodes} onClose={() => setPlan(null)} />}
      {plan?.kind === 'remove' && (
        <ConfirmDialog
          title={`Remove node ${plan.id}`}
          action="Remove"
          isDangerous
          phrase={`node ${plan.id}`}
          onConfirm={() => remove(plan.id)}
          onClose={() => setPlan(null)}
        >
          <Text size="sm">
            Node {plan.id} will stop and lose its vote, and cannot reconnect. To add it again, start it with <code>--rebuild --join</code>.
            {isDown(plan.id) && ' It does not respond, so any offline writes in its outbox will be lost.'}
          </Text>
        </ConfirmDialog>
      )}
    </Panel>
  )
}
