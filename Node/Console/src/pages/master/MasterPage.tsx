import { Alert, Tabs } from '@mantine/core'
import { Page } from '../../components/Page'
import { AlertIcon } from '../../icons'
import { useClusterValue, useConnectionState, useNodes } from '../../state/cluster'
import { navigate, useRoute } from '../../state/route'
import { DatabasesTab } from './DatabasesTab'
import { NodesTab } from './NodesTab'
import { VerificationTab } from './VerificationTab'

/** Databases, and administration of the cluster. */
export default function MasterPage() {
  const master = useNodes().find(n => n.role === 'master')
  const hasLeader = useClusterValue(cluster => cluster?.leader != null)
  // Without a connection, the state of the master is unknown.
  const isLost = useConnectionState('phase') === 'lost'
  const [, part] = useRoute()
  const tabs = [
    { path: 'databases', title: 'Databases', Tab: DatabasesTab },
    { path: 'nodes', title: 'Nodes', Tab: NodesTab },
    { path: 'verification', title: 'Verification', Tab: VerificationTab },
  ]
  const shown = tabs.find(t => t.path === part) ?? tabs[0]!
  return (
    <Page title="Master" description={master && `Node ${master.id} at ${master.origin} is the master, which can always change the schema.`}>
      {master && !master.reachable && !isLost && (
        <Alert color="yellow" role="status" icon={<AlertIcon />} title={`The master (node ${master.id}) is not responding`}>
          {hasLeader
            ? 'Reads and row writes still work. Restores and imports fail, and so do schema changes unless all nodes accept them. ' +
              'Restart the master, or promote another node under Nodes.'
            : 'There is no leader either. Writes fail until a majority of the nodes has elected one, so start the nodes that are down.'}
        </Alert>
      )}
      <Tabs value={shown.path} onChange={value => value !== null && navigate('master', value)} keepMounted={false}>
        <Tabs.List mb="md" className="tab-list">
          {tabs.map(t => (
            <Tabs.Tab key={t.path} value={t.path}>
              {t.title}
            </Tabs.Tab>
          ))}
        </Tabs.List>
        {tabs.map(({ path, Tab }) => (
          <Tabs.Panel key={path} value={path}>
            <Tab />
          </Tabs.Panel>
        ))}
      </Tabs>
    </Page>
  )
}
