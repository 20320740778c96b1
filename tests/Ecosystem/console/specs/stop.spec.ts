import { expect, open, test } from '../fixtures.ts'

/** Takes minutes. */
const slow = 'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000000000) SELECT max(i) FROM n'

for (const { kind, statement, message } of [
  { kind: 'write', statement: `INSERT INTO stopped ${slow}`, message: /cancelled/ },
  { kind: 'read', statement: slow, message: /Stopped waiting/ },
]) {
  test(`Stop cancels a ${kind} on the node, and skips the remaining statements`, async ({ page, cluster }) => {
    await cluster.exec('CREATE TABLE IF NOT EXISTS stopped (n)')
    const running = async () => {
      const { activity } = JSON.parse((await cluster.get(0, '/activity')).text) as { activity: { kind: string; sql: string }[] }
      return activity.filter(a => a.sql.includes('WITH RECURSIVE')).map(a => a.kind)
    }
    await open(page, cluster.url(1), 'sql')
    await page.getByRole('textbox', { name: 'SQL' }).fill(`${statement};\nINSERT INTO stopped VALUES (0)`)
    await page.getByRole('button', { name: 'Run all' }).click()
    await expect.poll(running).toContain(kind)
    await page.getByRole('button', { name: 'Stop', exact: true }).click()
    await expect(page.getByRole('region', { name: 'Results' }).getByRole('alert')).toContainText(message)
    await expect(page.getByRole('list', { name: 'Statements' }).getByRole('button')).toContainText(['failed', 'not run'])
    await expect.poll(running).toEqual([])

    // The database accepts writes again.
    await cluster.exec('DELETE FROM stopped WHERE n < 0')
    expect((await cluster.send({ command: 'query', query: 'SELECT * FROM stopped' })).rows).toEqual([])
  })
}

test('if it is too late to cancel a write, Stop shows its result and skips the remaining statements', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE stopped_late (n)')
  // A commit is too short to stop during it, so the test delays the write and fakes the node's responses.
  let release: (() => Promise<void>) | undefined
  let key: string | undefined
  await page.route('**/query', async route => {
    if (route.request().postData()?.includes('VALUES (1)')) {
      key = (route.request().postDataJSON() as { id: string }).id
      release = () => route.continue()
    } else {
      await route.continue()
    }
  })
  let attemptCount = 0
  const listed = () => (attemptCount < 2 ? [{ id: 'w0-1', kind: 'write', key }] : [])
  await page.route('**/activity', route => route.fulfill({ json: { activity: listed(), missing: [] } }))
  await page.route('**/activity/w0-1', async route => {
    // The first attempt may only be too early, so the page must try again.
    const isLast = ++attemptCount === 2
    await route.fulfill({ status: 409, json: { code: 'conflict', detail: 'The write is being committed.' } })
    if (isLast) {
      await release!()
    }
  })
  await open(page, cluster.url(0), 'sql')
  await page.getByRole('textbox', { name: 'SQL' }).fill('INSERT INTO stopped_late VALUES (1);\nINSERT INTO stopped_late VALUES (2)')
  await page.getByRole('button', { name: 'Run all' }).click()
  await expect.poll(() => key).toBeDefined()
  await page.getByRole('button', { name: 'Stop', exact: true }).click()
  await expect(page.getByRole('list', { name: 'Statements' }).getByRole('button')).toContainText(['1 row changed', 'not run'])
  expect((await cluster.send({ command: 'query', query: 'SELECT * FROM stopped_late' })).rows).toEqual([[1]])
})
