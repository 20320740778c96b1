import { useMemo, useSyncExternalStore } from 'react'
import { Store } from '../state/store'

type Check<T> = (value: unknown) => value is T

/** Changes whenever this or another browser tab has written to localStorage. */
const version = new Store(0)
window.addEventListener('storage', () => version.set(version.value + 1))

/** The JSON that localStorage has rejected because it is full or disabled, by key. It is lost when the page closes. */
const unsaved = new Map<string, string>()

/**
 * A value in localStorage, which all browser tabs share.
 * @param initial The value to use if there is no valid saved one.
 * @param isValid Checks the saved value, which may be from another version of the page.
 * @returns The value, and a function like `changeStored`.
 */
export function useStored<T>(key: string, initial: T, isValid: Check<T>): [T, (change: (value: T) => T) => void] {
  const json = useSyncExternalStore(version.subscribe, () => jsonOf(key))
  const value = useMemo(() => parseStored(json, isValid) ?? initial, [json])
  return [value, change => changeStored(key, initial, isValid, change)]
}

/** Changes a value in localStorage. `change` gets the saved value, so that the changes of other browser tabs are kept. */
export function changeStored<T>(key: string, initial: T, isValid: Check<T>, change: (value: T) => T): void {
  const json = JSON.stringify(change(readStored(key, isValid) ?? initial))
  try {
    localStorage.setItem(key, json)
    unsaved.delete(key)
  } catch {
    unsaved.set(key, json)
  }

  version.set(version.value + 1)
}

/** Reads a value from localStorage. Null if there is none, or if it is invalid. */
export function readStored<T>(key: string, isValid: Check<T>): T | null {
  return parseStored(jsonOf(key), isValid)
}

/** Deletes a value from localStorage. */
export function removeStored(key: string): void {
  unsaved.delete(key)
  localStorage.removeItem(key)
  version.set(version.value + 1)
}

/** Parses a saved value. Null if there is none, or if it is invalid. */
export function parseStored<T>(json: string | null, isValid: Check<T>): T | null {
  try {
    const value: unknown = JSON.parse(json ?? 'null')
    return isValid(value) ? value : null
  } catch {
    return null
  }
}

function jsonOf(key: string): string | null {
  try {
    return unsaved.get(key) ?? localStorage.getItem(key)
  } catch {
    return null
  }
}

/** Creates a check for arrays of objects with these fields and types. */
export function isArrayOf<T>(fields: {
  [K in keyof T]-?: ('string' | 'number' | 'boolean' | 'object')[]
}): (value: unknown) => value is T[] {
  const isItem = (item: unknown) =>
    typeof item === 'object' &&
    item !== null &&
    Object.entries<string[]>(fields).every(([name, types]) => types.includes(typeof (item as Record<string, unknown>)[name]))
  return (value): value is T[] => Array.isArray(value) && value.every(isItem)
}
