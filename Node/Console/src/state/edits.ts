import { useSyncExternalStore } from 'react'
import { parseJson, toJson } from '../api/json'
import type { SqlValue } from '../api/types'
import { isArrayOf } from '../components/useStored'
import { Store } from './store'

/** The unsaved values of a row, or its unsaved deletion. */
export interface RowEdit {
  readonly database: string
  readonly table: string
  /** The stored primary key. */
  readonly key: Readonly<Record<string, SqlValue>>
  /** The changed columns: the value when the user changed it first, and the new one. */
  readonly before: Readonly<Record<string, SqlValue>>
  readonly after: Readonly<Record<string, SqlValue>>
  /** True if the row is to be deleted. Then `before` has the values that the user saw, and `after` is empty. */
  readonly isDeleted: boolean
}

/** The row of a value. */
export type RowPlace = Pick<RowEdit, 'database' | 'table' | 'key'>

interface EditsState {
  readonly edits: ReadonlyMap<string, RowEdit>
  /** How often this page has saved edits. */
  readonly saveCount: number
}

// In sessionStorage, which belongs to this tab and survives a reload.
const storageKey = 'distdb.edits'

/** The unsaved changes of this tab to rows of all tables. */
class PendingEdits {
  #state: EditsState = { edits: stored(), saveCount: 0 }
  #listeners = new Set<() => void>()

  constructor() {
    this.#warnOnLeaving()
  }

  get state(): EditsState {
    return this.#state
  }

  readonly subscribe = (listener: () => void): (() => void) => {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Changes a value. Changing it back to the stored one removes the edit. */
  change(place: RowPlace, column: string, storedValue: SqlValue, value: SqlValue): void {
    const id = idOf(place)
    const edits = new Map(this.#state.edits)
    const { before = {}, after = {} } = edits.get(id) ?? {}
    if (!isSame(storedValue, value)) {
      const { database, table, key } = place
      const values = { before: { [column]: storedValue, ...before }, after: { ...after, [column]: value } }
      edits.set(id, { database, table, key, ...values, isDeleted: false })
    } else if (Object.keys(after).some(name => name !== column)) {
      edits.set(id, { ...edits.get(id)!, before: without(before, column), after: without(after, column) })
    } else {
      edits.delete(id)
    }

    this.#set({ edits })
  }

  /** Marks rows for deletion, which replaces their other edits. */
  remove(rows: readonly (RowPlace & Pick<RowEdit, 'before'>)[]): void {
    const deletions = rows.map(row => [idOf(row), { ...row, after: {}, isDeleted: true }] as const)
    this.#set({ edits: new Map([...this.#state.edits, ...deletions]) })
  }

  /** Removes the edits of rows, because they were discarded. */
  discard(places: readonly RowPlace[]): void {
    const ids = new Set(places.map(idOf))
    this.#set({ edits: new Map([...this.#state.edits].filter(([id]) => !ids.has(id))) })
  }

  /** Removes edits that were saved. What the user has changed in their rows since then remains unsaved. */
  finish(saved: readonly RowEdit[]): void {
    const done = new Map(saved.map(edit => [idOf(edit), edit]))
    const rest = [...this.#state.edits].flatMap(([id, edit]) => (done.has(id) ? (restOf(edit, done.get(id)!) ?? []) : edit))
    this.#set({ edits: new Map(rest.map(edit => [idOf(edit), edit])), saveCount: this.#state.saveCount + 1 })
  }

  #set(change: Partial<EditsState>): void {
    this.#state = { ...this.#state, ...change }
    try {
      sessionStorage.setItem(storageKey, toJson([...this.#state.edits.values()]))
    } catch {
      // The edits are too large. Then only the browser's question protects them from a reload.
    }

    this.#warnOnLeaving()
    this.#listeners.forEach(listener => listener())
  }

  #warnOnLeaving(): void {
    if (this.#state.edits.size > 0) {
      window.addEventListener('beforeunload', ask)
    } else {
      window.removeEventListener('beforeunload', ask)
    }
  }
}

/** The unsaved changes of this tab. */
export function usePendingEdits(): EditsState {
  return useSyncExternalStore(pendingEdits.subscribe, () => pendingEdits.state)
}

/** The key of a row's edits. */
export function idOf({ database, table, key }: RowPlace): string {
  return toJson([database, table, key])
}

const isEdits = isArrayOf<RowEdit>({
  database: ['string'],
  table: ['string'],
  key: ['object'],
  before: ['object'],
  after: ['object'],
  isDeleted: ['boolean'],
})

function ask(event: BeforeUnloadEvent): void {
  event.preventDefault()
}

function stored(): Map<string, RowEdit> {
  try {
    const edits = parseJson(sessionStorage.getItem(storageKey) ?? '[]')
    return new Map(isEdits(edits) ? edits.map(edit => [idOf(edit), edit]) : [])
  } catch {
    // Another version of the page wrote something else.
    return new Map()
  }
}

/** What remains of a row's edit after an earlier state was saved. It expects the saved values, so as not to conflict with them. */
function restOf(edit: RowEdit, saved: RowEdit): RowEdit | null {
  if (saved.isDeleted) {
    return null
  }

  const stored = (values: RowEdit['before']) =>
    Object.fromEntries(Object.entries(values).map(([name, value]) => [name, Object.hasOwn(saved.after, name) ? saved.after[name]! : value]))
  const before = stored(edit.before)
  const after = Object.fromEntries(Object.entries(edit.after).filter(([name, value]) => !isSame(before[name]!, value)))
  return edit.isDeleted || Object.keys(after).length > 0 ? { ...edit, key: stored(edit.key), before, after } : null
}

function without(values: Readonly<Record<string, SqlValue>>, column: string): Record<string, SqlValue> {
  return Object.fromEntries(Object.entries(values).filter(([name]) => name !== column))
}

function isSame(a: SqlValue, b: SqlValue): boolean {
  return a === b || (typeof a === 'object' && typeof b === 'object' && a?.base64 === b?.base64)
}

export const pendingEdits = new PendingEdits()

/** True while the editor of a cell contains an invalid value. Nothing may be saved then. */
export const isEditorInvalid = new Store(false)
