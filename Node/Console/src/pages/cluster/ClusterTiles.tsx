import type { ReactNode } from 'react'
import type { ClusterStatus, Sample } from '../../api/types'
import { formatCompact, formatInteger, formatMs } from '../../format'
import { commitIndexOf } from '../../state/health'

/** The most important numbers. */
export function ClusterTiles({ cluster, now }: { cluster: ClusterStatus; now: Sample | undefined }) {
  const rate = (value: number | null | undefined) => (value === null || value === undefined ? '–' : formatCompact(value))
  const latency = now?.write_p99_ms ?? null
  return (
    <dl className="tiles">
      <Tile name="Leader" hint="orders writes">
        {cluster.leader === null ? <span className="bad-text">none</span> : `Node ${cluster.leader}`}
      </Tile>
      <Tile name="Master" hint="schema changes">{`Node ${cluster.master}`}</Tile>
      <Tile name="Log index" hint="committed">
        {formatInteger(commitIndexOf(cluster))}
      </Tile>
      <Tile name="Writes" hint="per second">
        {rate(now?.writes_per_s)}
      </Tile>
      <Tile name="Reads" hint="per second">
        {rate(now?.reads_per_s)}
      </Tile>
      <Tile name="Write p99" hint="last second">
        {latency === null ? '–' : formatMs(latency)}
      </Tile>
    </dl>
  )
}

function Tile({ name, hint, children }: { name: string; hint: string; children: ReactNode }) {
  return (
    <div className="panel tile">
      <dt>{name}</dt>
      <dd className="tile-value tabular">{children}</dd>
      <dd className="tile-hint">{hint}</dd>
    </div>
  )
}
