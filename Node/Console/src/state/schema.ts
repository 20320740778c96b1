import { useSyncExternalStore } from 'react'

let round = 0
const listeners = new Set<() => void>()

/** Reloads all lists of databases and tables. */
export function reloadSchema(): void {
  round++
  listeners.forEach(listener => listener())
}

/** A number that changes when the schema must be loaded again. */
export function useSchemaRound(): number {
  return useSyncExternalStore(subscribe, () => round)
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener)
  return () => listeners.delete(listener)
}
