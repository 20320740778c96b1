import { Alert, Text } from '@mantine/core'
import { useEffect, useState } from 'react'
import { ownQuery } from '../../api/queryRows'
import type { RowsAnswer } from '../../api/types'
import { ErrorAlert } from '../../components/ErrorAlert'
import { isSchemaChange } from '../../components/statements'
import { useConnection } from '../../state/cluster'
import { planOf, type PlanStep } from './plan'
import type { StatementRun, Target } from './run'

/** Explains how SQLite executes a statement, and which indexes may help. */
export function QueryPlan({ statement: { statement, params }, target }: { statement: StatementRun; target: Target }) {
  const connection = useConnection()
  const [steps, setSteps] = useState<readonly PlanStep[] | null>(null)
  const [error, setError] = useState<unknown>(null)
  const query = ownQuery(`EXPLAIN QUERY PLAN ${statement.text}`)
  useEffect(() => {
    // The change has been made, so SQLite would refuse to compile it again.
    if (isSchemaChange(statement.text)) {
      setSteps([])
      setError(null)
      return undefined
    }

    const abort = new AbortController()
    connection
      .request<RowsAnswer>('/query', {
        method: 'POST',
        body: { command: 'query', database: target.database, query, params },
        signal: abort.signal,
        ...(target.base !== null && { base: target.base }),
      })
      .then(
        ({ rows }) => {
          setSteps(planOf(rows, statement.text))
          setError(null)
        },
        (e: unknown) => !abort.signal.aborted && setError(e),
      )
    return () => abort.abort()
  }, [connection, query, params, target])
  const scanned = steps?.flatMap(s => s.scanned ?? []) ?? []
  return (
    <aside className="sql-plan" aria-label="Query plan" tabIndex={0}>
      <ErrorAlert error={error} />
      {steps?.length === 0 && (
        <Text size="sm" c="dimmed">
          This statement has no plan.
        </Text>
      )}
      <ol>
        {steps?.map((step, i) => (
          <li key={i} data-slow={step.scanned !== null || step.isIndexMissing || undefined} style={{ marginLeft: `${step.depth}rem` }}>
            <span title={step.detail}>{step.text}</span>
          </li>
        ))}
      </ol>
      {(scanned.length > 0 || steps?.some(s => s.isIndexMissing)) && (
        <Alert color="yellow" p="xs">
          <Text size="sm">
            {scanned.length > 0 && `Reads the whole table ${[...new Set(scanned)].join(', ')}. `}
            If the query is slow, add an index on the columns that it compares in WHERE or ON, or sorts by.
          </Text>
        </Alert>
      )}
    </aside>
  )
}
