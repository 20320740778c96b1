import { closeCompletion } from '@codemirror/autocomplete'
import { Button, Checkbox, Group } from '@mantine/core'
import { notifications } from '@mantine/notifications'
import type { EditorView } from '@codemirror/view'
import { useEffect, useMemo, useRef, useState } from 'react'
import { ApiError } from '../../api/errors'
import type { PromoteAnswer } from '../../api/types'
import { cancelSecondClick } from '../../components/doubleClick'
import { ErrorAlert } from '../../components/ErrorAlert'
import { Page } from '../../components/Page'
import { takeBrowsedDatabase } from '../../state/browsed'
import { useConnection, useNodes } from '../../state/cluster'
import { useQueryHistory } from '../../state/queryHistory'
import { keepPageWhile } from '../../state/reload'
import { useDatabases } from '../../state/request'
import { onSignOut, useSession } from '../../state/session'
import { Store, useStore } from '../../state/store'
import { DangerDialog } from './DangerDialog'
import { dangerOf, type Danger } from './dangers'
import { errorPlace, type Span } from './errorPlace'
import { LibraryDrawer } from './LibraryDrawer'
import { allStatements, markError, statementsToRun } from './marks'
import { ParameterFields } from './ParameterFields'
import { fieldsOf, valuesFor, type TypedParameters } from './parameters'
import { isRunning, newRun, resumed, type Run, type StatementRun } from './run'
import { forgetRun, startRun, stopRun, useRun } from './runs'
import { RunView } from './RunView'
import { SaveDialog } from './SaveDialog'
import { SqlEditor } from './SqlEditor'
import { StartPanel } from './StartPanel'
import { partsOfScript, splitStatements, type StatementText } from '../../components/statements'
import { TabBar } from './TabBar'
import { TargetChoice } from './TargetChoice'
import { useQueryLink } from './useQueryLink'
import { useSavedQueries } from './useSavedQueries'
import { titleOf, useTabs } from './useTabs'
import './sql.css'

const noDatabases: never[] = []
const noTables: never[] = []
const noParameters: TypedParameters = {}

// Like the runs, these inputs survive a change of page.
const singleTransaction = new Store(false)
const typedParameters = new Store<ReadonlyMap<string, TypedParameters>>(new Map())
onSignOut(() => typedParameters.set(new Map()))
keepPageWhile(() => typedParameters.value.size > 0)

