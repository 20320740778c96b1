import { useEffect } from 'react'
import { hasUnsettledWrites } from '../api/writeIds'

const conditions = [hasUnsettledWrites]

/** Prevents automatic reloads while a condition holds, because some state exists only in memory. */
export function keepPageWhile(condition: () => boolean): void {
  conditions.push(condition)
}

/** While `isNeeded` is true, the browser asks before it leaves or reloads the page, and the console does not reload itself. */
export function useLeaveWarning(isNeeded: boolean): void {
  useEffect(() => {
    if (!isNeeded) {
      return undefined
    }

    const abort = new AbortController()
    window.addEventListener('beforeunload', event => event.preventDefault(), { signal: abort.signal })
    return () => abort.abort()
  }, [isNeeded])
}

/** Reloads the page, unless the user would lose anything or be interrupted. */
export function reloadIfHarmless(): void {
  const wouldBrowserAsk = !window.dispatchEvent(new Event('beforeunload', { cancelable: true }))
  if (!wouldBrowserAsk && !conditions.some(holds => holds()) && !isInUse()) {
    location.reload()
  }
}

/** True if the page has an open dialog or notification, a filled-in field, or the cursor in an editor. */
function isInUse(): boolean {
  const fields = document.querySelectorAll<HTMLInputElement>(
    'main textarea, main input:not([readonly], [type=checkbox], [type=radio], [type=hidden])',
  )
  return (
    [...fields].some(field => field.value !== '') ||
    document.querySelector('[role=dialog], .mantine-Notification-root, [contenteditable]:focus') !== null
  )
}
