import type { Connection } from './connection'
import { ApiError } from './errors'
import type { ActivityAnswer } from './types'

const retryMs = 200

/**
 * Cancels the write with an idempotency key.
 * @returns True if its request will report the outcome: the write is cancelled, or it was too late for that. False if no such write was
 * found, for example because the statement is a read, or if the cluster did not respond. Then the caller can only abort the request.
 */
export async function cancelWrite(connection: Connection, key: string): Promise<boolean> {
  try {
    for (let wasFound = false; ; wasFound = true) {
      const { activity } = await connection.request<ActivityAnswer>('/activity')
      const write = activity.find(a => a.kind === 'write' && a.key === key)
      if (!write || (await tryCancel(connection, write.id))) {
        return wasFound || write !== undefined
      }

      await new Promise(resolve => setTimeout(resolve, retryMs))
    }
  } catch {
    return false
  }
}

/** False if the write has ended, is being committed, or has not reached the leader yet. */
async function tryCancel(connection: Connection, id: string): Promise<boolean> {
  try {
    await connection.request(`/activity/${encodeURIComponent(id)}`, { method: 'DELETE' })
    return true
  } catch (error) {
    if (error instanceof ApiError && (error.status === 404 || error.status === 409)) {
      return false
    }

    throw error
  }
}
