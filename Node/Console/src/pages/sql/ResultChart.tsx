import { Group, MultiSelect, SegmentedControl, Select, Text } from '@mantine/core'
import { useMemo, useState } from 'react'
import { EmptyState } from '../../components/EmptyState'
import type { Result } from '../../components/sqlValues'
import { formatInteger } from '../../format'
import { chartDataOf, numericColumns, usualColumns, type ChartColumns, type ChartKind } from './chartData'
import { PieChart } from './PieChart'
import { PlotChart } from './PlotChart'

const rowsMax: Record<ChartKind, number> = { bar: 500, line: 100_000, pie: 1000 }

/** A chart of a result. The user selects its type and columns. */
export function ResultChart({ result }: { result: Result }) {
  const names = JSON.stringify(result.columns.map(c => c.name))
  const usual = useMemo(() => usualColumns(result), [result])
  const [chosen, setChosen] = useState<{ names: string; columns: ChartColumns } | null>(null)
  const [chosenKind, setKind] = useState<ChartKind | null>(null)
  // Keep the user's columns if the new result has the same ones.
  const columns = chosen?.names === names ? chosen.columns : usual
  const numeric = useMemo(() => numericColumns(result), [result])
  const line = useMemo(() => columns && chartDataOf(result, columns, rowsMax.line), [result, columns])
  const kind = chosenKind ?? (line?.positions && result.rows.length > 2 ? 'line' : 'bar')
  const data = useMemo(
    () => (columns && kind !== 'line' ? chartDataOf(result, columns, rowsMax[kind]) : line),
    [result, columns, kind, line],
  )
  if (!columns || !data) {
    return <EmptyState title="No chart">The result needs a column that contains only numbers.</EmptyState>
  }

  const change = (part: Partial<ChartColumns>) => setChosen({ names, columns: { ...columns, ...part } })
  const options = result.columns.map((c, i) => ({ value: String(i), label: c.name }))
  const values = { 'aria-label': 'Values', miw: 160, data: options.filter(o => numeric.includes(Number(o.value))) }
  return (
    <div className="sql-chart">
      <Group gap="xs">
        <SegmentedControl
          aria-label="Type of chart"
          value={kind}
          data={[
            { value: 'bar', label: 'Bars' },
            { value: 'line', label: 'Line' },
            { value: 'pie', label: 'Pie' },
          ]}
          onChange={value => setKind(value as ChartKind)}
        />
        <Select
          aria-label={kind === 'pie' ? 'Labels' : 'Horizontal axis'}
          w={160}
          value={String(columns.x)}
          data={options}
          onChange={value => change({ x: Number(value) })}
        />
        {kind === 'pie' ? (
          <Select {...values} value={String(columns.y[0])} onChange={value => change({ y: [Number(value)] })} />
        ) : (
          <MultiSelect
            {...values}
            value={columns.y.map(String)}
            maxValues={8}
            onChange={all => all.length > 0 && change({ y: all.map(Number) })}
          />
        )}
        {result.rows.length > rowsMax[kind] && (
          <Text size="sm" c="dimmed">
            The first {formatInteger(rowsMax[kind])} rows
          </Text>
        )}
      </Group>
      {kind === 'pie' ? <PieChart data={data} /> : <PlotChart data={data} kind={kind} />}
    </div>
  )
}
