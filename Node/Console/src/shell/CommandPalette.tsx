import { useComputedColorScheme, useMantineColorScheme } from '@mantine/core'
import { Spotlight, spotlight, type SpotlightActionData, type SpotlightActionGroupData } from '@mantine/spotlight'
import '@mantine/spotlight/styles.css'
import { useEffect } from 'react'
import type { SavedQuery } from '../api/types'
import { sqlHrefOf } from '../components/sqlLink'
import { SearchIcon } from '../icons'
import { useConnection, useConnectionState, useNodes } from '../state/cluster'
import { chooseImportedFile } from '../state/imports'
import { useDatabases, useGet } from '../state/request'
import { follow, hrefOf, lastHrefOf, withParams } from '../state/route'
import { useSession } from '../state/session'

const pages = {
  cluster: 'Cluster',
  sql: 'SQL',
  data: 'Data',
  activity: 'Activity',
  statements: 'Statements',
  outbox: 'Outbox',
  operations: 'Operations',
  master: 'Master',
  tokens: 'Tokens',
  backups: 'Backups',
  history: 'Query log',
}

interface CommandPaletteProps {
  onClose: () => void
  /** Opens the list of keyboard shortcuts. */
  onShortcuts: () => void
}

/** Searches tables, pages and commands. */
export default function CommandPalette({ onClose, onShortcuts }: CommandPaletteProps) {
  const connection = useConnection()
  const current = useConnectionState('node')
  const nodes = useNodes()
  const mayChange = useSession().can('schema')
  const { mayOpen } = useSession()
  const { data } = useDatabases()
  const { data: saved } = useGet<{ queries: SavedQuery[] }>('/saved-queries')
  const { setColorScheme } = useMantineColorScheme()
  const isDark = useComputedColorScheme('light') === 'dark'
  useEffect(() => spotlight.open(), [])

  const databases = (data?.databases ?? []).filter(d => d.name !== 'history_query' && data!.hasTables(d.name))
  const link = (label: string, href: string, description?: string): SpotlightActionData => ({
    id: href,
    label,
    ...(description !== undefined && { description }),
    onClick: () => follow(href),
  })
  const view = (database: string, show: string) => withParams(hrefOf('data', database), new URLSearchParams({ show }))
  const command = (label: string, onClick: () => void): SpotlightActionData => ({ id: label, label, onClick })
  const actions: SpotlightActionGroupData[] = [
    {
      group: 'Tables',
      actions: databases.flatMap(d => d.tables.map(t => link(t.name, hrefOf('data', d.name, t.name), `${t.kind} in ${d.name}`))),
    },
    {
      group: 'Saved queries',
      actions: (saved?.queries ?? []).map(({ name, query: text, database }) =>
        link(name, sqlHrefOf({ text, database }), `query in ${database}`),
      ),
    },
    {
      group: 'Pages',
      actions: [
        ...Object.entries(pages)
          .filter(([path]) => mayOpen(path))
          .map(([path, title]) => link(title, lastHrefOf(path))),
        ...databases.map(d => link(`Diagram of ${d.name}`, view(d.name, 'diagram'))),
      ],
    },
    {
      group: 'Commands',
      actions: [
        ...(mayChange
          ? [
              command('Import a file', chooseImportedFile),
              ...databases.map(d => link(`New table in ${d.name}`, view(d.name, 'new'))),
            ]
          : []),
        ...nodes
          .filter(n => n.reachable && n.id !== current)
          .map(n => command(`Switch to node ${n.id}`, () => connection.moveTo(n.origin))),
        command(isDark ? 'Light theme' : 'Dark theme', () => setColorScheme(isDark ? 'light' : 'dark')),
        command('Keyboard shortcuts', onShortcuts),
      ],
    },
  ]
  return (
    <Spotlight
      actions={actions}
      shortcut={null}
      limit={30}
      scrollable
      maxHeight="min(32rem, 70vh)"
      highlightQuery
      nothingFound="Nothing found"
      onSpotlightClose={onClose}
      attributes={{ content: { 'aria-label': 'Search tables and commands' } }}
      // Otherwise, the selected entry has too little contrast.
      styles={{ actionDescription: { opacity: 1 } }}
      searchProps={{ placeholder: 'Search tables, pages and commands', 'aria-label': 'Search', leftSection: <SearchIcon size={18} /> }}
    />
  )
}
