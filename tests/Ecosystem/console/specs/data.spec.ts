import { readFileSync } from 'node:fs'
import { expect, expectAccessible, expectToFit, open, test, type Page } from '../fixtures.ts'
import { cellsOf } from '../workbook.ts'

test.beforeAll(async ({ cluster }) => {
  await cluster.exec('CREATE TABLE goods (id INTEGER PRIMARY KEY, name TEXT NOT NULL, price REAL DEFAULT 1.5, serial BIGINT)')
  await cluster.exec('CREATE INDEX goods_by_name ON goods(name)')
  await cluster.exec('CREATE VIEW cheap AS SELECT * FROM goods WHERE price < 10')
  await cluster.exec('CREATE TABLE keyless (a, b)')
  await cluster.exec(
    `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 250)
     INSERT INTO goods SELECT i, 'Good ' || i, i, 9007199254740992 + i FROM n`,
  )
})

/** Changes a value in the second column. */
async function edit(page: Page, row: number, column: string, value: string): Promise<void> {
  await page.locator(`[data-row="${row}"][data-column="1"]`).dblclick()
  await page.getByRole('textbox', { name: `Value of ${column}` }).fill(value)
  await page.keyboard.press('Enter')
}

test('sorts, filters and pages through rows @main', async ({ page, cluster }) => {
  await open(page, cluster.url(1), 'data')
  await page.getByRole('navigation', { name: 'Databases' }).getByRole('link', { name: 'goods', exact: true }).click()
  await expect(page.getByText('Rows 1 to 100')).toBeVisible()
  await page.getByRole('columnheader', { name: /price/ }).click()
  await page.getByRole('columnheader', { name: /price/ }).click()
  await expect(page.getByRole('columnheader', { name: /price/ })).toHaveAttribute('aria-sort', 'descending')
  await expect(page.locator('[data-row="0"][data-column="1"]')).toHaveText('Good 250')
  await page.getByRole('button', { name: 'Next' }).click()
  await page.getByRole('button', { name: 'Next' }).click()
  await expect(page.getByText('Rows 201 to 250 (last page)')).toBeVisible()
  await page.getByRole('button', { name: 'Add filter' }).click()
  await page.getByRole('combobox', { name: 'Operator' }).click()
  await page.getByRole('option', { name: '≤' }).click()
  await page.getByRole('textbox', { name: 'Value', exact: true }).fill('3')
  await expect(page.getByText('Rows 1 to 3 (last page)')).toBeVisible()
  // Only now, because the check takes long with many rows.
  await expectAccessible(page)
})

test('the filter "contains" has no wildcards', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE songs (id INTEGER PRIMARY KEY, name TEXT)')
  await cluster.exec("INSERT INTO songs (name) VALUES ('100% Pure'), ('1000 Miles'), ('a_b')")
  await cluster.exec("INSERT INTO songs (name) SELECT 'Half is 50%' FROM goods LIMIT 120")
  await open(page, cluster.url(0), 'data/main/songs?name.contains=100%25')
  const names = page.locator('.grid-cell[data-column="1"]')
  await expect(names).toHaveText(['100% Pure'])
  await page.getByRole('textbox', { name: 'Value', exact: true }).fill('_')
  await expect(names).toHaveText(['a_b'])
  await page.getByRole('textbox', { name: 'Value', exact: true }).fill('pURE')
  await expect(names).toHaveText(['100% Pure'])
  await page.getByRole('textbox', { name: 'Value', exact: true }).fill('%')
  await expect(page.getByRole('button', { name: 'Export 121 rows' })).toBeVisible()
})

