import { notifications } from '@mantine/notifications'
import { createContext, useEffect, useMemo, useRef, useState, type ReactNode } from 'react'
import type { Access, NewToken, Role } from '../api/types'
import { removeStored } from '../components/useStored'
import { useConnection, useConnectionState } from './cluster'
import { pendingEdits } from './edits'
import { importFile } from './imports'
import { useRequired } from './required'

/** The roles of tokens. Each includes the permissions of the previous ones. */
export const roles: readonly Role[] = ['read', 'write', 'schema', 'admin']

/** The pages that need more than the role `read`. */
const pageRoles = new Map<string, Role>([
  ['outbox', 'write'],
  ['tokens', 'admin'],
  ['history', 'admin'],
])

/** The token of this tab and its permissions. */
export interface Session {
  /** The permissions, or null until the cluster has returned them. */
  readonly access: Access | null
  /** True if the permissions include those of a role. */
  can(role: Role): boolean
  /** False if the token is limited to other databases. */
  mayUse(database: string): boolean
  /** False if a page, such as `tokens`, needs permissions that the token lacks. */
  mayOpen(page: string): boolean
  readonly hasToken: boolean
  signIn(token: string): void
  signOut(): void
  /** New tokens, each shown until the user closes its notice. They cannot be retrieved again. */
  readonly newTokens: readonly NewToken[]
  showNewToken(token: NewToken): void
  hideNewToken(token: NewToken): void
}

// In sessionStorage, which belongs to this tab and is deleted with it.
const tokenKey = 'distdb.token'

/** The token that this tab had before it was reloaded, or null. */
export function storedToken(): string | null {
  return sessionStorage.getItem(tokenKey)
}

const signOutListeners: (() => void)[] = []

/** Registers a function that deletes the user's data from memory when the sign-in ends. */
export function onSignOut(listener: () => void): void {
  signOutListeners.push(listener)
}

/** Deletes everything in this browser that may contain the user's data. */
function forgetWork(): void {
  pendingEdits.discard([...pendingEdits.state.edits.values()])
  importFile(null)
  notifications.clean()
  // The location can contain filters and SQL.
  window.location.replace('#/')
  sessionStorage.clear()
  for (const key of ['distdb.sql.tabs', 'distdb.sql.closed', 'distdb.sql.history']) {
    removeStored(key)
  }

  signOutListeners.forEach(listener => listener())
}

const Context = createContext<Session | null>(null)

/** Provides the session. See useSession. */
export function SessionProvider({ children }: { children: ReactNode }) {
  const connection = useConnection()
  const phase = useConnectionState('phase')
  const node = useConnectionState('node')
  const [token, setToken] = useState(storedToken)
  const [access, setAccess] = useState<Access | null>(null)
  const [newTokens, setNewTokens] = useState<readonly NewToken[]>([])
  /** False while the token is only an attempt. A typing error must not delete the link that the user has opened. */
  const wasAccepted = useRef(token !== null)
  const endSession = () => {
    wasAccepted.current = false
    setNewTokens([])
    setAccess(null)
    forgetWork()
  }
  useEffect(() => {
    if (phase === 'signed_out') {
      sessionStorage.removeItem(tokenKey)
      if (wasAccepted.current) {
        endSession()
      }
    }
  }, [phase])
  useEffect(() => {
    if (phase !== 'live') {
      return
    }

    const abort = new AbortController()
    const accept = (granted: Access) => {
      wasAccepted.current = token !== null
      setAccess(granted)
    }
    connection.request<Access>('/access', { signal: abort.signal }).then(accept, () => {
      // The connection handles a 401. If the node fails, the request is repeated after the switch to another one.
    })
    return () => abort.abort()
  }, [connection, phase, node, token])

  const session = useMemo<Session>(() => {
    const change = (next: string | null) => {
      if (next === null) {
        sessionStorage.removeItem(tokenKey)
      } else {
        sessionStorage.setItem(tokenKey, next)
      }

      setToken(next)
      connection.setToken(next)
    }
    const can = (role: Role) => access !== null && roles.indexOf(access.role) >= roles.indexOf(role)
    const mayUse = (database: string) => access?.databases?.includes(database) ?? true
    return {
      access,
      can,
      mayUse,
      mayOpen: page => !pageRoles.has(page) || can(pageRoles.get(page)!),
      hasToken: token !== null,
      signIn: change,
      signOut: () => {
        endSession()
        change(null)
      },
      newTokens,
      showNewToken: made => setNewTokens(all => [...all, made]),
      hideNewToken: seen => setNewTokens(all => all.filter(other => other !== seen)),
    }
  }, [connection, access, token, newTokens])
  return <Context value={session}>{children}</Context>
}

/** The current token and its permissions. */
export function useSession(): Session {
  return useRequired(Context, 'SessionProvider')
}
