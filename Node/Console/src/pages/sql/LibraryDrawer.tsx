import { ActionIcon, Button, Drawer, Group, Tabs, Text } from '@mantine/core'
import { useEffect, useState, type ReactNode } from 'react'
import type { SavedQuery } from '../../api/types'
import { ConfirmDialog } from '../../components/ConfirmDialog'
import { EmptyState } from '../../components/EmptyState'
import { ErrorAlert } from '../../components/ErrorAlert'
import { formatTime } from '../../format'
import { TrashIcon } from '../../icons'
import type { QueryHistory } from '../../state/queryHistory'
import { useSession } from '../../state/session'
import type { SavedQueries } from './useSavedQueries'

interface LibraryDrawerProps {
  history: QueryHistory
  saved: SavedQueries
  onOpen: (query: { text: string; database: string; name?: string }) => void
  onClose: () => void
}

/** The query history and the saved queries. */
export function LibraryDrawer({ history, saved, onOpen, onClose }: LibraryDrawerProps) {
  const [isClearing, setClearing] = useState(false)
  return (
    <Drawer opened onClose={onClose} position="right" size="md" title="Queries" closeButtonProps={{ 'aria-label': 'Close' }}>
      <Tabs defaultValue="history" keepMounted={false}>
        <Tabs.List mb="xs">
          <Tabs.Tab value="history">History</Tabs.Tab>
          <Tabs.Tab value="saved">Saved</Tabs.Tab>
        </Tabs.List>
        <Tabs.Panel value="history">
          {history.past.length === 0 ? (
            <EmptyState title="No queries yet">Queries that you run appear here. They are stored in this browser only.</EmptyState>
          ) : (
            <>
              <Group justify="flex-end">
                <Button variant="subtle" color="red" onClick={() => setClearing(true)}>
                  Clear history
                </Button>
              </Group>
              {history.past.map(p => (
                <Item key={`${p.time} ${p.text}`} text={p.text} onOpen={() => onOpen(p)}>
                  {formatTime(new Date(p.time).toISOString())} · {p.database}
                  {!p.isGood && <span className="bad-text"> · failed</span>}
                </Item>
              ))}
            </>
          )}
        </Tabs.Panel>
        <Tabs.Panel value="saved">
          <SavedList saved={saved} onOpen={({ name, query, database }) => onOpen({ name, text: query, database })} />
        </Tabs.Panel>
      </Tabs>
      {isClearing && (
        <ConfirmDialog
          title="Clear history?"
          action="Clear"
          isDangerous
          onClose={() => setClearing(false)}
          onConfirm={() => Promise.resolve(history.clear())}
        >
          This deletes the query history from this browser. Saved queries are not deleted.
        </ConfirmDialog>
      )}
    </Drawer>
  )
}

function SavedList({ saved, onOpen }: { saved: SavedQueries; onOpen: (query: SavedQuery) => void }) {
  const mayChange = useSession().can('write')
  const [doomed, setDoomed] = useState<SavedQuery | null>(null)
  // Other users may have changed them.
  useEffect(saved.reload, [saved.reload])
  return (
    <>
      <ErrorAlert error={saved.error} />
      {saved.queries.length === 0 && saved.error === null && (
        <EmptyState title="No saved queries">
          Click Save above the editor to save a query in the cluster. All users of its database can open it.
        </EmptyState>
      )}
      {saved.queries.map(s => (
        <Group key={`${s.database} ${s.name}`} gap={4} wrap="nowrap" align="flex-start">
          <Item text={s.query} onOpen={() => onOpen(s)}>
            <b>{s.name}</b> · {s.database}
          </Item>
          {mayChange && (
            <ActionIcon variant="subtle" color="gray" aria-label={`Delete ${s.name}`} onClick={() => setDoomed(s)}>
              <TrashIcon size={16} />
            </ActionIcon>
          )}
        </Group>
      ))}
      {doomed && (
        <ConfirmDialog
          title={`Delete "${doomed.name}"?`}
          action="Delete"
          isDangerous
          onClose={() => setDoomed(null)}
          onConfirm={() => saved.remove(doomed)}
        >
          This deletes the saved query for all users.
        </ConfirmDialog>
      )}
    </>
  )
}

function Item({ text, onOpen, children }: { text: string; onOpen: () => void; children: ReactNode }) {
  return (
    <button type="button" className="sql-library-item" onClick={onOpen}>
      <Text size="xs" c="dimmed" component="span" display="block">
        {children}
      </Text>
      <code>{text}</code>
    </button>
  )
}
