import { useState } from 'react'

interface Action {
  readonly isBusy: boolean
  /** The error of the last run, or null. */
  readonly error: unknown
  /** Runs the action. An exception becomes `error`. */
  run(action: () => Promise<unknown>): Promise<void>
  forgetError(): void
}

/** The state of an asynchronous action that the user starts. */
export function useAction(): Action {
  const [isBusy, setBusy] = useState(false)
  const [error, setError] = useState<unknown>(null)
  const run = async (action: () => Promise<unknown>) => {
    setBusy(true)
    setError(null)
    try {
      await action()
    } catch (e) {
      setError(e)
    } finally {
      setBusy(false)
    }
  }
  return { isBusy, error, run, forgetError: () => setError(null) }
}
