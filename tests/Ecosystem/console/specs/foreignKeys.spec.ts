import { expect, expectAccessible, open, test } from '../fixtures.ts'

test.beforeAll(async ({ cluster }) => {
  await cluster.exec('CREATE TABLE bands (id INTEGER PRIMARY KEY, name TEXT NOT NULL)')
  // Without the parent's column, and in another case.
  await cluster.exec('CREATE TABLE records (id INTEGER PRIMARY KEY, title TEXT, band INTEGER REFERENCES BANDS ON DELETE CASCADE)')
  await cluster.exec('CREATE TABLE shelves (room TEXT, place INTEGER, PRIMARY KEY (room, place))')
  await cluster.exec('CREATE TABLE copies (id INTEGER PRIMARY KEY, room TEXT, place INTEGER, FOREIGN KEY (room, place) REFERENCES shelves)')
  await cluster.exec("INSERT INTO bands VALUES (1, 'Alpha'), (2, '<b>Beta</b>'), (3, 'Gamma')")
  await cluster.exec("INSERT INTO records VALUES (10, 'First', 2), (11, 'Second', 2), (12, 'Third', NULL)")
  await cluster.exec("INSERT INTO shelves VALUES ('hall', 1), ('hall', 2)")
  await cluster.exec("INSERT INTO copies VALUES (1, 'hall', 2)")
})

test('opens the row that a value refers to, and the rows that refer to a row', async ({ page, cluster }) => {
  await open(page, cluster.url(1), 'data/main/records')
  const band = page.locator('[data-row="0"][data-column="2"]')
  await expect(band).toContainText('2 <b>Beta</b>')
  await expect(page.locator('[data-row="2"][data-column="2"]').getByRole('link')).toHaveCount(0)
  await expectAccessible(page)
  await band.getByRole('link', { name: 'Open in bands' }).click()
  await expect(page.getByText('Rows 1 to 1 (last page)')).toBeVisible()
  await expect(page.locator('[data-row="0"][data-column="1"]')).toHaveText('<b>Beta</b>')

  await page.locator('[data-row="0"][data-column="0"]').click()
  await page.getByRole('button', { name: 'Related rows' }).click()
  await page.getByRole('menuitem', { name: 'records band 2 rows' }).click()
  await expect(page.getByText('Rows 1 to 2 (last page)')).toBeVisible()
  await page.goBack()
  await page.goBack()
  await expect(page.getByText('Rows 1 to 3 (last page)')).toBeVisible()

  // With the keyboard, and with a key of two columns.
  await page.getByRole('link', { name: 'copies' }).click()
  await page.locator('[data-row="0"][data-column="1"]').click()
  await page.keyboard.press('Control+Enter')
  await expect(page).toHaveURL(/shelves\?room\.eq=hall&place\.eq=2$/)
  await expect(page.getByText('Rows 1 to 1 (last page)')).toBeVisible()
})

test('searches the referenced rows while editing a value and adding a row', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'data/main/records')
  await page.locator('[data-row="0"][data-column="2"]').dblclick()
  await page.keyboard.type('gam')
  await expect(page.getByRole('option')).toHaveText(['3 Gamma'])
  await page.keyboard.press('ArrowDown')
  await page.keyboard.press('Enter')
  await expect(page.getByRole('combobox', { name: 'Value of band' })).toHaveValue('3')
  await page.keyboard.press('Enter')
  await page.getByRole('button', { name: 'Save (Ctrl+S)' }).click()
  await expect(page.getByRole('group', { name: 'Unsaved changes' })).toHaveCount(0)
  expect((await cluster.send({ command: 'query', query: 'SELECT band FROM records WHERE id = 10' })).rows).toEqual([[3]])

  await page.getByRole('button', { name: 'Add row' }).click()
  await page.getByRole('combobox', { name: 'band', exact: true }).click()
  await expect(page.getByRole('option')).toHaveCount(3)
  await page.getByRole('option', { name: 'Alpha' }).click()
  await page.getByRole('button', { name: 'Insert row' }).click()
  await expect(page.getByRole('dialog')).toHaveCount(0)
  expect((await cluster.send({ command: 'query', query: 'SELECT band FROM records WHERE id = 13' })).rows).toEqual([[1]])
})

test('lists foreign keys in both directions under Structure', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'data/main/records?show=structure')
  await expect(page.getByRole('region', { name: 'Foreign keys' })).toContainText('bandbands (id)cascade')
  await page.getByRole('region', { name: 'Foreign keys' }).getByRole('link', { name: 'bands' }).click()
  await page.getByRole('tab', { name: 'Structure' }).click()
  await expect(page.getByRole('region', { name: 'Referenced by' })).toContainText('recordsband')
})