test('exports all rows that match the filters, sorted, and the current page only if requested', async ({ page, cluster }) => {
  await page.addInitScript(() => delete (window as { showSaveFilePicker?: unknown }).showSaveFilePicker)
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write'])
  await open(page, cluster.url(0), 'data/main/goods')
  await expect(page.getByRole('button', { name: 'Export 250 rows' })).toBeVisible()
  await page.getByRole('columnheader', { name: /price/ }).click()
  await page.getByRole('columnheader', { name: /price/ }).click()
  await page.getByRole('button', { name: 'Add filter' }).click()
  await page.getByRole('combobox', { name: 'Operator' }).click()
  await page.getByRole('option', { name: '≠' }).click()
  await page.getByRole('textbox', { name: 'Value', exact: true }).fill('7')
  const button = page.getByRole('button', { name: 'Export 249 rows' })
  const choose = async (item: string) => {
    await button.click()
    await page.getByRole('menuitem', { name: item, exact: true }).click()
  }
  const saved = async (item: string) => {
    const download = page.waitForEvent('download')
    await choose(item)
    return readFileSync(await (await download).path(), 'utf8')
  }
  const ids = Array.from({ length: 250 }, (_, i) => 250 - i).filter(id => id !== 7)

  const workbook = async (item: string) => {
    const download = page.waitForEvent('download')
    await choose(item)
    expect((await download).suggestedFilename()).toBe('goods.xlsx')
    return cellsOf(await (await download).path())
  }
  expect((await workbook('Excel')).slice(-4)).toEqual([1, 'Good 1', 1, '9007199254740993'])
  expect(await workbook('Page as Excel')).toHaveLength(4 * 101)

  const lines = (await saved('Exact CSV')).trimEnd().split('\r\n')
  expect(lines[0]).toBe('id,name,price,serial')
  expect(lines.slice(1).map(line => Number(line.split(',')[0]))).toEqual(ids)
  expect(lines.at(-1)).toBe('1,Good 1,1.0,9007199254740993')
  const json = await saved('JSON')
  expect((JSON.parse(json) as { id: number }[]).map(row => row.id)).toEqual(ids)
  expect(json).toContain('"serial":9007199254740993')
  await choose('Copy')
  await expect(page.getByText('Copied 249 rows')).toBeVisible()
  expect((await page.evaluate(() => navigator.clipboard.readText())).split('\n')).toHaveLength(250)

  expect((await saved('Page as exact CSV')).trimEnd().split('\r\n')).toHaveLength(101)
})

test('edits, adds and deletes rows, with the keyboard and with exact integers @main', async ({ page, cluster }) => {
  await open(page, cluster.url(2), 'data/main/goods')
  const grid = page.getByRole('grid')
  await grid.focus()
  await page.keyboard.press('ArrowDown')
  await page.keyboard.press('End')
  await page.keyboard.press('Enter')
  const value = page.getByRole('textbox', { name: 'Value of serial' })
  await expect(value).toHaveValue('9007199254740993')
  await value.fill('9223372036854775808')
  await expect(page.getByText('Integers must be between', { exact: false })).toBeVisible()
  await value.fill('9223372036854775807')
  await page.keyboard.press('Enter')
  await page.keyboard.press('Home')
  await page.keyboard.press('ArrowRight')
  await page.keyboard.press('Enter')
  await page.getByRole('textbox', { name: 'Value of name' }).fill('Changed')
  await page.keyboard.press('Enter')
  await page.getByRole('button', { name: 'Save (Ctrl+S)' }).click()
  await expect(page.getByRole('group', { name: 'Unsaved changes' })).toHaveCount(0)
  expect((await cluster.send({ command: 'query', query: 'SELECT name, CAST(serial AS TEXT) FROM goods WHERE id = 1' })).rows).toEqual([
    ['Changed', '9223372036854775807'],
  ])

  await page.getByRole('button', { name: 'Add row' }).click()
  await page.getByRole('button', { name: 'Insert row' }).click()
  await expect(page.getByText('NOT NULL constraint failed', { exact: false })).toBeVisible()
  await page.getByRole('textbox', { name: 'name' }).fill('Added')
  await page.getByRole('button', { name: 'Insert row' }).click()
  await expect(page.getByRole('dialog')).toHaveCount(0)
  expect((await cluster.send({ command: 'query', query: "SELECT id, price FROM goods WHERE name = 'Added'" })).rows).toEqual([[251, 1.5]])

  await page.locator('[data-row="4"]:not([data-column])').click()
  await page.locator('[data-row="5"]:not([data-column])').click({ modifiers: ['Shift'] })
  await page.keyboard.press('Delete')
  await page.getByRole('dialog').getByRole('button', { name: 'Delete 2 rows' }).click()
  await page.getByRole('button', { name: 'Save (Ctrl+S)' }).click()
  await expect(page.locator('[data-row="4"][data-column="0"]')).toHaveText('7')
})

