import { AppShell, Burger, Center, Group, Loader, Text } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import { lazy, Suspense, useEffect, type ComponentType } from 'react'
import { ErrorBoundary } from './components/ErrorBoundary'
import {
  ActivityIcon,
  BackupsIcon,
  ClusterIcon,
  DataIcon,
  HistoryIcon,
  KeyIcon,
  MasterIcon,
  OperationsIcon,
  OutboxIcon,
  SqlIcon,
  StatementsIcon,
  type IconProps,
} from './icons'
import { ClusterPage } from './pages/cluster/ClusterPage'
import { SignInPage } from './pages/signin/SignInPage'
import { BackupNotice } from './shell/BackupNotice'
import { DropZone } from './shell/DropZone'
import { HeaderTools } from './shell/HeaderTools'
import { HealthSummary } from './shell/HealthSummary'
import { ConnectionNotice } from './shell/ConnectionNotice'
import { FreshnessNotice } from './shell/FreshnessNotice'
import { NewNodeNotice } from './shell/NewNodeNotice'
import { NewTokenNotice } from './shell/NewTokenNotice'
import { Logo } from './shell/Logo'
import { useConnectionState } from './state/cluster'
import { usePendingEdits } from './state/edits'
import { hrefOf, lastHrefOf, useRoute } from './state/route'
import { useSession } from './state/session'

interface PageEntry {
  path: string
  title: string
  Icon: ComponentType<IconProps>
  Page: ComponentType
}

// The largest page is last, so that it does not delay the others.
const loaders = {
  data: () => import('./pages/data/DataPage'),
  operations: () => import('./pages/operations/OperationsPage'),
  master: () => import('./pages/master/MasterPage'),
  tokens: () => import('./pages/tokens/TokensPage'),
  backups: () => import('./pages/backups/BackupsPage'),
  history: () => import('./pages/history/HistoryPage'),
  activity: () => import('./pages/activity/ActivityPage'),
  statements: () => import('./pages/activity/StatementsPage'),
  outbox: () => import('./pages/outbox/OutboxPage'),
  sql: () => import('./pages/sql/SqlPage'),
}

const pages: PageEntry[] = [
  { path: 'cluster', title: 'Cluster', Icon: ClusterIcon, Page: ClusterPage },
  { path: 'sql', title: 'SQL', Icon: SqlIcon, Page: lazy(loaders.sql) },
  { path: 'data', title: 'Data', Icon: DataIcon, Page: lazy(loaders.data) },
  { path: 'activity', title: 'Activity', Icon: ActivityIcon, Page: lazy(loaders.activity) },
  { path: 'statements', title: 'Statements', Icon: StatementsIcon, Page: lazy(loaders.statements) },
  { path: 'outbox', title: 'Outbox', Icon: OutboxIcon, Page: lazy(loaders.outbox) },
  { path: 'operations', title: 'Operations', Icon: OperationsIcon, Page: lazy(loaders.operations) },
  { path: 'master', title: 'Master', Icon: MasterIcon, Page: lazy(loaders.master) },
  { path: 'tokens', title: 'Tokens', Icon: KeyIcon, Page: lazy(loaders.tokens) },
  { path: 'backups', title: 'Backups', Icon: BackupsIcon, Page: lazy(loaders.backups) },
  { path: 'history', title: 'Query log', Icon: HistoryIcon, Page: lazy(loaders.history) },
]

/** The layout of all pages: navigation, cluster health and notices. */
export function App() {
  const phase = useConnectionState('phase')
  const [isMenuOpen, menu] = useDisclosure()
  const [path] = useRoute()
  const { edits } = usePendingEdits()
  const session = useSession()
  // Until the permissions are known, a link to a page must not show another one.
  const offered = pages.filter(p => session.mayOpen(p.path) || (p.path === path && session.access === null))
  const page = offered.find(p => p.path === path) ?? pages[0]!
  useEffect(menu.close, [path])
  useLoadAhead()
  return (
    <AppShell
      header={{ height: 48 }}
      navbar={{ width: 184, breakpoint: 'sm', collapsed: { mobile: !isMenuOpen } }}
      padding="md"
      transitionDuration={0}
    >
      <a href="#main" className="skip-link" onClick={focusMain}>
        Skip to main content
      </a>
      <AppShell.Header className="frame">
        <Group h="100%" px="md" gap="sm" wrap="nowrap" justify="space-between">
          <Group gap="sm" wrap="nowrap" miw={0}>
            <Burger
              opened={isMenuOpen}
              onClick={menu.toggle}
              hiddenFrom="sm"
              size="sm"
              aria-label={isMenuOpen ? 'Close menu' : 'Open menu'}
            />
            <Logo />
            <HealthSummary />
          </Group>
          <HeaderTools />
        </Group>
      </AppShell.Header>
      <AppShell.Navbar p="xs" className="frame" aria-label="Pages">
        {offered.map(({ path, title, Icon }) => (
          <a
            key={path}
            className="nav-link"
            href={path === page.path ? hrefOf(path) : lastHrefOf(path)}
            {...(path === page.path && { 'aria-current': 'page' as const })}
          >
            <Icon />
            {title}
            {path === 'data' && edits.size > 0 && <span className="nav-mark">{edits.size} unsaved</span>}
          </a>
        ))}
        <Text size="xs" c="dimmed" mt="auto" px={10} py={4}>
          <a href="/openapi/v1.json" target="_blank" rel="noreferrer" className="quiet-link">
            OpenAPI document
          </a>
        </Text>
      </AppShell.Navbar>
      <AppShell.Main id="main" tabIndex={-1} className="main">
        <ConnectionNotice />
        <FreshnessNotice />
        <NewNodeNotice />
        <NewTokenNotice />
        <BackupNotice />
        <DropZone />
        {phase === 'signed_out' ? (
          <SignInPage />
        ) : (
          <ErrorBoundary key={page.path}>
            <Suspense fallback={<Loading />}>
              <page.Page />
            </Suspense>
          </ErrorBoundary>
        )}
      </AppShell.Main>
    </AppShell>
  )
}

function Loading() {
  return (
    <Center h={200}>
      <Loader size="sm" aria-label="Loading" />
    </Center>
  )
}

/** The URL fragment selects the page, so a plain link to #main would leave it. */
function focusMain(event: React.MouseEvent) {
  event.preventDefault()
  document.getElementById('main')?.focus()
}

/** Loads all pages in advance, because the node that serves them may fail before they are opened. */
function useLoadAhead() {
  useEffect(() => {
    const load = () => Object.values(loaders).forEach(loader => void loader().catch(() => undefined))
    const handle = setTimeout(load, 300)
    return () => clearTimeout(handle)
  }, [])
}
