import { useSyncExternalStore } from 'react'

let current: File | null = null
const listeners = new Set<() => void>()

/** Opens the import dialog for a file; null closes it. */
export function importFile(file: File | null): void {
  current = file
  listeners.forEach(listener => listener())
}

/** Lets the user choose a file, and opens the import dialog for it. Call it in a click handler. */
export function chooseImportedFile(): void {
  const input = document.createElement('input')
  input.type = 'file'
  input.accept = '.csv,.tsv,.txt,.sql,.db,.sqlite,.sqlite3,.tar'
  input.onchange = () => importFile(input.files![0] ?? null)
  input.click()
}

/** The file in the import dialog, or null if it is closed. */
export function useImportedFile(): File | null {
  return useSyncExternalStore(subscribe, () => current)
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener)
  return () => listeners.delete(listener)
}
