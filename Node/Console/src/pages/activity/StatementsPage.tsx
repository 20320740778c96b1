import { Alert, Button, Group, Loader, Modal, Select, Stack, Table, Text } from '@mantine/core'
import { useEffect, useState } from 'react'
import type { PlanAnswer, StatementsAnswer, StatementTotals } from '../../api/types'
import { CodeBlock } from '../../components/CodeBlock'
import { EmptyState } from '../../components/EmptyState'
import { ErrorAlert } from '../../components/ErrorAlert'
import { Page } from '../../components/Page'
import { Panel } from '../../components/Panel'
import { right, ScrollTable } from '../../components/ScrollTable'
import { sqlHrefOf } from '../../components/sqlLink'
import { formatInteger, formatMs } from '../../format'
import { useConnection } from '../../state/cluster'
import { usePoll } from '../../state/request'
import { MissingNodes } from './MissingNodes'
import './activity.css'

const rowsMax = 100

/** A smaller scan takes less than the rest of a request. */
const costlyRowsPerCall = 1000

const figures = [
  { key: 'total_ms', name: 'Total time', format: formatMs },
  { key: 'calls', name: 'Calls', format: formatInteger },
  { key: 'p99_ms', name: 'p99', format: formatMs },
  { key: 'rows', name: 'Rows', format: formatInteger },
  { key: 'scanned_rows', name: 'Scanned', format: formatInteger },
  { key: 'errors', name: 'Errors', format: formatInteger },
  { key: 'conflicts', name: 'Conflicts', format: formatInteger },
] as const

/** Shows which statements take the most time, and why. */
export default function StatementsPage() {
  const { data, error } = usePoll<StatementsAnswer>('/statements', 3000)
  const [order, setOrder] = useState<(typeof figures)[number]['key']>('total_ms')
  const [explained, setExplained] = useState<StatementTotals | null>(null)
  const all = [...(data?.statements ?? [])].sort((a, b) => b[order] - a[order])
  return (
    <Page
      title="Statements"
      description="Totals since the nodes started. Times include waiting; scanned rows were read without an index."
      actions={
        <Select
          label="Sort by"
          value={order}
          data={figures.map(({ key, name }) => ({ value: key, label: name }))}
          onChange={value => value && setOrder(value as typeof order)}
          w={140}
        />
      }
    >
      <ErrorAlert error={error} />
      <MissingNodes nodes={data?.missing} />
      {data && all.length === 0 && (
        <Panel>
          <EmptyState title="No statements yet">They appear here as soon as clients send them.</EmptyState>
        </Panel>
      )}
      {all.length > 0 && (
        <Panel flush>
          <ScrollTable label="Statements" columns={['Statement', 'Database', ...figures.map(f => right(f.name)), '']}>
            {all.slice(0, rowsMax).map(totals => (
              <Table.Tr key={`${totals.database} ${totals.sql}`}>
                <Table.Td data-label="Statement">
                  <span className="activity-sql" title={totals.sql}>
                    {totals.sql}
                  </span>
                </Table.Td>
                <Table.Td data-label="Database">{totals.database}</Table.Td>
                {figures.map(({ key, name, format }) => (
                  <Table.Td key={key} data-label={name} ta="right" className="nowrap">
                    {format(totals[key])}
                  </Table.Td>
                ))}
                <Table.Td ta="right">
                  <Button variant={isCostly(totals) ? 'filled' : 'default'} size="compact-xs" onClick={() => setExplained(totals)}>
                    {isCostly(totals) ? 'Explain scan' : 'Plan'}
                  </Button>
                </Table.Td>
              </Table.Tr>
            ))}
          </ScrollTable>
        </Panel>
      )}
      {all.length > rowsMax && (
        <Text size="sm" c="dimmed">
          {formatInteger(all.length - rowsMax)} more are not shown.
        </Text>
      )}
      {explained && <PlanDialog totals={explained} onClose={() => setExplained(null)} />}
    </Page>
  )
}

function isCostly({ scanned_rows, calls }: StatementTotals): boolean {
  return scanned_rows >= costlyRowsPerCall * calls
}

function PlanDialog({ totals, onClose }: { totals: StatementTotals; onClose: () => void }) {
  const connection = useConnection()
  const [answer, setAnswer] = useState<PlanAnswer | null>(null)
  const [error, setError] = useState<unknown>(null)
  const { sql, database } = totals
  useEffect(() => {
    const abort = new AbortController()
    connection
      .request<PlanAnswer>('/statements/plan', { method: 'POST', body: { sql, database }, signal: abort.signal })
      .then(setAnswer, (e: unknown) => !abort.signal.aborted && setError(e))
    return () => abort.abort()
  }, [connection, sql, database])
  const scanned = `So far, a call has scanned ${formatInteger(Math.round(totals.scanned_rows / totals.calls))} rows on average.`
  const advice = answer?.index
    ? 'With this index, SQLite would search instead.'
    : answer?.scans
      ? 'No index was found that avoids it.'
      : 'The current plan has no scan.'
  return (
    <Modal opened onClose={onClose} title="Query plan" size="lg" closeButtonProps={{ 'aria-label': 'Close' }}>
      <Stack gap="sm">
        <CodeBlock text={sql} label="Statement" maxHeight={200} />
        <ErrorAlert error={error} />
        {answer === null && error === null && <Loader size="sm" aria-label="Loading" />}
        {answer && (
          <Text size="sm" fw={600}>
            Plan
          </Text>
        )}
        {answer && <CodeBlock text={answer.plan.join('\n') || 'This statement has no plan.'} label="Plan" maxHeight={240} />}
        {answer && isCostly(totals) && (
          <Alert color="yellow" p="xs">
            {scanned} {advice}
          </Alert>
        )}
        {answer?.index && isCostly(totals) && (
          <>
            <CodeBlock text={answer.index} label="Suggested index" />
            <Group justify="flex-end">
              <Button component="a" href={sqlHrefOf({ text: answer.index, database })}>
                Open in the SQL editor
              </Button>
            </Group>
          </>
        )}
      </Stack>
    </Modal>
  )
}
