import { expect, expectAccessible, expectToFit, open, test } from '../fixtures.ts'

test('Ctrl+K finds tables, pages and commands', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE IF NOT EXISTS findable (id INTEGER PRIMARY KEY)')
  await open(page, cluster.url(1), 'sql')
  // Also in the editor, which has its own shortcuts.
  await page.getByRole('textbox', { name: 'SQL' }).click()
  await page.keyboard.press('Control+k')
  await page.getByRole('textbox', { name: 'Search', exact: true }).fill('findab')
  await expect(page.getByText('table in main')).toBeVisible()
  await expectAccessible(page)
  await page.keyboard.press('Enter')
  await expect(page.getByText('findable has no rows')).toBeVisible()

  await page.getByRole('button', { name: 'Search Ctrl+K' }).click()
  await page.getByRole('textbox', { name: 'Search', exact: true }).fill('switch to node 2')
  await page.keyboard.press('Enter')
  await expect(page.getByRole('combobox', { name: 'Connected node' })).toHaveValue('Node 2')
})

test('a question mark lists the keyboard shortcuts, except while typing', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'data')
  await page.getByRole('textbox', { name: 'Search tables' }).press('?')
  await expect(page.getByRole('textbox', { name: 'Search tables' })).toHaveValue('?')
  await page.locator('#main').focus()
  await page.keyboard.press('?')
  const list = page.getByRole('dialog', { name: 'Keyboard shortcuts' })
  await expect(list).toContainText('Ctrl+Enter')
  await expectAccessible(page)
})

test('the search fits a phone', async ({ page, cluster }) => {
  await page.setViewportSize({ width: 360, height: 700 })
  await page.goto(cluster.url(0))
  await page.getByRole('button', { name: 'Search Ctrl+K' }).click()
  await expect(page.getByRole('textbox', { name: 'Search', exact: true })).toBeFocused()
  await expectToFit(page)
})