test('names the cascades of a deletion, and keeps it pending until it is saved', async ({ page, cluster }) => {
  const transaction = [
    'CREATE TABLE teams (id INTEGER PRIMARY KEY, name TEXT, parent REFERENCES teams ON DELETE CASCADE)',
    `CREATE TABLE games (day TEXT, home INTEGER REFERENCES teams ON DELETE CASCADE, guest REFERENCES teams ON DELETE CASCADE,
       PRIMARY KEY (day, home)) WITHOUT ROWID`,
    'CREATE TABLE goals (day, home, FOREIGN KEY (day, home) REFERENCES games ON DELETE CASCADE)',
    'CREATE TABLE fans (team REFERENCES teams ON DELETE SET NULL)',
    'CREATE TABLE debts (team REFERENCES teams)',
    'CREATE TRIGGER goal_removed AFTER DELETE ON goals BEGIN SELECT 1; END',
    // A cycle of two teams, and a game that belongs to both.
    "INSERT INTO teams VALUES (1, 'A', 2), (2, 'B', 1), (3, 'C', NULL), (4, 'D', NULL)",
    "INSERT INTO games VALUES ('01', 1, 2), ('1', 3, 2), ('1', 4, 3)",
    "INSERT INTO goals VALUES ('01', 1), ('01', 1), ('1', 3), ('1', 4)",
    'INSERT INTO fans VALUES (1), (3)',
    'INSERT INTO debts VALUES (4)',
  ].map(query => ({ query }))
  await cluster.send({ command: 'exec', transaction })
  const query = 'SELECT (SELECT count(*) FROM teams), (SELECT count(*) FROM games), (SELECT count(*) FROM goals), count(team) FROM fans'
  const counts = async () => (await cluster.send({ command: 'query', query })).rows![0]
  const dialog = page.getByRole('dialog')
  const bar = page.getByRole('group', { name: 'Unsaved changes' })
  const askToDelete = async (row: number) => {
    await page.locator(`[data-row="${row}"][data-column="1"]`).click()
    await page.keyboard.press('Delete')
  }
  const effects = [
    'Also deletes 2 rows of games.',
    'Also deletes 3 rows of goals.',
    'Also deletes 1 row of teams.',
    'Sets team to NULL in 1 row of fans.',
    'The trigger goal_removed on goals may change more rows.',
  ]
  page.on('dialog', question => void question.accept())
  await open(page, cluster.url(0), 'data/main/teams')
  await askToDelete(3)
  await expect(dialog).toContainText('Fails unless you first change or delete 1 row of debts')
  await dialog.getByRole('button', { name: 'Cancel' }).click()
  await askToDelete(0)
  await expect(dialog.getByRole('listitem')).toHaveText(effects)
  await expectAccessible(page)
  await dialog.getByRole('button', { name: 'Delete row' }).click()
  await page.reload()
  await expect(bar).toContainText('1 row to delete')
  await expect(page.locator('[data-deleted] [data-column="1"]')).toHaveText('A')
  await expectAccessible(page, 'color-contrast')
  expect(await counts()).toEqual([4, 3, 4, 2])

  // The row is no longer the one that the user saw.
  await cluster.exec("UPDATE teams SET name = 'New' WHERE id = 1")
  await page.keyboard.press('Control+s')
  await expect(page.getByText('Edit conflict')).toBeVisible()
  await bar.getByRole('button', { name: 'Discard' }).click()
  await expect(page.locator('[data-deleted]')).toHaveCount(0)
  expect(await counts()).toEqual([4, 3, 4, 2])

  await page.getByRole('button', { name: 'Refresh', exact: true }).click()
  await expect(page.locator('[data-row="0"][data-column="1"]')).toHaveText('New')
  await askToDelete(0)
  await dialog.getByRole('button', { name: 'Delete row' }).click()
  await edit(page, 2, 'name', 'Third')
  await expect(bar).toContainText('1 change in 1 row, 1 row to delete')
  await bar.getByRole('button', { name: 'Review' }).click()
  await expect(dialog.getByRole('listitem')).toHaveText(effects)
  await page.keyboard.press('Escape')
  await page.keyboard.press('Control+s')
  await expect(page.locator('.grid-cell[data-column="1"]')).toHaveText(['Third', 'D'])
  expect(await counts()).toEqual([2, 1, 1, 1])

  // The primary key has two columns.
  await page.getByRole('link', { name: 'games', exact: true }).click()
  await expect(page.getByText('Rows 1 to 1 (last page)')).toBeVisible()
  await page.locator('[data-row="0"][data-column="0"]').click()
  await page.keyboard.press('Delete')
  await expect(dialog).toContainText('Also deletes 1 row of goals.')
  await dialog.getByRole('button', { name: 'Delete row' }).click()
  await page.keyboard.press('Control+s')
  await expect(page.getByText('games has no rows')).toBeVisible()
})

test('does not overwrite a concurrent change', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'data/main/goods')
  await page.locator('[data-row="1"][data-column="1"]').dblclick()
  await page.getByRole('textbox', { name: 'Value of name' }).fill('Mine')
  await page.keyboard.press('Enter')
  await cluster.exec("UPDATE goods SET name = 'Theirs' WHERE id = 2")
  await edit(page, 2, 'name', 'Also mine')
  await page.getByRole('button', { name: 'Save (Ctrl+S)' }).click()
  await expect(page.getByText('Edit conflict')).toBeVisible()
  const names = async () => (await cluster.send({ command: 'query', query: 'SELECT name FROM goods WHERE id IN (2, 3)' })).rows
  expect(await names()).toEqual([['Theirs'], ['Good 3']])
  await page.getByRole('button', { name: 'Review' }).click()
  await page.getByRole('button', { name: 'Discard changes to goods, id = 2' }).click()
  await expectAccessible(page)
  await page.keyboard.press('Escape')
  await page.getByRole('button', { name: 'Save (Ctrl+S)' }).click()
  await expect(page.getByRole('group', { name: 'Unsaved changes' })).toHaveCount(0)
  expect(await names()).toEqual([['Theirs'], ['Also mine']])
})

