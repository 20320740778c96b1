import { useMemo, useSyncExternalStore } from 'react'

// The URL fragment selects the page and its content, so that every view has a link and the node only serves one file.

/** The parts of the current URL fragment: `#/data/main/users?page=2` is `['data', 'main', 'users']`. */
export function useRoute(): string[] {
  return partsOf(useHash())
}

/** The parameters of the current URL fragment: `page` for `#/data/main/users?page=2`. */
export function useParams(): URLSearchParams {
  const hash = useHash()
  return useMemo(() => new URLSearchParams(hash.replace(/^[^?]*\??/, '')), [hash])
}

/** The link to a page. */
export function hrefOf(...parts: string[]): string {
  return `#/${parts.map(encodeURIComponent).join('/')}`
}

/** A link with parameters. */
export function withParams(href: string, params: URLSearchParams): string {
  return params.size === 0 ? href : `${href}?${params}`
}

/** Opens a page. */
export function navigate(...parts: string[]): void {
  follow(hrefOf(...parts))
}

/** Waits for an action, and then opens the page that it returns, unless the user has gone elsewhere in the meantime. */
export async function navigateAfter(action: () => Promise<string[]>): Promise<void> {
  const { hash } = window.location
  const parts = await action()
  if (window.location.hash === hash) {
    navigate(...parts)
  }
}

/** Opens a link of this page. With `isReplacing`, the back button skips the current location. */
export function follow(href: string, isReplacing = false): void {
  if (isReplacing) {
    history.replaceState(null, '', href)
  } else {
    window.location.hash = href
  }

  // The browser's own event comes later, if at all. By then the user may have gone back, and would find a finished form still open.
  window.dispatchEvent(new HashChangeEvent('hashchange'))
}

/** Typing does not change the URL for each character, because browsers limit how often a page may do that. */
const typingDelayMs = 300

/**
 * Updates the URL after a short delay, unless it has changed by then: a page learns of a followed link only a moment later.
 * @returns A function that cancels the update.
 */
export function updateUrlSoon(update: () => void): () => void {
  const { hash } = window.location
  const timer = setTimeout(() => window.location.hash === hash && update(), typingDelayMs)
  return () => clearTimeout(timer)
}

// In sessionStorage, which belongs to this tab and survives a reload.
const placesKey = 'distdb.places'

/** The link to the location that the user last saw on a page, such as a table on `data`. */
export function lastHrefOf(page: string): string {
  return sessionStorage.getItem(`${placesKey}.${page}`) ?? hrefOf(page)
}

function remember(): void {
  const { hash } = window.location
  const [page] = partsOf(hash)
  if (page !== undefined) {
    sessionStorage.setItem(`${placesKey}.${page}`, hash)
  }
}

window.addEventListener('hashchange', remember)
remember()

function useHash(): string {
  return useSyncExternalStore(subscribe, () => window.location.hash)
}

function subscribe(listener: () => void): () => void {
  window.addEventListener('hashchange', listener)
  return () => window.removeEventListener('hashchange', listener)
}

function partsOf(hash: string): string[] {
  return hash.replace(/^#\/?|\?.*$/gs, '').split('/').filter(part => part !== '').map(decode)
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part)
  } catch {
    return part
  }
}
