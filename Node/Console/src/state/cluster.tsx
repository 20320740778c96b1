import { createContext, useSyncExternalStore, type ReactNode } from 'react'
import { Connection, originOf, type ConnectionState } from '../api/connection'
import { isPageAt } from '../api/origins'
import type { ClusterStatus, Member } from '../api/types'
import { useRequired } from './required'

const Context = createContext<Connection | null>(null)

/** Provides the state of the cluster to the hooks below. */
export function ClusterProvider({ connection, children }: { connection: Connection; children: ReactNode }) {
  return <Context value={connection}>{children}</Context>
}

/** The connection for sending requests. */
export function useConnection(): Connection {
  return useRequired(Context, 'ClusterProvider')
}

/** The live status of the cluster, or null until a node has sent it. Renders the component twice a second. */
export function useCluster(): ClusterStatus | null {
  return useConnectionState('cluster')
}

/** A property of the connection state. Renders the component only if it changes. */
export function useConnectionState<K extends keyof ConnectionState>(key: K): ConnectionState[K] {
  const connection = useConnection()
  return useSyncExternalStore(connection.subscribe, () => connection.state[key])
}

/** A value derived from the cluster status. Renders the component only if the value's JSON changes. */
export function useClusterValue<T>(select: (cluster: ClusterStatus | null) => T): T {
  const connection = useConnection()
  const json = useSyncExternalStore(connection.subscribe, () => JSON.stringify(select(connection.state.cluster)))
  return JSON.parse(json) as T
}

/** A node that the user can select for a request. */
export interface NodeChoice {
  readonly id: number
  readonly origin: string
  readonly role: Member['role']
  readonly reachable: boolean
}

/** All nodes that the user can select. */
export function useNodes(): NodeChoice[] {
  return useClusterValue(cluster =>
    (cluster?.nodes ?? []).map(m => ({ id: m.id, origin: originOf(m.address), role: m.role, reachable: m.reachable })),
  )
}

/**
 * The origin of the node to send schema changes to: the master, or the connected node if the master does not respond. That node forwards
 * them if the cluster allows it, or else explains what to do. Null if no node is known yet.
 */
export function useMasterOrigin(): string | null {
  return useOriginOf(useNodes().find(n => n.role === 'master')?.id)
}

/**
 * The origin for requests that a certain node should answer. It is that of the connected node if the other one does not respond, or if the
 * page comes from a proxy or tunnel: nodes refuse such a page at their own addresses. Null if no node is known yet.
 */
export function useOriginOf(id: number | undefined): string | null {
  const nodes = useNodes()
  const node = useConnectionState('node')
  const base = useConnectionState('base')
  const wanted = nodes.find(n => n.id === id)
  const isDirect = isPageAt(nodes.map(n => n.origin))
  // The connected node may have several addresses, and the current one certainly works.
  return isDirect && wanted?.reachable && id !== node ? wanted.origin : base
}
