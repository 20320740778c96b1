import type { MouseEvent } from 'react'

/**
 * Cancels the second click of a double click, and returns true if it was one. Disabling a button while it is busy is not enough, because
 * the response to the first click can arrive before the second one.
 */
export function cancelSecondClick(event: MouseEvent): boolean {
  if (event.detail > 1) {
    event.preventDefault()
  }

  return event.detail > 1
}
