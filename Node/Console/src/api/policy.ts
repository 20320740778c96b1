let allowed: readonly string[] | null = null

/** False for a node that has joined or moved since the page was loaded. Browsers do not let a page relax its policy. */
export function isAllowed(origin: string): boolean {
  return allowed?.includes(origin) ?? true
}

/** False for an IPv6 address. The syntax of policies does not support those, and browsers log an error for them. */
export function fitsPolicy(origin: string): boolean {
  return !origin.includes('[')
}

/**
 * Restricts this page to connections to these nodes and its own origin. The node cannot send this policy with the page, because it does not
 * reveal the members to a browser without a token. Call this before showing data from the cluster.
 */
export function limitConnections(origins: string[]): void {
  allowed = origins
  const policy = document.createElement('meta')
  policy.httpEquiv = 'Content-Security-Policy'
  policy.content = ["connect-src 'self'", ...origins.filter(fitsPolicy)].join(' ')
  document.head.append(policy)
}
