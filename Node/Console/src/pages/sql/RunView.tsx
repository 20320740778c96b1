import { Button, Center, Group, Loader, SegmentedControl, Text } from '@mantine/core'
import { notifications } from '@mantine/notifications'
import { useState } from 'react'
import { ApiError, BlockedError, mayBeDone, UnreachableError } from '../../api/errors'
import { EmptyState } from '../../components/EmptyState'
import { ErrorAlert } from '../../components/ErrorAlert'
import { DataGrid } from '../../components/grid/DataGrid'
import type { CellPosition } from '../../components/grid/selection'
import { ResultTools } from '../../components/ResultTools'
import type { Result } from '../../components/sqlValues'
import { isSchemaChange } from '../../components/statements'
import { useStored } from '../../components/useStored'
import { ValueDialog } from '../../components/ValueDialog'
import { formatInteger, formatMs, rowsText } from '../../format'
import { useConnectionState, useNodes } from '../../state/cluster'
import { hrefOf } from '../../state/route'
import { useSession } from '../../state/session'
import { rowsMax } from '../../api/readAnswer'
import { QueryPlan } from './QueryPlan'
import { ResultChart } from './ResultChart'
import type { Outcome, Run, StatementRun } from './run'
import { RunList } from './RunList'

interface RunViewProps {
  run: Run
  /** Sends the remaining statements again. `base` is the origin of the node, or null for the connected one. */
  onResume: (base: string | null) => void
  /** Makes a node the master, and sends the remaining statements again. */
  onPromote: (id: number) => Promise<void>
  /** Changes to the offline mode, and sends the remaining statements again. */
  onGoOffline: () => void
  onStop: () => void
  /** Selects a statement in the editor. */
  onShow: (statement: StatementRun) => void
}

/** The results of a run. */
export function RunView({ run, onStop, ...actions }: RunViewProps) {
  // A choice ends with its run, and when a statement fails, so that it never hides a failure.
  const stage = `${run.statements.map(s => s.id).join()} ${run.statements.some(s => s.outcome.kind === 'failed')}`
  const [chosen, setChosen] = useState<{ stage: string; index: number } | null>(null)
  const shown = chosen?.stage === stage ? chosen.index : mostTelling(run)
  const statement = run.statements[shown]!
  const { outcome } = statement
  return (
    <>
      {run.statements.length > 1 && <RunList run={run} chosen={shown} onChoose={index => setChosen({ stage, index })} />}
      {outcome.kind === 'done' ? (
        <Done run={run} statement={statement} outcome={outcome} />
      ) : outcome.kind === 'failed' ? (
        <div className="sql-result-body" style={{ padding: '0.75rem' }}>
          <Failure run={run} statement={statement} error={outcome.error} {...actions} />
        </div>
      ) : outcome.kind === 'running' || outcome.kind === 'waiting' ? (
        <Center className="sql-result-body">
          <Group>
            <Loader size="sm" />
            <Text size="sm" role="status">
              {outcome.kind === 'running' ? 'Running' : 'Waiting'}
            </Text>
            <Button variant="default" onClick={onStop}>
              Stop
            </Button>
          </Group>
        </Center>
      ) : (
        <EmptyState title={outcome.kind === 'skipped' ? 'Not run' : 'Rolled back'}>
          {outcome.kind === 'skipped'
            ? 'A previous statement failed, or the run was stopped.'
            : 'Another statement of the transaction failed.'}
        </EmptyState>
      )}
    </>
  )
}

/** The statement to show first: the failed or running one, else the last one with rows, else the last one. */
function mostTelling({ statements }: Run): number {
  const at = (test: (outcome: Outcome) => boolean) => statements.findLastIndex(s => test(s.outcome))
  const candidates = [at(o => o.kind === 'failed'), at(o => o.kind === 'running'), at(o => o.kind === 'done' && o.result !== null)]
  return candidates.find(i => i >= 0) ?? statements.length - 1
}

interface DoneProps {
  run: Run
  statement: StatementRun
  outcome: Outcome & { kind: 'done' }
}

