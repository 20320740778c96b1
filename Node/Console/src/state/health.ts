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
  return status === null ? null : Math.max(0, commitIndexOf(cluster) - (status.reached_index ?? status.applied_index))
}

/** The checks that have found a problem, without warnings. The node runs them; `distdb doctor` shows the same. */
export function problemsOf(cluster: ClusterStatus | null): Diagnosis[] {
  return cluster?.checks.filter(check => !check.ok && !check.is_warning) ?? []
}

const problemTitles: Record<string, string> = {
  nodes: 'Not all nodes are available',
  majority: 'There is no majority',
  master: 'The master is down',
  writes: 'Writes are blocked',
  moves: 'A move is unfinished',
  lag: 'A node is behind',
  versions: 'Versions differ',
  data: 'Replicas differ or are incomplete',
  alarm: 'A database refuses writes, because its replicas differ',
  clocks: 'Clocks differ',
  'disk space': 'Disk space is low',
  'write-ahead logs': 'A write-ahead log is large',
  'disk speed': 'A disk is slow',
  'open files': 'Too many open files',
  certificates: 'A certificate expires',
  settings: 'Settings differ',
  backups: 'Backups are failing',
  'backup files': 'Backup files are damaged',
  'backup target': 'Another cluster uses the backup target',
  archive: 'The log archive is behind',
  outbox: 'Offline writes are not committed',
}

/** A headline for the problem that a check has found. */
export function problemTitleOf(check: string): string {
  return problemTitles[check] ?? `Problem with ${check}`
}
