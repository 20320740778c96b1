import { expect, open, test } from '../fixtures.ts'

test('filters and edits columns that are named like properties of all objects', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE properties (__proto__ TEXT PRIMARY KEY, constructor TEXT, note TEXT)')
  await cluster.exec("INSERT INTO properties VALUES ('a', 'first', 'old'), ('b', 'second', 'old')")
  await open(page, cluster.url(0), 'data/main/properties')
  const cell = (column: number) => page.locator(`[data-row="0"][data-column="${column}"]`)
  await page.getByRole('button', { name: 'Add filter' }).click()
  await page.getByRole('textbox', { name: 'Value', exact: true }).fill('b')
  await expect(page.getByText('Rows 1 to 1 (last page)')).toBeVisible()

  await cell(2).dblclick()
  await page.keyboard.press('ControlOrMeta+a')
  await page.keyboard.type('new')
  await page.keyboard.press('Enter')
  await expect(cell(2)).toContainText('new')
  await expect(cell(1)).toHaveText('second')
})
