import { useSyncExternalStore } from 'react'
import { changeStored, isArrayOf, parseStored, readStored, useStored } from '../../components/useStored'
import { newId } from '../../components/newId'
import { onSignOut } from '../../state/session'
import { Store } from '../../state/store'
import type { Consistency } from './run'

/** An editor tab and its target. */
export interface SqlTab {
  readonly id: string
  /** The name of the saved query, or empty. */
  readonly name: string
  readonly text: string
  readonly database: string
  /** The id of a node, or null for the connected one. */
  readonly node: number | null
  readonly consistency: Consistency
}

export interface Tabs {
  readonly tabs: readonly SqlTab[]
  readonly current: SqlTab
  choose(id: string): void
  /** Opens a tab. If it has content and the current tab is empty, replaces that one. */
  open(content?: Partial<SqlTab>): void
  change(id: string, content: Partial<SqlTab>): void
  close(id: string): void
  /** The tabs with text that were closed last in this browser, newest first. */
  readonly closed: readonly SqlTab[]
  reopen(tab: SqlTab): void
}

const isTabs = isArrayOf<SqlTab>({
  id: ['string'],
  name: ['string'],
  text: ['string'],
  database: ['string'],
  node: ['number', 'object'],
  consistency: ['string'],
})

// Each browser tab has its own editor tabs, so that no other one can change them. They are in sessionStorage, which survives a reload.
// localStorage has those of all browser tabs, and a new browser tab starts with them.
const tabsKey = 'distdb.sql.tabs'
const currentKey = 'distdb.sql.tab'
const closedKey = 'distdb.sql.closed'
const closedMax = 20

interface Workspace {
  readonly tabs: readonly SqlTab[]
  readonly currentId: string | null
}

/** The tabs when the SQL page was opened first, and after the last change. Null until then. */
let loaded: Workspace | null = null
const workspace = new Store<Workspace | null>(null)

onSignOut(() => {
  loaded = null
  workspace.set(null)
})

// Another browser tab may have changed or closed its copy of a tab that is still open here. Only signing out removes the key.
window.addEventListener('storage', ({ key }) => {
  if (key === tabsKey && loaded !== null && localStorage.getItem(key) !== null) {
    share([], ownTabs().tabs)
  }
})

/** The editor tabs of this browser tab. */
export function useTabs(): Tabs {
  const { tabs, currentId } = useSyncExternalStore(workspace.subscribe, ownTabs)
  const [closed, setClosed] = useStored<SqlTab[]>(closedKey, [], isTabs)
  const current = tabs.find(t => t.id === currentId) ?? tabs[0]!
  const open = (content?: Partial<SqlTab>) => {
    const tab = { ...newTab(), database: current.database, node: current.node, ...content }
    const isReplaced = content !== undefined && !hasText(current)
    save(isReplaced ? tabs.map(t => (t === current ? tab : t)) : [...tabs, tab], tab.id)
  }
  return {
    tabs,
    current,
    closed,
    choose: id => save(ownTabs().tabs, id),
    open,
    change: (id, content) =>
      save(
        ownTabs().tabs.map(t => (t.id === id ? { ...t, ...content } : t)),
        ownTabs().currentId,
      ),
    close: id => {
      const tab = tabs.find(t => t.id === id)!
      if (hasText(tab)) {
        setClosed(all => [tab, ...all.filter(t => !isSame(t, tab))].slice(0, closedMax))
      }

      const rest = tabs.filter(t => t !== tab)
      const kept = rest.length > 0 ? rest : [newTab()]
      save(kept, tab === current ? kept[Math.max(0, tabs.indexOf(current) - 1)]!.id : current.id)
    },
    reopen: tab => {
      // With its id, the tab shows its run again.
      open(tabs.some(t => t.id === tab.id) ? { ...tab, id: newId() } : tab)
      setClosed(all => all.filter(t => !isSame(t, tab)))
    },
  }
}

function ownTabs(): Workspace {
  return workspace.value ?? (loaded ??= load())
}

function load(): Workspace {
  // A new browser tab begins with current reads, because the user may not remember an earlier choice of local ones.
  const adopt = (tab: SqlTab): SqlTab => ({ ...tab, id: newId(), consistency: tab.consistency === 'local' ? 'leased' : tab.consistency })
  const tabs = parseStored(sessionStorage.getItem(tabsKey), isTabs) ?? (readStored(tabsKey, isTabs) ?? []).map(adopt)
  return { tabs: tabs.length > 0 ? tabs : [newTab()], currentId: sessionStorage.getItem(currentKey) ?? tabs.at(-1)?.id ?? null }
}

function save(tabs: readonly SqlTab[], currentId: string | null): void {
  share(ownTabs().tabs, tabs)
  workspace.set({ tabs, currentId })
  try {
    sessionStorage.setItem(currentKey, currentId ?? '')
    sessionStorage.setItem(tabsKey, JSON.stringify(tabs))
  } catch {
    // The texts are too large, so a reload must not return to earlier ones.
    sessionStorage.removeItem(tabsKey)
  }
}

/** Replaces the earlier tabs of this browser tab in localStorage, and keeps all others. */
function share(before: readonly SqlTab[], after: readonly SqlTab[]): void {
  changeStored<SqlTab[]>(tabsKey, [], isTabs, stored => {
    const updated = stored.flatMap(tab => {
      const own = before.find(t => isSame(t, tab))
      return own ? after.filter(t => t.id === own.id) : [tab]
    })
    return [...updated, ...after].filter((tab, i, all) => hasText(tab) && all.findIndex(t => isSame(t, tab)) === i)
  })
}

function hasText({ text }: SqlTab): boolean {
  return text.trim() !== ''
}

function isSame(a: SqlTab, b: SqlTab): boolean {
  return a.text === b.text && a.database === b.database
}

const titleChars = 24

/** The title of a tab: its name, or the beginning of its text. */
export function titleOf({ name, text }: SqlTab): string {
  const begin = text.trim().replace(/^--\s*(\S.*)[^]*/, '$1').replace(/\s+/g, ' ')
  return name !== '' ? name : begin === '' ? 'New query' : begin.length > titleChars ? `${begin.slice(0, titleChars)}…` : begin
}

function newTab(): SqlTab {
  return { id: newId(), name: '', text: '', database: 'main', node: null, consistency: 'leased' }
}
