import { expect, test } from 'vitest'
import { ApiError, UnreachableError } from '../src/api/errors'
import { withLastingId } from '../src/api/writeIds'

/** Sends a write that ends with an error, or succeeds, and returns its id. */
async function attempt(content: string, error?: Error): Promise<string> {
  let used = ''
  await withLastingId(content, async id => {
    used = id
    await (error && Promise.reject(error))
  }).catch(() => undefined)
  return used
}

const refusal = new ApiError(503, { code: 'no_quorum', title: '', detail: '' })

test('a write keeps its id until its outcome is known', async () => {
  const id = await attempt('a', new UnreachableError('node'))
  expect(await attempt('b')).not.toBe(id)
  expect(await attempt('a', refusal)).toBe(id)
  expect(await attempt('a')).toBe(id)
  expect(await attempt('a')).not.toBe(id)
})

test('a write that was refused at its first attempt gets a new id', async () => {
  expect(await attempt('c', refusal)).not.toBe(await attempt('c'))
})
