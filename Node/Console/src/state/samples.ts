import { useEffect, useState } from 'react'
import type { Sample, SamplesAnswer } from '../api/types'
import { useConnection, useConnectionState } from './cluster'

/** The time span of the charts. Nodes keep a sample for each second of it. */
export const windowS = 60 * 60

const pollMs = 1000

/** The cluster's load in the last hour, from the connected node, and the error if it cannot be updated. */
export function useSamples(): { samples: readonly Sample[]; error: unknown } {
  const connection = useConnection()
  const base = useConnectionState('base')
  const isLive = useConnectionState('phase') === 'live'
  const [samples, setSamples] = useState<readonly Sample[]>([])
  const [error, setError] = useState<unknown>(null)
  useEffect(() => {
    setError(null)
    if (base === null || !isLive) {
      return
    }

    const abort = new AbortController()
    let timer: ReturnType<typeof setTimeout> | undefined
    let known: Sample[] = []
    const poll = async () => {
      try {
        const path = `/cluster/samples?after_ms=${known.at(-1)?.time_ms ?? 0}`
        const answer = await connection.request<SamplesAnswer>(path, { base, signal: abort.signal })
        known = [...known, ...answer.samples].slice(-windowS)
        setSamples(known)
        setError(null)
      } catch (e) {
        if (!abort.signal.aborted) {
          setError(e)
        }
      }

      if (!abort.signal.aborted) {
        timer = setTimeout(() => void poll(), pollMs)
      }
    }
    void poll()
    return () => {
      abort.abort()
      clearTimeout(timer)
    }
  }, [connection, base, isLive])
  return { samples, error }
}
