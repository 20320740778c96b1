import { Text } from '@mantine/core'
import { NodeDot } from '../components/NodeDot'
import { useClusterValue, useConnectionState } from '../state/cluster'
import { healthOf, problemsOf } from '../state/health'
import { hrefOf } from '../state/route'

/** The number of nodes that are up and the cluster's first problem, shown on every page. */
export function HealthSummary() {
  const phase = useConnectionState('phase')
  const nodes = useClusterValue(cluster => cluster?.nodes.map(m => healthOf(m).health) ?? null)
  const problems = useClusterValue(cluster => problemsOf(cluster).map(({ name, title }) => ({ name, title })))
  if (nodes === null || phase === 'signed_out') {
    return null
  }

  const up = nodes.filter(h => h !== 'bad').length
  // The number already shows that a node is not up.
  const [first, ...others] = problems.filter(({ name }) => name !== 'nodes' || up === nodes.length)
  const health = first !== undefined || nodes.includes('bad') ? 'bad' : nodes.includes('warn') ? 'warn' : 'good'
  return (
    <div role="status" className="health-summary">
      <a href={hrefOf('cluster')}>
        <NodeDot health={health} />
        <Text size="sm" className="tabular health-text" truncate>
          {phase === 'lost' ? 'No connection' : `${up} of ${nodes.length} ${nodes.length === 1 ? 'node' : 'nodes'} up`}
          {first !== undefined && (
            <b className="bad-text">
              {' · '}
              {first.title}
              {others.length > 0 && `, and ${others.length} more`}
            </b>
          )}
        </Text>
      </a>
    </div>
  )
}
