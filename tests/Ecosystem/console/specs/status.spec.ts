import { Cluster } from '../cluster.ts'
import { choose, expect, open, test, write } from '../fixtures.ts'

test('says what works without a majority, and that it knows nothing without a node', async ({ page }) => {
  test.slow()
  const trio = await Cluster.start(3)
  try {
    await open(page, trio.url(1), 'master')
    await Promise.all([trio.kill(0), trio.kill(2)])
    const header = page.getByRole('banner')
    await expect(header).toContainText('1 of 3 nodes up · There is no majority')
    await expect(page.getByText('Writes fail until a majority')).toBeVisible()
    await page.getByRole('link', { name: 'Cluster' }).click()
    const checks = page.getByRole('region', { name: 'All checks' })
    await expect(checks).toContainText('Only 1 of 3 voters are available')
    await expect(checks).not.toContainText('No writes are blocked')
    await trio.kill(1)
    await expect(header).toContainText('No connection')
    await expect(page.locator('[data-health="good"]')).toHaveCount(0)
    await page.getByRole('link', { name: 'Master' }).click()
    await expect(page.getByRole('heading', { name: 'Master', level: 1 })).toBeVisible()
    await expect(page.getByText('There is no leader')).toHaveCount(0)
  } finally {
    await trio.stop()
  }
})

test('shows the failure of a script, whichever result was selected before, and no error for a plan', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'sql?query=SELECT 1; SELECT 2')
  const results = page.getByRole('region', { name: 'Results' })
  await page.getByRole('button', { name: 'Run all' }).click()
  await results.getByRole('button', { name: /SELECT 1.*1 row/ }).click()
  await results.getByRole('button', { name: 'Plan' }).click()
  await write(page, `${'SELECT 1; '.repeat(9)}SELECT * FROM missing`)
  await page.getByRole('button', { name: 'Run all' }).click()
  await expect(results.getByRole('alert')).toContainText('no such table')
  await expect(results.getByRole('button', { name: /missing.*failed/ })).toBeInViewport()

  await write(page, 'CREATE TABLE planned (a)')
  await page.getByRole('button', { name: 'Run all' }).click()
  await expect(results).toContainText('This statement has no plan.')
})

test('the query log finds a save of the grid by its table and its minute', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE logged (id INTEGER PRIMARY KEY)')
  await cluster.exec('INSERT INTO logged VALUES (1)')
  await open(page, cluster.url(0), 'data/main/logged')
  await page.locator('[data-row="0"][data-column="0"]').click()
  await page.keyboard.press('Delete')
  await page.getByRole('dialog').getByRole('button', { name: 'Delete row' }).click()
  await page.getByRole('button', { name: 'Save' }).click()
  const query = `SELECT strftime('%Y-%m-%dT%H:%M:00Z', time) FROM queries WHERE query LIKE '%DELETE FROM "logged"%'`
  const minutes = async () => (await cluster.send({ command: 'query', database: 'history_query', query })).rows!.flat()
  await expect.poll(minutes).toHaveLength(1)
  const minute = String(await minutes())
  await open(page, cluster.url(0), `history?table=logged&from=${minute}&to=${minute}`)
  await expect(page.getByRole('option', { name: /DELETE FROM "logged"/ })).toBeVisible()
})

test("the switch for schema changes follows another admin's change", async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'master/nodes')
  const toggle = page.getByRole('switch', { name: /All nodes accept schema changes/ })
  const set = (policy: string) => page.request.put(`${cluster.url(0)}/cluster/settings`, { data: { schema_changes: policy } })
  await expect(toggle).toBeEnabled()
  await set('forward')
  try {
    await expect(toggle).toBeChecked()
  } finally {
    await set('master')
  }
})

test('a chart has its full height after a script, and a pie can show another column', async ({ page, cluster }) => {
  const rows = "SELECT column1 AS name, column2 AS i, column2 * 0.0004 AS tiny FROM (VALUES ('a', 1), ('b', 2), ('c', 3))"
  await open(page, cluster.url(0), `sql?${new URLSearchParams({ query: `SELECT :a; SELECT 2; SELECT 3; SELECT 4; ${rows}` })}`)
  await page.getByRole('button', { name: 'Run all' }).click()
  await expect(page.getByRole('gridcell', { name: '0.0004' })).toBeVisible()
  await page.getByText('Chart', { exact: true }).click()
  await expect.poll(() => page.locator('.sql-chart').evaluate(chart => chart.scrollHeight - chart.clientHeight)).toBe(0)
  await page.getByText('Pie', { exact: true }).click()
  await choose(page, 'Values', 'tiny')
  await expect(page.locator('.sql-pie')).toContainText('a 0.0004')
})

test('the dialog for a rollback says that changes are lost', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE undecided (a)')
  await open(page, cluster.url(0), 'activity')
  const begun = await page.request.post(`${cluster.url(0)}/transactions`, { data: { mode: 'immediate' } })
  const { id } = (await begun.json()) as { id: string }
  await page.request.post(`${cluster.url(0)}/transactions/${id}`, { data: { statements: [{ query: 'INSERT INTO undecided VALUES (1)' }] } })
  await page.getByRole('row', { name: /transaction/ }).getByRole('button', { name: /^Cancel/ }).click()
  await expect(page.getByRole('dialog')).toContainText('All its changes are discarded')
  await page.getByRole('dialog').getByRole('button', { name: 'Roll back' }).click()
  await expect(page.getByRole('dialog')).toHaveCount(0)
  expect((await cluster.send({ command: 'query', query: 'SELECT * FROM undecided' })).rows).toEqual([])
})

test('a response does not appear under an operation that was chosen while it was under way', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE awaited (a)')
  await open(page, cluster.url(0), 'operations')
  await page.getByRole('combobox', { name: 'Table' }).fill('awaited')
  await page.route('**/query', route => choose(page, 'Operation', 'DELETE').then(() => route.continue()), { times: 1 })
  const [send, response] = [page.getByRole('button', { name: 'Send' }), page.waitForResponse('**/query')]
  await send.click()
  await response
  await expect(send).toBeEnabled()
  await expect(page.getByRole('region', { name: 'Response body' })).toHaveCount(0)
  await expect(page.getByText('SEARCH succeeded')).toBeVisible()
})
