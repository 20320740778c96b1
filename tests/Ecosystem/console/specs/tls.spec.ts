import { Cluster } from '../cluster.ts'
import { expect, open, test as base } from '../fixtures.ts'

/** Two nodes with TLS. One serves the page; the other one takes over, although it has no majority. */
const test = base.extend<object, { secured: Cluster }>({
  secured: [
    async ({}, use) => {
      const cluster = await Cluster.start(2, {}, true)
      await use(cluster)
      await cluster.stop()
    },
    { scope: 'worker', timeout: 120_000 },
  ],
})

test.use({ ignoreHTTPSErrors: true })

test('if the browser rejects only the certificate of the master, the page says so and does not replace it', async ({ page, secured }) => {
  // To a page, a rejected certificate looks like any other failed connection.
  await page.route(`${secured.url(0)}/**`, route => route.abort())
  await open(page, secured.url(1), 'sql?query=CREATE TABLE untrusted (a)')
  await page.getByRole('button', { name: 'Run all' }).click()
  const error = page.getByRole('region', { name: 'Results' }).getByRole('alert')
  await expect(error).toContainText(/This browser cannot reach node 0.*reports that node 0 is up.*certificate/)
  await expect(page.getByRole('button', { name: /the master and run there/ })).toHaveCount(0)

  await page.getByRole('link', { name: 'Cluster' }).click()
  await page.getByRole('combobox', { name: 'Connected node' }).click()
  await page.getByRole('option', { name: 'Node 0' }).click()
  await expect(page.getByRole('alert')).toContainText(/This browser cannot reach node 0.*certificate/)
})

test('over TLS, the page gets live data, sends statements, and switches to another node if its own fails', async ({ page, secured }) => {
  await open(page, secured.url(1), 'cluster')
  expect(await page.evaluate(() => window.isSecureContext && location.protocol)).toBe('https:')
  await expect(page.locator('tr[data-node="0"]')).toHaveAttribute('data-health', 'good')
  const index = page.locator('.tile', { hasText: 'Log index' }).locator('.tile-value')
  const before = await index.textContent()
  await page.getByRole('link', { name: 'SQL' }).click()
  await page.getByRole('textbox', { name: 'SQL' }).click()
  await page.keyboard.insertText('CREATE TABLE sealed (id INTEGER PRIMARY KEY)')
  // This is another origin than the page's, so its content security policy must allow the connection.
  await page.getByRole('combobox', { name: 'Node', exact: true }).click()
  await page.getByRole('option', { name: 'Node 0 (master)' }).click()
  await page.keyboard.press('Escape')
  await page.getByRole('button', { name: 'Run', exact: true }).click()
  await expect(page.getByText('Statement executed')).toBeVisible()
  await page.getByRole('link', { name: 'Cluster' }).click()
  await expect(index).not.toHaveText(before ?? '')

  await secured.kill(1)
  await expect(page.getByText('Switched to node 0')).toBeVisible()
  await expect(page.locator('tr[data-node="1"]')).toHaveAttribute('data-health', 'bad')
})
