import { useEffect, useRef } from 'react'
import { linkedQueryOf, sqlHrefOf, type LinkedQuery } from '../../components/sqlLink'
import { follow, updateUrlSoon, useParams } from '../../state/route'
import type { Tabs } from './useTabs'

/** Longer queries are not in the URL: they would slow down the browser, and messengers would cut the link. */
const charsMax = 8000

/**
 * Keeps the query of the current tab in the URL, so that it can be shared and the back button returns to the previous tab. If the URL
 * changes to a query that is not in a tab, it opens one.
 */
export function useQueryLink({ tabs, current, choose, open }: Tabs): void {
  const params = useParams()
  /** The URL parameters that were handled, and the tab whose query is in the URL. */
  const handled = useRef<{ params: URLSearchParams | null; tab: string | null }>({ params: null, tab: null })
  /** The last URL written here. */
  const written = useRef('')
  const { id, text, database } = current
  useEffect(() => {
    if (params !== handled.current.params) {
      handled.current.params = params
      const wanted = linkedQueryOf(params)
      if (wanted && window.location.hash !== written.current && !isSame(wanted, current)) {
        const tab = tabs.find(t => isSame(wanted, t))
        handled.current.tab = null
        written.current = ''
        if (tab) {
          choose(tab.id)
        } else {
          open(wanted)
        }

        return undefined
      }
    }

    const href = sqlHrefOf({ text: text.length > charsMax ? '' : text, database })
    const write = (isReplacing: boolean) => {
      written.current = href
      handled.current.tab = id
      if (href !== window.location.hash) {
        follow(href, isReplacing)
      }
    }
    if (handled.current.tab !== null && handled.current.tab !== id) {
      write(false)
      return undefined
    }

    return updateUrlSoon(() => write(true))
    // The other values only change together with these.
  }, [params, id, text, database])
}

function isSame(a: LinkedQuery, b: LinkedQuery): boolean {
  return a.text === b.text && a.database === b.database
}
