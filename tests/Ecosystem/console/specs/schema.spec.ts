import { expect, expectAccessible, expectToFit, open, test } from '../fixtures.ts'

test.beforeAll(async ({ cluster }) => {
  await cluster.send({ command: 'create_db', database: 'designed' })
  await cluster.send({ command: 'exec', database: 'designed', query: 'CREATE TABLE makers (id INTEGER PRIMARY KEY, name TEXT)' })
})

test.afterAll(async ({ cluster }) => {
  await cluster.send({ command: 'drop_db', database: 'designed' })
})

test('creates a table with a foreign key, adds a column and an index, and drops them', async ({ page, cluster }) => {
  // Not the master, which must change the schema.
  await open(page, cluster.url(2), 'data/designed')
  await page.getByRole('link', { name: 'New table' }).click()
  await page.getByRole('textbox', { name: 'Table', exact: true }).fill('items')
  await page.getByLabel('Name of column 2').fill('label')
  await page.getByLabel('Column 2 is not null').check()
  await page.getByLabel('Default of column 2').fill("it's new")
  await page.getByRole('button', { name: 'Add column' }).click()
  await page.getByRole('combobox', { name: 'Column 3 refers to' }).click()
  await page.getByRole('option', { name: 'makers' }).click()
  await page.getByRole('combobox', { name: 'On delete, column 3' }).click()
  await page.getByRole('option', { name: 'delete as well' }).click()
  const sql = page.getByRole('region', { name: 'SQL statement' })
  await expect(sql).toContainText("label TEXT NOT NULL DEFAULT 'it''s new'")
  await expect(sql).toContainText('maker_id INTEGER REFERENCES makers (id) ON DELETE CASCADE')
  const hiddenPx = await page.getByRole('region', { name: 'New columns' }).evaluate(table => table.scrollWidth - table.clientWidth)
  expect(hiddenPx, 'the buttons at the end of a row are visible without scrolling').toBe(0)
  await expectAccessible(page)
  await page.getByRole('button', { name: 'Create table' }).click()
  await expect(page.getByText('items has no rows')).toBeVisible()

  await page.getByRole('tab', { name: 'Structure' }).click()
  await page.getByRole('button', { name: 'Add column' }).click()
  const dialog = page.getByRole('dialog')
  await dialog.getByLabel('Name of column 1').fill('Label')
  await expect(dialog.getByText('Duplicate column name: label')).toBeVisible()
  await dialog.getByLabel('Name of column 1').fill('weight')
  await expect(dialog.getByRole('region', { name: 'SQL statement' })).toHaveText('ALTER TABLE items ADD COLUMN weight TEXT')
  await expectAccessible(page)
  await dialog.getByRole('button', { name: 'Add column' }).click()
  await expect(page.getByRole('region', { name: 'Columns', exact: true })).toContainText('weight')

  await page.getByRole('button', { name: 'Add index' }).click()
  await dialog.getByRole('combobox', { name: 'Columns' }).click()
  await page.getByRole('option', { name: 'maker_id' }).click()
  await page.getByRole('option', { name: 'weight' }).click()
  await page.keyboard.press('Escape')
  await dialog.getByRole('button', { name: 'Add index' }).click()
  await expect(page.getByText('CREATE INDEX items_by_maker_id_weight ON items (maker_id, weight)')).toBeVisible()
  await page.getByRole('button', { name: 'Drop index items_by_maker_id_weight' }).click()
  await dialog.getByRole('button', { name: 'Drop' }).click()
  await expect(page.getByText('CREATE INDEX')).toHaveCount(0)

  await page.getByRole('button', { name: 'Drop table' }).click()
  await dialog.getByLabel(/^Type items to confirm/).fill('items')
  await dialog.getByRole('button', { name: 'Drop' }).click()
  await expect(page.getByRole('region', { name: 'Tables' })).not.toContainText('items')
})

test('stays on another page that the user opens while a table is created', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'data/designed?show=new')
  await page.getByRole('textbox', { name: 'Table', exact: true }).fill('slow')
  await page.getByLabel('Name of column 2').fill('label')
  await page.route('**/query', async route => {
    if (route.request().postData()?.includes('CREATE TABLE')) {
      await page.getByRole('link', { name: 'Activity' }).click()
    }

    await route.continue()
  })
  await page.getByRole('button', { name: 'Create table' }).click()
  await expect(page.getByText('Table "slow" created')).toBeVisible()
  await expect(page).toHaveURL(/#\/activity$/)
})

test('the form for a table fits a phone', async ({ page, cluster }) => {
  await page.setViewportSize({ width: 400, height: 800 })
  await page.goto(`${cluster.url(0)}/#/data/designed?show=new`)
  await expect(page.getByRole('button', { name: 'Create table' })).toBeVisible()
  await expectToFit(page)
})
