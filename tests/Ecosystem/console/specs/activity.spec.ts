import { expect, expectAccessible, open, test } from '../fixtures.ts'

test('the Activity page names what blocks a write, and cancels it', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE blocked (a)')
  const endless = 'INSERT INTO blocked WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n'
  const send = (query: string) => cluster.send({ command: 'exec', query, timeout_ms: 120_000 }, 1).then(() => 'done', String)
  await open(page, cluster.url(2), 'activity')
  const long = send(endless)
  const blocker = page.getByRole('row', { name: /running write/ })
  await expect(blocker).toContainText('WITH RECURSIVE')
  const short = send('INSERT INTO blocked VALUES (1)')

  await expect(blocker).toContainText('blocks 1')
  await expectAccessible(page)
  await blocker.getByRole('button', { name: /^Cancel/ }).click()
  await page.getByRole('dialog').getByRole('button', { name: 'Stop' }).click()

  expect(await long).toContain('cancelled')
  expect(await short).toBe('done')
  await expect(page.getByText('Nothing is running')).toBeVisible()
})

test('the Statements page suggests an index for a costly scan', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE visits AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 5000) SELECT i FROM n')
  await cluster.send({ command: 'query', query: 'SELECT * FROM visits WHERE i = 77' })
  await open(page, cluster.url(1), 'statements')
  await page.getByRole('combobox', { name: 'Sort by' }).click()
  await page.getByRole('option', { name: 'Scanned' }).click()

  await page.getByRole('row', { name: /visits WHERE i = \?/ }).getByRole('button', { name: 'Explain scan' }).click()

  await expect(page.getByRole('region', { name: 'Plan', exact: true })).toHaveText('SCAN visits')
  await expectAccessible(page)
  await page.getByRole('link', { name: 'Open in the SQL editor' }).click()
  await expect(page.locator('.cm-content')).toContainText('CREATE INDEX "visits_i" ON "visits" ("i")')
})
