import { expect, open, test } from '../fixtures.ts'

// CSP violations are complaints as well, so the tests fail even if the browser does not run the markup.
const markup = (name: string) => `<img src="/none" alt="${name}" onerror="alert()">`
const quoted = (name: string) => `"${markup(name).replaceAll('"', '""')}"`

test.beforeAll(async ({ cluster }) => {
  await cluster.exec(`CREATE TABLE ${quoted('table')} (${quoted('column')} PRIMARY KEY)`)
  await cluster.exec(`CREATE INDEX ${quoted('index')} ON ${quoted('table')} (${quoted('column')})`)
  await cluster.exec(`INSERT INTO ${quoted('table')} VALUES ('${markup('value')}')`)
})

test('markup in names, values, errors and queries is shown as text @main', async ({ page, cluster }) => {
  const images = page.locator('img[src="/none"]')
  await open(page, cluster.url(1), 'data')
  await page.getByRole('navigation', { name: 'Databases' }).getByRole('link', { name: markup('table') }).click()
  await expect(page.getByRole('columnheader', { name: markup('column') })).toBeVisible()
  await expect(page.locator('[data-row="0"][data-column="0"]')).toHaveText(markup('value'))
  await expect(images).toHaveCount(0)

  await open(page, cluster.url(1), 'history')
  await expect(page.getByRole('option').filter({ hasText: markup('value') })).toBeVisible()
  await expect(images).toHaveCount(0)

  await open(page, cluster.url(1), 'sql')
  await page.getByRole('textbox', { name: 'SQL' }).click()
  await page.keyboard.press('Control+a')
  await page.keyboard.insertText(`SELECT * FROM ${quoted('missing')}`)
  await page.keyboard.press('Control+Enter')
  await expect(page.getByText(`no such table: ${markup('missing')}`)).toBeVisible()
  await page.keyboard.press('Control+a')
  await page.keyboard.type('SELECT * FROM "<im')
  await expect(page.getByRole('option').filter({ hasText: markup('table') })).toBeVisible()
  await expect(images).toHaveCount(0)
})
