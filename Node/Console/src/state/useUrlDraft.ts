import { useEffect, useState } from 'react'
import { follow, updateUrlSoon, useParams } from './route'

/**
 * Input of the user that becomes part of the URL after a short delay. Null if the URL is up to date.
 * @param hrefWith The link with the input.
 */
export function useUrlDraft<T>(hrefWith: (draft: T) => string): [T | null, (draft: T) => void] {
  const params = useParams()
  const [draft, setDraft] = useState<T | null>(null)
  useEffect(() => setDraft(null), [params])
  useEffect(() => {
    if (draft === null) {
      return undefined
    }

    return updateUrlSoon(() => follow(hrefWith(draft), true))
  }, [draft])
  return [draft, setDraft]
}
