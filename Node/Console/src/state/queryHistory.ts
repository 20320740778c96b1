import { changeStored, isArrayOf, readStored, useStored } from '../components/useStored'
import { follow, withParams } from './route'

/** A query that ran on the SQL page. */
export interface PastQuery {
  readonly text: string
  readonly database: string
  /** Milliseconds since 1970. */
  readonly time: number
  readonly isGood: boolean
}

export interface QueryHistory {
  /** Newest first. */
  readonly past: readonly PastQuery[]
  clear(): void
}

const key = 'distdb.sql.history'
const parameter = 'history'
const countMax = 200

/** Longer texts, such as dumps, would fill localStorage. */
const charsMax = 20_000

/** Browsers accept URLs of at least a million characters, and escaping can triple the length. */
const linkCharsMax = 200_000

const isPast = isArrayOf<PastQuery>({ text: ['string'], database: ['string'], time: ['number'], isGood: ['boolean'] })

/** The query history, stored in this browser. */
export function useQueryHistory(): QueryHistory {
  const [past, setPast] = useStored<PastQuery[]>(key, [], isPast)
  return { past, clear: () => setPast(() => []) }
}

/** Adds a query to the history. */
export function addToHistory(query: PastQuery): void {
  if (query.text.length <= charsMax) {
    changeStored(key, [], isPast, all => merged([query], all))
  }
}

/**
 * Adds the query history to a link to the console of another node. Browsers store data separately for each address, so it would be missing
 * there.
 */
export function withHistory(href: string): string {
  let chars = 0
  const recent = (readStored(key, isPast) ?? []).filter(query => (chars += JSON.stringify(query).length) <= linkCharsMax)
  return recent.length === 0 ? href : `${href}${href.includes('?') ? '&' : '?'}${parameter}=${encodeURIComponent(JSON.stringify(recent))}`
}

/** Stores the query history from the link that opened this page, and removes it from the URL. */
export function receiveHistory(): void {
  const { hash } = window.location
  const params = new URLSearchParams(hash.replace(/^[^?]*\??/, ''))
  const received = params.get(parameter)
  if (received === null) {
    return
  }

  params.delete(parameter)
  follow(withParams(hash.replace(/\?.*$/s, ''), params), true)
  try {
    const past: unknown = JSON.parse(received)
    // Any web site can link to this page. An invalid time would break the history, and a future one would stay on top.
    if (isPast(past) && past.every(({ time }) => time >= 0 && time <= Date.now())) {
      changeStored(key, [], isPast, all => merged(past, all))
    }
  } catch {
    // The link was cut off. The page works without the history.
  }
}

/** Combines two histories. The first one has precedence. */
function merged(some: readonly PastQuery[], others: readonly PastQuery[]): PastQuery[] {
  const isNew = (query: PastQuery) => some.every(s => s.text !== query.text || s.database !== query.database)
  return [...some, ...others.filter(isNew)].sort((a, b) => b.time - a.time).slice(0, countMax)
}
