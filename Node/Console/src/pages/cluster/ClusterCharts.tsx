import { useMemo } from 'react'
import type { ClusterStatus, Sample } from '../../api/types'
import { Panel } from '../../components/Panel'
import { TimeChart, type Line } from '../../components/TimeChart'
import { formatCompact, formatMs } from '../../format'
import { windowS } from '../../state/samples'

const colorCount = 8

/** Charts of the last hour, or since the start of the connected node. */
export function ClusterCharts({ cluster, samples }: { cluster: ClusterStatus; samples: readonly Sample[] }) {
  const ids = cluster.nodes.map(m => m.id).join()
  const charts = useMemo(() => chartsOf(samples, ids === '' ? [] : ids.split(',').map(Number)), [samples, ids])
  const times = useMemo(() => samples.map(s => s.time_ms / 1000), [samples])
  return charts.map(({ title, lines, format }) => (
    <Panel key={title} title={title}>
      <TimeChart label={title} times={times} lines={lines} windowS={windowS} format={format} />
    </Panel>
  ))
}

function chartsOf(samples: readonly Sample[], nodes: number[]): { title: string; lines: Line[]; format: (value: number) => string }[] {
  const line = (label: string, color: number, value: (s: Sample) => number | null): Line => ({ label, color, values: samples.map(value) })
  return [
    { title: 'Writes per second', format: formatCompact, lines: [line('cluster', 1, s => s.writes_per_s)] },
    { title: 'Reads per second', format: formatCompact, lines: [line('all nodes', 3, s => s.reads_per_s)] },
    {
      title: 'p99 latency',
      format: formatMs,
      lines: [line('writes', 1, s => s.write_p99_ms), line('reads', 3, s => s.read_p99_ms)],
    },
    {
      title: 'Lag in entries',
      format: formatCompact,
      lines: nodes.map((id, i) => line(`node ${id}`, (i % colorCount) + 1, s => s.lags.find(l => l.node === id)?.entries ?? null)),
    },
  ]
}
