import { newId } from '../components/newId'
import { ApiError, mayBeDone } from './errors'

/** The idempotency keys of writes whose outcome is not known, by their content. */
const unsettled = new Map<string, string>()

/** True while the outcome of a write is unknown. A reload would lose its key. */
export function hasUnsettledWrites(): boolean {
  return unsettled.size > 0
}

/**
 * Sends a write with an idempotency key that lasts until its outcome is known. If the user repeats the write after a lost response, or
 * while it is under way, it gets the same key, and the node executes it only once.
 * @param content Identifies the write.
 */
export async function withLastingId<T>(content: string, send: (id: string) => Promise<T>): Promise<T> {
  const isRepeated = unsettled.has(content)
  const id = unsettled.get(content) ?? newId()
  unsettled.set(content, id)
  try {
    const answer = await send(id)
    unsettled.delete(content)
    return answer
  } catch (error) {
    // If a repetition is refused, for example without a quorum, the first attempt may still have succeeded.
    const isSpent = error instanceof ApiError && (error.code === 'result_gone' || error.code === 'id_reused')
    if (isSpent || (!isRepeated && !mayBeDone(error))) {
      unsettled.delete(content)
    }

    throw error
  }
}
