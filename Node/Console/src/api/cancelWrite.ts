import type { Connection } from './connection'
import { ApiError } from './errors'
import type { ActivityAnswer } from './types'

/**
 * Cancels the write with an idempotency key.
 * @returns True if its request will report the outcome: the write is cancelled, or it was too late for that. False if no such write was
 * found, for example because the statement is a read, or if the cluster did not respond. Then the caller can only abort the request.
 */
export async function cancelWrite(connection: Connection, key: string): Promise<boolean> {
  try {
    const { activity } = await connection.request<ActivityAnswer>('/activity')
    const write = activity.find(a => a.kind === 'write' && a.key === key)
    if (write) {
      await connection.request(`/activity/${encodeURIComponent(write.id)}`, { method: 'DELETE' }).catch((error: unknown) => {
        // The write has ended, or is being committed.
        if (!(error instanceof ApiError && (error.status === 404 || error.status === 409))) {
          throw error
        }
      })
    }

    return write !== undefined
  } catch {
    return false
  }
}
