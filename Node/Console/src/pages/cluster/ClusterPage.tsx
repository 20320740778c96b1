import { Skeleton } from '@mantine/core'
import { EmptyState } from '../../components/EmptyState'
import { ErrorAlert } from '../../components/ErrorAlert'
import { Page } from '../../components/Page'
import { Panel } from '../../components/Panel'
import { useCluster, useConnectionState } from '../../state/cluster'
import { useSamples } from '../../state/samples'
import { Checks, Problems } from './Checks'
import { ClusterCharts } from './ClusterCharts'
import { ClusterTiles } from './ClusterTiles'
import { NodeTable } from './NodeTable'
import { ReplicationPicture } from './ReplicationPicture'

/** The live status of all nodes. */
export function ClusterPage() {
  const cluster = useCluster()
  const { samples, error } = useSamples()
  if (useConnectionState('phase') === 'lost') {
    return (
      <Page title="Cluster">
        <Panel>
          <EmptyState title="The state of the cluster is unknown">It appears here as soon as a node responds.</EmptyState>
        </Panel>
      </Page>
    )
  }

  return (
    <Page title="Cluster" description={cluster ? `Live status from node ${cluster.node}` : 'Connecting…'}>
      {cluster ? (
        <>
          <Problems cluster={cluster} />
          <ClusterTiles cluster={cluster} now={samples.at(-1)} />
          <Panel title="Nodes" flush>
            <NodeTable cluster={cluster} />
          </Panel>
          <ErrorAlert error={error} what="Charts" />
          <div className="charts">
            <Panel title="Replication" className="tall">
              <ReplicationPicture cluster={cluster} />
            </Panel>
            <ClusterCharts cluster={cluster} samples={samples} />
          </div>
          <Checks cluster={cluster} />
        </>
      ) : (
        <Skeleton height={420} role="progressbar" aria-label="Loading" />
      )}
    </Page>
  )
}