/** The SQL editor and the results. */
export default function SqlPage() {
  const connection = useConnection()
  const session = useSession()
  const nodes = useNodes()
  const queries = useTabs()
  const { tabs, current, choose, open, change, close, closed, reopen } = queries
  const { data, error, reload } = useDatabases(current.database)
  const databases = data?.databases ?? noDatabases
  useQueryLink(queries)
  const history = useQueryHistory()
  const saved = useSavedQueries()
  const view = useRef<EditorView | null>(null)
  const isTransaction = useStore(singleTransaction)
  const [dialog, setDialog] = useState<'library' | 'save' | null>(null)
  const typed = useStore(typedParameters)
  const typedHere = typed.get(current.id) ?? noParameters
  const parameters = useMemo(() => fieldsOf(splitStatements(current.text)), [current.text])
  const [dangerous, setDangerous] = useState<{ tabId: string; run: Run; dangers: readonly Danger[] } | null>(null)
  const run = useRun(current.id)
  const failed = run?.statements.find(s => s.outcome.kind === 'failed')
  useEffect(() => {
    const isInEditor = failed && view.current?.state.sliceDoc(failed.statement.from, failed.statement.to) === failed.statement.text
    if (view.current) {
      markError(view.current, isInEditor ? faultOf(failed) : null)
    }
  }, [failed])
  // An empty tab continues with the database of the Data page. A tab with a query keeps the database for which it was written.
  useEffect(() => {
    const database = current.text === '' ? takeBrowsedDatabase() : undefined
    if (database !== undefined) {
      change(current.id, { database })
    }
  }, [current.id])
  // A new tab starts with the database main, which the token may not include.
  const otherDatabase = current.text === '' && !session.mayUse(current.database) ? session.access?.databases?.[0] : undefined
  useEffect(() => {
    if (otherDatabase !== undefined) {
      change(current.id, { database: otherDatabase })
    }
  }, [current.id, otherDatabase])

  const start = (tabId: string, begun: Run) => startRun(connection, tabId, begun, session.can('schema'))
  const runStatements = (script: readonly StatementText[]) => {
    if (run && isRunning(run)) {
      return
    }

    const parts = partsOfScript(script)
    if (typeof parts === 'string') {
      notifications.show({ color: 'red', message: `${parts} Nothing was executed.` })
      return
    }

    const statements = parts.flatMap(part => part.statements)
    const all = view.current ? allStatements(view.current.state) : []
    if (statements.length === 0) {
      if (script.length === 0 && all.length > 0) {
        notifications.show({ message: 'Nothing was executed. Put the cursor in a statement, or select one.' })
      }

      return
    }

    const values = new Map(statements.map(s => [s, valuesFor(s, all, typedHere)]))
    if ([...values.values()].includes(null)) {
      notifications.show({ color: 'red', message: 'Invalid parameter value. Nothing was executed.' })
      return
    }

    const base = current.node === null ? null : (nodes.find(n => n.id === current.node)?.origin ?? null)
    const { database, consistency } = current
    const sent = isTransaction && parts.length > 1 ? [{ statements, isTransaction }] : parts
    const begun = newRun(sent, s => values.get(s) ?? undefined, { database, base, consistency }, run)
    const dangers = statements.map(s => dangerOf(s.text, database, databases)).filter(danger => danger !== null)
    if (dangers.length > 0) {
      if (view.current) {
        // Otherwise, suggestions that are still being computed would cover the dialog.
        closeCompletion(view.current)
      }

      setDangerous({ tabId: current.id, run: begun, dangers })
    } else {
      void start(current.id, begun)
    }
  }
  const show = ({ statement }: StatementRun) => {
    view.current?.dispatch({
      selection: { anchor: statement.from, head: Math.min(statement.to, view.current.state.doc.length) },
      scrollIntoView: true,
    })
    view.current?.focus()
  }

  return (
    <Page
      title="SQL"
      description={
        session.access?.role === 'read'
          ? 'Your token is read-only.'
          : current.consistency === 'tentative'
            ? "Without a majority, writes wait in the node's outbox. Reads include them."
            : 'Reads run on the selected node. Writes are replicated to all nodes.'
      }
    >
      <div className="sql-page" data-idle={run === undefined || undefined}>
        <section className="panel sql-work" aria-label="Editor">
          <TabBar
            tabs={tabs}
            current={current}
            onChoose={choose}
            onClose={id => {
              close(id)
              forgetRun(id)
            }}
            onOpen={() => open()}
            closed={closed}
            onReopen={reopen}
          />
          <div id="sql-work" role="tabpanel" aria-label={titleOf(current)}>
            <div className="sql-tools">
              <Button
                onClick={event => !cancelSecondClick(event) && view.current && runStatements(statementsToRun(view.current.state))}
                loading={run !== undefined && isRunning(run)}
              >
                Run
              </Button>
              <Button
                variant="default"
                onClick={event => !cancelSecondClick(event) && view.current && runStatements(allStatements(view.current.state))}
                disabled={run !== undefined && isRunning(run)}
              >
                Run all
              </Button>
              <TargetChoice tab={current} databases={databases.map(d => d.name)} onChange={target => change(current.id, target)} />
              <Checkbox
                label="Single transaction"
                checked={isTransaction}
                onChange={event => singleTransaction.set(event.currentTarget.checked)}
              />
              <Group gap={6} ml="auto">
                <Button
                  variant="default"
                  onClick={() => setDialog('save')}
                  disabled={current.text.trim() === '' || !session.can('write')}
                >
                  Save
                </Button>
                <Button variant="default" onClick={() => setDialog('library')}>
                  History
                </Button>
              </Group>
            </div>
            <div className="sql-editor-frame">
              <SqlEditor
                key={current.id}
                text={current.text}
                tables={databases.find(d => d.name === current.database)?.tables ?? noTables}
                onChange={text => change(current.id, { text })}
                onRun={runStatements}
                onView={made => {
                  view.current = made
                }}
              />
            </div>
          </div>
          {parameters.length > 0 && (
            <ParameterFields
              parameters={parameters}
              typed={typedHere}
              onChange={next => typedParameters.set(new Map(typed).set(current.id, next))}
            />
          )}
          <p className="sql-hint">
            <kbd>Ctrl</kbd>+<kbd>Enter</kbd> runs the selection or the current statement. Add <kbd>Shift</kbd> to run all.{' '}
            {severalHint(isTransaction)}
          </p>
        </section>
        <section className="panel sql-results" aria-label="Results">
          {error !== null && (
            <ErrorAlert
              error={error}
              action={
                <Button variant="default" onClick={reload}>
                  Retry
                </Button>
              }
            />
          )}
          {run ? (
            <RunView
              key={current.id}
              run={run}
              onStop={() => void stopRun(connection, current.id)}
              onShow={show}
              onPromote={async id => {
                await connection.request<PromoteAnswer>('/cluster/promote', { method: 'POST', body: { id } })
                await start(current.id, resumed(run, run.target))
              }}
              onGoOffline={() => {
                change(current.id, { consistency: 'tentative' })
                void start(current.id, resumed(run, { ...run.target, consistency: 'tentative' }))
              }}
              onResume={base => void start(current.id, resumed(run, { ...run.target, base }))}
            />
          ) : (
            <StartPanel past={history.past} saved={saved.queries} database={databases.find(d => d.name === current.database)} />
          )}
        </section>
      </div>
      {dangerous && (
        <DangerDialog
          dangers={dangerous.dangers}
          target={dangerous.run.target}
          onConfirm={() => void start(dangerous.tabId, dangerous.run)}
          onClose={() => setDangerous(null)}
        />
      )}
      {dialog === 'library' && (
        <LibraryDrawer
          history={history}
          saved={saved}
          onClose={() => setDialog(null)}
          onOpen={({ text, database, name }) => {
            open({ text, database, ...(name !== undefined && { name }) })
            setDialog(null)
          }}
        />
      )}
      {dialog === 'save' && (
        <SaveDialog
          name={current.name}
          text={current.text}
          database={current.database}
          saved={saved}
          onClose={() => setDialog(null)}
          onSaved={name => change(current.id, { name })}
        />
      )}
    </Page>
  )
}

function severalHint(isTransaction: boolean): string {
  return isTransaction
    ? 'All statements run in one transaction.'
    : 'Each statement is committed separately, unless they are between BEGIN and COMMIT.'
}

/** The part of the text that caused the error of a failed statement. */
function faultOf({ statement, outcome }: StatementRun): Span | null {
  if (outcome.kind !== 'failed' || !(outcome.error instanceof ApiError) || outcome.error.code === 'not_master') {
    return null
  }

  const place = errorPlace(outcome.error.problem.detail, statement.text)
  return place ? { from: statement.from + place.from, to: statement.from + place.to } : { from: statement.from, to: statement.to }
}
