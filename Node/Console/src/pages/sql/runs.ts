import { notifications } from '@mantine/notifications'
import { useEffect } from 'react'
import { cancelWrite } from '../../api/cancelWrite'
import { originOf, originsOf, type Connection } from '../../api/connection'
import { describe } from '../../api/errors'
import { isPageAt } from '../../api/origins'
import { addToHistory } from '../../state/queryHistory'
import { keepPageWhile } from '../../state/reload'
import { reloadSchema } from '../../state/schema'
import { onSignOut } from '../../state/session'
import { Store, useStore } from '../../state/store'
import { changesSchema, execute, isRunning, isUnreachable, needsMaster, resumed, scriptOf, type Run, type RunControl } from './run'

// Runs belong to the browser tab, not to the SQL page, so they continue while the user is on another page.

/** The last run of each editor tab. */
const runs = new Store<ReadonlyMap<string, Run>>(new Map())
const controls = new Map<string, RunControl>()

/** The editor tab whose run the user sees. */
let shownTabId: string | null = null

window.addEventListener('beforeunload', event => [...runs.value.values()].some(isRunning) && event.preventDefault())
keepPageWhile(() => runs.value.size > 0)

onSignOut(() => {
  controls.forEach(control => control.request.abort())
  controls.clear()
  runs.set(new Map())
})

/** The last run of an editor tab. The failures of all other runs are shown as notifications. */
export function useRun(tabId: string): Run | undefined {
  useEffect(() => {
    shownTabId = tabId
    return () => {
      shownTabId = null
    }
  }, [tabId])
  return useStore(runs).get(tabId)
}

/**
 * Sends the waiting statements of a run, which replaces the last one of its editor tab.
 * @param mayChangeSchema True to send the statements to the master if another node rejects a schema change.
 */
export async function startRun(connection: Connection, tabId: string, begun: Run, mayChangeSchema: boolean): Promise<void> {
  const control: RunControl = { request: new AbortController(), isStopped: false }
  controls.set(tabId, control)
  const show = (changed: Run) => {
    if (controls.get(tabId) === control) {
      runs.set(new Map(runs.value).set(tabId, changed))
    }
  }
  let ended = await execute(connection, begun, control, show)
  const { cluster } = connection.state
  const master = isPageAt(originsOf(cluster)) ? cluster?.nodes.find(n => n.role === 'master' && n.reachable) : undefined
  if (needsMaster(ended) && mayChangeSchema && !control.isStopped && master && originOf(master.address) !== ended.target.base) {
    const again = { ...resumed(ended, { ...ended.target, base: originOf(master.address) }), isSentToMaster: true }
    const atMaster = await execute(connection, again, control, show)
    if (isUnreachable(atMaster)) {
      // The master has just failed. The first error offers to promote another node.
      show(ended)
    } else {
      ended = atMaster
    }
  }

  if (controls.get(tabId) !== control) {
    return
  }

  controls.delete(tabId)
  const failure = ended.statements.map(s => s.outcome).find(outcome => outcome.kind === 'failed')
  addToHistory({
    text: scriptOf(ended),
    database: ended.target.database,
    time: Date.now(),
    isGood: ended.statements.every(s => s.outcome.kind === 'done'),
  })
  if (changesSchema(ended)) {
    reloadSchema()
  }

  if (failure && shownTabId !== tabId && !control.isStopped) {
    notifications.show({ color: 'red', title: 'A run on the SQL page failed', message: describe(failure.error).detail, autoClose: false })
  }
}

/** Cancels the running statement of an editor tab, and skips the remaining ones. */
export async function stopRun(connection: Connection, tabId: string): Promise<void> {
  const control = controls.get(tabId)
  const running = runs.value.get(tabId)?.statements.find(s => s.outcome.kind === 'running')
  if (control && running) {
    control.isStopped = true
    if (!(await cancelWrite(connection, running.id))) {
      control.request.abort()
    }
  }
}

/** Frees the results of a closed editor tab. A run that has not ended continues. */
export function forgetRun(tabId: string): void {
  if (!controls.has(tabId)) {
    runs.set(new Map([...runs.value].filter(([id]) => id !== tabId)))
  }
}
