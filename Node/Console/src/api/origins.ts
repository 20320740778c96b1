import { fitsPolicy, isAllowed } from './policy'

/** True if the page was opened at one of these addresses, and not through a tunnel or proxy. Nodes refuse requests from any other page. */
export function isPageAt(origins: readonly string[]): boolean {
  const placeOf = (origin: string) => origin.replace(/\/\/(localhost|\[::1\])/, '//127.0.0.1')
  return origins.some(origin => placeOf(origin) === placeOf(location.origin))
}

/**
 * Names the likely reason why the page cannot reach a node that is up. Browsers do not tell a page why a request failed.
 * @param origin The address of that node.
 * @param origins The addresses of all nodes.
 */
export function explainBlocked(origin: string, origins: readonly string[]): string {
  if (!isPageAt(origins)) {
    return (
      `This page was opened at ${location.origin}, which is not the address of a node, so you are probably using a tunnel or a proxy. ` +
      `The other nodes refuse requests from such a page. Open the console at ${origin}, or point the tunnel or proxy at that address.`
    )
  }

  if (!fitsPolicy(origin)) {
    return `A content security policy cannot allow an IPv6 address. Open the console at ${origin}, or give the nodes host names.`
  }

  if (!isAllowed(origin)) {
    return 'This page may only connect to the addresses that the cluster had when it was loaded. Reload the page.'
  }

  return origin.startsWith('https:')
    ? `The browser probably does not trust the node's certificate. Import the cluster's CA (ca.pem) into the browser, or open ${origin} ` +
        'in another tab and accept the warning there. If that address does not load, a firewall or a missing tunnel is the cause.'
    : `A firewall probably blocks ${origin}, or your tunnel does not include that address. Check that it loads in another tab.`
}