test('keeps unsaved changes to several rows and tables until they are saved together or discarded', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE people (id INTEGER PRIMARY KEY, name TEXT)')
  await cluster.exec("INSERT INTO people VALUES (1, 'Ann'), (9007199254740993, 'Bob')")
  const asked: string[] = []
  page.on('dialog', dialog => {
    asked.push(dialog.type())
    void dialog.accept()
  })
  const marked = page.locator('.grid-cell[data-draft]')
  const bar = page.getByRole('group', { name: 'Unsaved changes' })
  await open(page, cluster.url(0), 'data/main/people')
  await edit(page, 0, 'name', 'Anna')
  // A click elsewhere keeps the text in the editor.
  await page.locator('[data-row="1"][data-column="1"]').dblclick()
  await page.getByRole('textbox', { name: 'Value of name' }).fill('Bobby')
  await page.getByRole('link', { name: 'goods', exact: true }).click()
  await edit(page, 9, 'name', 'Tenth')
  await page.getByRole('button', { name: 'Next' }).click()
  await expect(page.getByText('Rows 101 to 200')).toBeVisible()
  await expect(bar).toContainText('3 changes in 3 rows')
  await page.getByRole('link', { name: 'SQL', exact: true }).click()
  await expect(page.getByRole('link', { name: 'Data' })).toContainText('3 unsaved')
  await page.reload()
  expect(asked).toEqual(['beforeunload'])
  await page.getByRole('link', { name: 'Data' }).click()
  await page.getByRole('link', { name: 'people' }).click()
  await expect(marked).toHaveText(['Anna', 'Bobby'])

  const people = async () => (await cluster.send({ command: 'query', query: 'SELECT name FROM people' })).rows
  expect(await people()).toEqual([['Ann'], ['Bob']])
  const requests: string[] = []
  page.on('request', request => request.postData()?.includes('"transaction"') && requests.push(request.url()))
  await page.keyboard.press('Control+s')
  await expect(bar).toHaveCount(0)
  await expect(marked).toHaveCount(0)
  expect(requests).toHaveLength(1)
  expect(await people()).toEqual([['Anna'], ['Bobby']])
  expect((await cluster.send({ command: 'query', query: "SELECT count(*) FROM goods WHERE name = 'Tenth'" })).rows).toEqual([[1]])

  await edit(page, 0, 'name', 'Nobody')
  await page.getByRole('button', { name: 'Discard' }).click()
  await expect(page.locator('[data-row="0"][data-column="1"]')).toHaveText('Anna')
  await page.reload()
  await expect(page.locator('[data-row="0"][data-column="1"]')).toHaveText('Anna')
  expect(asked).toHaveLength(1)
})

test('explains why a table is read-only, and shows the SQL of tables', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'data/main/cheap')
  await expect(page.getByText('Views cannot be edited here', { exact: false })).toBeVisible()
  await expect(page.getByRole('button', { name: 'Add row' })).toHaveCount(0)
  await page.getByRole('link', { name: 'keyless' }).click()
  await expect(page.getByText('no primary key', { exact: false })).toBeVisible()
  await expect(page.getByText('keyless has no rows')).toBeVisible()
  await page.getByRole('link', { name: 'goods', exact: true }).click()
  await page.getByRole('tab', { name: 'Structure' }).click()
  await expect(page.getByText('CREATE INDEX goods_by_name ON goods(name)')).toBeVisible()
  await expectAccessible(page)
})

test('fits a phone, in the dark theme', async ({ page, cluster }) => {
  await page.emulateMedia({ colorScheme: 'dark' })
  await page.setViewportSize({ width: 400, height: 800 })
  await page.goto(`${cluster.url(0)}/#/data`)
  await page.getByRole('link', { name: 'goods', exact: true }).click()
  await expect(page.getByRole('grid')).toBeVisible()
  await expectToFit(page)
  await expectAccessible(page, 'color-contrast')
  await page.getByRole('button', { name: 'All tables' }).click()
  await expect(page.getByRole('link', { name: 'goods', exact: true })).toBeVisible()
})
