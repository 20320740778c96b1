import type { ClusterStatus, Diagnosis, Member } from '../api/types'

export type Health = 'good' | 'warn' | 'bad'

/** The health of a node, as a colour and a short text. */
export function healthOf({ reachable, status }: Pick<Member, 'reachable' | 'status'>): { health: Health; text: string } {
  if (!reachable) {
    return { health: 'bad', text: status === null ? 'never connected' : 'down' }
  }

  if (status?.repair) {
    return { health: 'warn', text: status.repair.catching_up ? `catching up (${status.repair.database_count} to go)` : 'repairing' }
  }

  if (status?.snapshot) {
    return { health: 'warn', text: 'receiving snapshot' }
  }

  if (status !== null && !status.ready) {
    return { health: 'warn', text: 'not ready' }
  }

  return { health: 'good', text: 'up' }
}

/** The highest known committed log index. */
export function commitIndexOf(cluster: ClusterStatus): number {
  return Math.max(0, ...cluster.nodes.map(m => m.status?.commit_index ?? 0))
}

/** The number of committed entries that a node has yet to apply, or null if it has never reported its status. */
export function lagOf(member: Member, cluster: ClusterStatus): number | null {
  const status = member.status
  return status === null ? null : Math.max(0, commitIndexOf(cluster) - status.reached_index)
}

/** The checks that have found a problem, without warnings. The node runs them; `distdb doctor` shows the same. */
export function problemsOf(cluster: ClusterStatus | null): Diagnosis[] {
  return cluster?.checks.filter(check => !check.ok && !check.is_warning) ?? []
}