function Done({ run, statement, outcome }: DoneProps) {
  const [isChart, setChart] = useState(false)
  const [isPlanShown, setPlanShown] = useStored('distdb.sql.plan', false, value => typeof value === 'boolean')
  const { result, rowsAffected, lastInsertId, cut } = outcome
  const { node, index, elapsedMs, isTentative } = statement.answered!
  const facts = [
    rowsAffected !== null && (result === null || rowsAffected > 0) && `${rowsText(rowsAffected)} changed`,
    result && rowsText(result.rows.length),
    rowsAffected !== null && rowsAffected > 0 && lastInsertId !== null && lastInsertId !== 0 && `last insert id ${lastInsertId}`,
    elapsedMs !== null && formatMs(elapsedMs),
    isTentative ? 'in the outbox' : `log index ${formatInteger(index)}`,
    run.isSentToMaster ? `sent to the master, node ${node}` : `node ${node}`,
  ].filter(fact => fact)
  return (
    <>
      <div className="sql-result-bar">
        <span className="tabular" role="status">
          {facts.join(' · ')}
        </span>
        <Group gap={6}>
          {result && result.rows.length > 0 && (
            <SegmentedControl
              aria-label="View"
              value={isChart ? 'chart' : 'rows'}
              data={[
                { value: 'rows', label: 'Rows' },
                { value: 'chart', label: 'Chart' },
              ]}
              onChange={view => setChart(view === 'chart')}
            />
          )}
          <Button variant="default" size="compact-xs" aria-pressed={isPlanShown} onClick={() => setPlanShown(isShown => !isShown)}>
            {isPlanShown ? 'Hide plan' : 'Plan'}
          </Button>
          {result && result.columns.length > 0 && <ResultTools result={result} name="result" database={run.target.database} />}
        </Group>
      </div>
      {cut && (
        <div className="sql-result-bar" role="alert">
          {cut === 'full'
            ? `Results are limited to ${formatInteger(rowsMax)} rows or 64 MiB. Add WHERE, LIMIT or OFFSET to see other rows.`
            : 'Rows are missing: the node stopped sending them, usually because of its time limit. See its log, or select fewer rows.'}
        </div>
      )}
      <div className="sql-result-split">
        {result ? (
          isChart && result.rows.length > 0 ? (
            <ResultChart result={result} />
          ) : (
            <Rows result={result} />
          )
        ) : (
          <EmptyState title={rowsAffected === 0 ? 'Statement executed' : `${rowsText(rowsAffected ?? 0)} changed`}>
            {isTentative ? (
              <>
                Not committed yet. It waits in the <a href={hrefOf('outbox', String(node))}>outbox of node {node}</a>.
              </>
            ) : (
              'Committed on a majority of the nodes.'
            )}
          </EmptyState>
        )}
        {isPlanShown && <QueryPlan statement={statement} target={run.target} />}
      </div>
    </>
  )
}

function Rows({ result }: { result: Result }) {
  const [opened, setOpened] = useState<CellPosition | null>(null)
  return (
    <div className="sql-result-body">
      <DataGrid
        label="Result. Arrow keys move, Shift extends the selection, Ctrl+C copies, Enter opens a value, + and - change the column width."
        result={result}
        onOpen={setOpened}
      />
      {opened && (
        <ValueDialog
          column={result.columns[opened.column]!}
          value={result.rows[opened.row]![opened.column]!}
          onClose={() => setOpened(null)}
        />
      )}
    </div>
  )
}

interface FailureProps extends Pick<RunViewProps, 'run' | 'onResume' | 'onPromote' | 'onGoOffline' | 'onShow'> {
  statement: StatementRun
  error: unknown
}

function Failure({ run, statement, error, onResume, onPromote, onGoOffline, onShow }: FailureProps) {
  const session = useSession()
  const nodes = useNodes()
  const [isPromoting, setPromoting] = useState(false)
  const connected = useConnectionState('node')
  const node = nodes.find(n => (run.target.base === null ? n.id === connected : n.origin === run.target.base))
  const isMasterDown = nodes.some(n => n.role === 'master' && !n.reachable)
  const code = error instanceof ApiError ? error.code : null
  const isStopped = error instanceof DOMException && error.name === 'AbortError'
  const isUnanswered = error instanceof UnreachableError || error instanceof BlockedError
  const doneCount = run.statements.filter(s => s.outcome.kind === 'done').length
  return (
    <ErrorAlert
      error={isStopped ? new Error('Stopped waiting for the result. A write may still be executed.') : error}
      action={
        <>
          {doneCount > 0 && (
            <Text size="sm" mb={6}>
              {doneCount === 1 ? 'The previous statement was' : `The previous ${doneCount} statements were`}{' '}
              {run.statements.some(s => s.answered?.isTentative) ? 'accepted' : 'committed'}.
            </Text>
          )}
          <Group gap="xs">
            {code === 'not_master' && isMasterDown && session.can('admin') && node && (
              <Button
                loading={isPromoting}
                onClick={() => {
                  setPromoting(true)
                  onPromote(node.id)
                    .catch((failure: unknown) => {
                      notifications.show({ color: 'red', message: failure instanceof Error ? failure.message : String(failure) })
                    })
                    .finally(() => setPromoting(false))
                }}
              >
                Make node {node.id} the master and run there
              </Button>
            )}
            {code === 'no_quorum' && run.target.consistency !== 'tentative' && !isSchemaChange(statement.statement.text) && (
              <Button onClick={onGoOffline}>Run in offline mode</Button>
            )}
            {mayBeDone(error) && (
              <Button variant="default" onClick={() => onResume(isUnanswered ? null : run.target.base)}>
                {isUnanswered ? 'Retry on any node' : 'Retry'} (will not run twice)
              </Button>
            )}
            <Button variant="default" onClick={() => onShow(statement)}>
              Show in editor
            </Button>
          </Group>
        </>
      }
    />
  )
}
