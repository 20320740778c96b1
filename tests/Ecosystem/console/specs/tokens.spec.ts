import { Cluster } from '../cluster.ts'
import { expect, test as base } from '../fixtures.ts'

/** Tokens cannot be disabled again, so this test has its own cluster, with a single node. */
const test = base.extend<object, { guarded: Cluster }>({
  guarded: [
    async ({}, use) => {
      const cluster = await Cluster.start(1)
      await use(cluster)
      await cluster.stop()
    },
    { scope: 'worker' },
  ],
})

test('creates the first token and a read-only one, which hides all write controls @main', async ({ page, guarded, context }) => {
  await guarded.exec('CREATE TABLE guarded_rows (id INTEGER PRIMARY KEY)')
  await page.goto(guarded.url(0))
  await page.getByRole('link', { name: 'Tokens' }).click()

  // The first token ends the event stream. Its response must not be lost if it arrives after that.
  await page.route('**/tokens/init', async route => {
    const response = await route.fetch()
    await expect(page.getByRole('heading', { name: 'Sign in' })).toBeVisible()
    await route.fulfill({ response })
  })
  await page.getByRole('button', { name: 'Create first token' }).click()
  await page.getByRole('dialog').getByRole('button', { name: 'Create token' }).click()
  await expect(page.getByText('Token "admin" created')).toBeVisible()
  await page.getByLabel('Name', { exact: true }).fill('reader')
  await page.getByRole('button', { name: 'Create token' }).click()
  await expect(page.getByText('Token "reader" created')).toBeVisible()
  const reader = (await page.getByRole('region', { name: 'Token value' }).last().textContent()) ?? ''

  const other = await context.newPage()
  await other.goto(`${guarded.url(0)}/#/operations`)
  await expect(other.getByRole('heading', { name: 'Sign in' })).toBeVisible()
  await other.getByLabel('Token', { exact: true }).fill('distdb_wrong')
  await other.getByRole('button', { name: 'Sign in' }).click()
  await expect(other.getByRole('alert')).toContainText('Token rejected')
  await other.getByLabel('Token', { exact: true }).fill(reader)
  await other.getByRole('button', { name: 'Sign in' }).click()
  await expect(other.getByRole('heading', { name: 'Operations', level: 1 })).toBeVisible()
  await other.getByRole('combobox', { name: 'Operation' }).click()
  await expect(other.getByRole('option', { name: 'SEARCH' })).toBeVisible()
  await expect(other.getByRole('option', { name: 'INSERT' })).toHaveCount(0)
  await other.keyboard.press('Escape')
  await other.getByRole('link', { name: 'Master' }).click()
  await expect(other.getByRole('region', { name: 'All databases' })).toBeVisible()
  await expect(other.getByRole('button', { name: /Create|Drop/ })).toHaveCount(0)
  await expect(other.getByRole('link', { name: /^(Tokens|Outbox)$/ })).toHaveCount(0)
  await other.getByRole('link', { name: 'Data' }).click()
  await other.getByRole('navigation', { name: 'Databases' }).getByRole('link', { name: 'guarded_rows' }).click()
  await expect(other.getByText('guarded_rows has no rows')).toBeVisible()
  await expect(other.getByRole('button', { name: /Add row|Delete/ })).toHaveCount(0)
  await expect(other.getByRole('link', { name: 'Query log' })).toHaveCount(0)
  await other.getByRole('link', { name: 'SQL', exact: true }).click()
  await expect(other.getByText('Your token is read-only.', { exact: false })).toBeVisible()
  await other.getByRole('link', { name: 'Master' }).click()

  // The token survives a reload. Revoking it ends the session.
  await other.reload()
  await expect(other.getByRole('region', { name: 'All databases' })).toBeVisible()
  await page.getByRole('row', { name: /^reader/ }).getByRole('button', { name: 'Revoke' }).click()
  await page.getByRole('dialog').getByRole('button', { name: 'Revoke' }).click()
  await expect(other.getByRole('heading', { name: 'Sign in' })).toBeVisible()

  // A token for one database gets neither the query log nor the database main.
  const headers = { Authorization: `Bearer ${await page.evaluate(() => sessionStorage.getItem('distdb.token'))}` }
  await page.request.post(`${guarded.url(0)}/query`, { headers, data: { command: 'create_db', database: 'shop' } })
  const data = { name: 'shop', role: 'read', databases: ['shop'] }
  const created = await page.request.post(`${guarded.url(0)}/tokens`, { headers, data })
  await other.getByLabel('Token', { exact: true }).fill(((await created.json()) as { token: string }).token)
  await other.getByRole('button', { name: 'Sign in' }).click()
  await other.getByRole('link', { name: 'SQL', exact: true }).click()
  await expect(other.getByRole('combobox', { name: 'Database' })).toHaveValue('shop')
  await expect(other.getByRole('link', { name: 'Query log' })).toHaveCount(0)
  await other.keyboard.press('Control+k')
  await expect(other.getByRole('button', { name: 'Operations' })).toBeVisible()
  await expect(other.getByRole('button', { name: 'Query log' })).toHaveCount(0)

  // The token belongs to one tab. Signing out deletes the user's SQL.
  await page.getByRole('link', { name: 'SQL', exact: true }).click()
  await page.locator('.cm-content').fill("SELECT 'private'")
  await page.keyboard.press('ControlOrMeta+Enter')
  const stored = () => page.evaluate(() => Object.entries({ ...localStorage, ...sessionStorage }))
  const keysWithSql = async () => (await stored()).filter(([, value]) => value.includes('private')).map(([key]) => key)
  await expect.poll(keysWithSql).toEqual(expect.arrayContaining(['distdb.sql.tabs', 'distdb.sql.history']))
  await page.getByTitle('Close (Delete)').click()
  await expect.poll(keysWithSql).toContain('distdb.sql.closed')
  await page.locator('.cm-content').fill("SELECT 'private too'")
  await page.getByRole('button', { name: 'Sign out' }).click()
  await expect(page.getByRole('heading', { name: 'Sign in' })).toBeVisible()
  expect(await keysWithSql()).toEqual([])
})
