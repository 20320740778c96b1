import { Button, Skeleton } from '@mantine/core'
import { useState } from 'react'
import { EmptyState } from '../../components/EmptyState'
import { ErrorAlert } from '../../components/ErrorAlert'
import { Page } from '../../components/Page'
import { RestoreDialog } from '../backups/RestoreDialog'
import { EntryDialog } from './EntryDialog'
import { conditionsOf, useLogFilters } from './filters'
import { LogFilterBar } from './LogFilterBar'
import { LogList } from './LogList'
import { useLog, type LogEntry } from './useLog'
import './history.css'

/** The live query log of the cluster. */
export default function HistoryPage() {
  const { filters, typed, type } = useLogFilters()
  const [isPaused, setPaused] = useState(false)
  const [opened, setOpened] = useState<LogEntry | null>(null)
  const [undone, setUndone] = useState<LogEntry | null>(null)
  const { entries, error, loadOlder, reload } = useLog(filters, isPaused)
  const isFiltered = conditionsOf(filters).conditions.length > 0
  return (
    <Page
      title="Query log"
      description="All writes to the cluster, and reads if the nodes record them."
      actions={
        <Button variant={isPaused ? 'filled' : 'default'} w={96} aria-pressed={isPaused} onClick={() => setPaused(!isPaused)}>
          {isPaused ? 'Resume' : 'Pause'}
        </Button>
      }
    >
      <div className="log-page">
        <section className="panel" aria-label="Filters">
          <LogFilterBar filters={typed} onChange={type} />
        </section>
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
        <section className="panel log-panel" aria-label="Queries">
          {entries === null ? (
            <Skeleton height={200} m="sm" w="auto" />
          ) : entries.length === 0 ? (
            <EmptyState title={isFiltered ? 'No matching queries' : 'No queries yet'}>
              {isFiltered
                ? 'Change or clear the filters. Client, table and operation must match exactly.'
                : 'New writes appear here automatically, unless the cluster runs with --history off.'}
            </EmptyState>
          ) : (
            <LogList key={JSON.stringify(filters)} entries={entries} onOpen={setOpened} onEnd={loadOlder} />
          )}
        </section>
      </div>
      {opened && !undone && <EntryDialog entry={opened} onUndo={() => setUndone(opened)} onClose={() => setOpened(null)} />}
      {undone && <RestoreDialog backup={null} undone={undone} onClose={() => setUndone(null)} />}
    </Page>
  )
}
