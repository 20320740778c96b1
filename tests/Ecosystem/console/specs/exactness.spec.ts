import type { Cluster } from '../cluster.ts'
import { choose, expect, open, test, write, type Page } from '../fixtures.ts'

async function rowsOf(cluster: Cluster, query: string): Promise<unknown[][] | undefined> {
  return (await cluster.send({ command: 'query', query })).rows
}

async function edit(page: Page, column: number, name: string, value: string): Promise<void> {
  await page.locator(`[data-row="0"][data-column="${column}"]`).dblclick()
  await page.getByRole('textbox', { name: `Value of ${name}` }).fill(value)
}

/** The second click of a double click can come after the response to the first one. */
async function finishDoubleClick(page: Page): Promise<void> {
  await page.mouse.down({ clickCount: 2 })
  await page.mouse.up({ clickCount: 2 })
}

/** Lets all nodes execute writes, but loses their responses until the returned function is called. */
async function loseResponses(page: Page): Promise<() => Promise<void>> {
  await page.route('**/query', async route => {
    const isWrite = /"command":"(exec|insert)"/.test(route.request().postData() ?? '')
    await (isWrite ? route.fetch().then(() => route.abort()) : route.continue())
  })
  return () => page.unrouteAll({ behavior: 'wait' })
}

test('Ctrl+Enter after a semicolon and a comment runs the statement of that line @main', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE checked AS SELECT 1 AS id')
  await open(page, cluster.url(0), 'sql')
  await page.getByRole('textbox', { name: 'SQL' }).fill("SELECT 'seen'; -- check first\nDELETE FROM checked WHERE id = 1")
  await page.keyboard.press('Control+Home')
  await page.keyboard.press('End')
  await page.keyboard.press('Control+Enter')
  await expect(page.getByRole('gridcell', { name: 'seen' })).toBeVisible()
  expect(await rowsOf(cluster, 'SELECT * FROM checked')).toEqual([[1]])
})

test('each statement has its own inputs for parameters without a name', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE asked (a)')
  await open(page, cluster.url(0), 'sql?query=INSERT INTO asked VALUES (?); INSERT INTO asked VALUES (?)')
  await page.getByRole('textbox', { name: '?1 in statement 1' }).fill('7')
  await page.getByRole('textbox', { name: '?1 in statement 2' }).fill('8')
  await page.getByRole('button', { name: 'Run all' }).click()
  await expect.poll(() => rowsOf(cluster, 'SELECT * FROM asked')).toEqual([[7], [8]])
})

test('asks before it replaces a query that another user has just saved', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'sql?query=SELECT 2')
  await page.getByRole('button', { name: 'Save', exact: true }).click()
  await page.getByLabel('Name', { exact: true }).fill('contested')
  await page.request.put(`${cluster.url(1)}/saved-queries`, { data: { name: 'contested', query: 'SELECT 1' } })
  await page.getByRole('dialog').getByRole('button', { name: 'Save' }).click()
  const replace = page.getByRole('dialog').getByRole('button', { name: 'Replace' })
  await replace.hover()
  await finishDoubleClick(page)
  await expect(replace).toBeEnabled()
  expect((await cluster.get(0, '/saved-queries')).text).toContain('"contested","query":"SELECT 1"')
  await replace.click()
  await expect.poll(async () => (await cluster.get(0, '/saved-queries')).text).toContain('"contested","query":"SELECT 2"')
  await page.request.delete(`${cluster.url(0)}/saved-queries?name=contested`)
})

test('saves nothing while a value is invalid, and keeps the line ends of a text', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE priced (id INTEGER PRIMARY KEY, note TEXT, price REAL)')
  await cluster.exec('INSERT INTO priced VALUES (1, ?, 5.5)', ['a\r\nb'])
  await open(page, cluster.url(0), 'data/main/priced')
  await page.locator('[data-row="0"][data-column="1"]').dblclick()
  await page.getByRole('textbox', { name: 'Value of note' }).press('Control+End')
  await page.keyboard.type('c\n')
  await edit(page, 2, 'price', '')
  await page.keyboard.type('1,250.75')
  await page.keyboard.press('Control+s')
  await expect(page.getByRole('group', { name: 'Unsaved changes' }).getByRole('button', { name: 'Save' })).toBeDisabled()
  expect(await rowsOf(cluster, 'SELECT note, price FROM priced')).toEqual([['a\r\nb', 5.5]])
  await page.getByRole('textbox', { name: 'Value of price' }).fill('1250.75')
  await page.keyboard.press('Control+s')
  await expect.poll(() => rowsOf(cluster, 'SELECT note, price FROM priced')).toEqual([['a\r\nbc', 1250.75]])
})

test('edits the column that it shows after another client has dropped and added columns', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE contacts (id INTEGER PRIMARY KEY, phone TEXT, email TEXT)')
  await cluster.exec("INSERT INTO contacts VALUES (1, '555', 'old')")
  await open(page, cluster.url(0), 'data/main/contacts')
  await expect(page.getByRole('gridcell', { name: '555' })).toBeVisible()
  await cluster.exec('ALTER TABLE contacts DROP COLUMN phone')
  await cluster.exec("ALTER TABLE contacts ADD COLUMN phone TEXT DEFAULT 'none'")
  await cluster.exec('ALTER TABLE contacts ADD COLUMN city TEXT')
  await page.getByRole('button', { name: 'Refresh', exact: true }).click()
  await expect(page.getByRole('columnheader')).toContainText(['id', 'email', 'phone', 'city'])
  await edit(page, 1, 'email', 'new')
  await page.keyboard.press('Control+s')
  await expect.poll(() => rowsOf(cluster, 'SELECT email, phone FROM contacts')).toEqual([['new', 'none']])
})

test('a write that is repeated after a lost response is executed once', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE once (id INTEGER PRIMARY KEY, name TEXT)')
  await open(page, cluster.url(0), 'data/main/once')
  await page.getByRole('button', { name: 'Add row' }).click()
  let mend = await loseResponses(page)
  await page.getByRole('button', { name: 'Insert row' }).click()
  await expect(page.getByRole('dialog').getByRole('alert')).toBeVisible()
  await mend()
  await page.getByRole('button', { name: 'Insert row' }).click()
  await expect(page.getByRole('dialog')).toHaveCount(0)
  expect(await rowsOf(cluster, 'SELECT * FROM once')).toEqual([[1, null]])

  await edit(page, 1, 'name', 'Ann')
  mend = await loseResponses(page)
  await page.keyboard.press('Control+s')
  await expect(page.getByRole('alert')).toContainText('does not respond')
  await mend()
  await page.keyboard.press('Control+s')
  await expect(page.getByRole('group', { name: 'Unsaved changes' })).toHaveCount(0)
  expect(await rowsOf(cluster, 'SELECT * FROM once')).toEqual([[1, 'Ann']])
})

test('Operations sends exactly what was typed, and only once for a double click', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'operations')
  const [send, answer] = [page.getByRole('button', { name: 'Send' }), page.getByRole('region', { name: 'Response body' })]
  await choose(page, 'Operation', 'CREATE_TABLE')
  await page.getByRole('textbox', { name: 'Table' }).fill('exact')
  await page.getByRole('textbox', { name: 'Columns' }).fill('{"id": "int", "2024": "int"}')
  await send.click()
  await expect(answer).toBeVisible()
  expect(await rowsOf(cluster, "SELECT name FROM pragma_table_info('exact')")).toEqual([['id'], ['2024']])

  await choose(page, 'Operation', 'INSERT')
  await expect(answer).toHaveCount(0)
  await page.getByRole('textbox', { name: 'Data' }).fill('[{"id": 9007199254740992}, {"id": 9007199254740993}]')
  await send.click()
  await expect(answer).toBeVisible()
  await finishDoubleClick(page)
  await choose(page, 'Operation', 'DELETE')
  await page.getByRole('textbox', { name: 'Condition' }).fill('{"id":9007199254740993}')
  await send.click()
  await expect(answer).toContainText('"rows_affected": 1')
  expect(await rowsOf(cluster, 'SELECT CAST(id AS TEXT) FROM exact')).toEqual([['9007199254740992']])
})

test('counts the rows before it empties or drops a table', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE owners (id INTEGER PRIMARY KEY)')
  await cluster.exec('CREATE TABLE owned (owner REFERENCES owners ON DELETE CASCADE)')
  await cluster.exec('INSERT INTO owners VALUES (1)')
  await cluster.exec('INSERT INTO owned VALUES (1), (1)')
  await open(page, cluster.url(0), 'operations')
  await choose(page, 'Operation', 'UPDATE')
  await page.getByRole('combobox', { name: 'Table' }).fill('owners')
  await page.getByRole('checkbox', { name: 'All rows' }).check()
  await choose(page, 'Operation', 'DELETE')
  await expect(page.getByRole('checkbox', { name: 'All rows' })).not.toBeChecked()
  await page.getByRole('checkbox', { name: 'All rows' }).check()
  await page.getByRole('button', { name: 'Send' }).click()
  await expect(page.getByRole('dialog')).toContainText(/1 row will be deleted.*Also deletes 2 rows of owned/)
  await page.getByRole('button', { name: 'Cancel' }).click()

  await open(page, cluster.url(0), 'data/main/owners?show=structure')
  await page.getByRole('button', { name: 'Drop table' }).click()
  await expect(page.getByRole('dialog')).toContainText('Also deletes 2 rows of owned')
  expect(await rowsOf(cluster, 'SELECT count(*) FROM owned')).toEqual([[2]])
})

test('the designer keeps the default of a text column, and accepts a keyword as a name', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'data/main')
  await page.getByRole('link', { name: 'New table' }).click()
  await page.getByRole('textbox', { name: 'Table', exact: true }).fill('zips ')
  await page.getByLabel('Name of column 2').fill('returning ')
  await page.getByLabel('Default of column 2').fill('01234')
  await page.getByRole('button', { name: 'Create table' }).click()
  await expect(page.getByText('zips has no rows')).toBeVisible()
  await cluster.exec('INSERT INTO zips DEFAULT VALUES')
  expect(await rowsOf(cluster, 'SELECT zips."returning" FROM zips')).toEqual([['01234']])
})

test('applies two filters with the same operator, and keeps the position of the grid after a save', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE tall (id INTEGER PRIMARY KEY, name TEXT)')
  await cluster.exec('WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 90) INSERT INTO tall (id) SELECT i FROM n')
  await open(page, cluster.url(0), 'data/main/tall?id.ne=1&id.ne=2')
  await expect(page.getByText('Rows 1 to 88 (last page)')).toBeVisible()
  await page.getByRole('grid').press('Control+End')
  await page.getByRole('grid').press('Control+End')
  await page.keyboard.press('Enter')
  await page.getByRole('textbox', { name: 'Value of name' }).fill('last')
  await cluster.exec("UPDATE tall SET name = 'reloaded' WHERE id = 89")
  await page.keyboard.press('Control+s')
  await expect(page.getByRole('gridcell', { name: 'reloaded' })).toBeInViewport()
  expect(await rowsOf(cluster, 'SELECT name FROM tall WHERE id = 90')).toEqual([['last']])
})

test('copies unsaved values as the grid shows them, and asks before it exports without them', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE drafted (id INTEGER PRIMARY KEY, name TEXT)')
  await cluster.exec("INSERT INTO drafted VALUES (1, 'old')")
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write'])
  await open(page, cluster.url(0), 'data/main/drafted')
  const copied = () => page.evaluate(() => navigator.clipboard.readText())
  await edit(page, 1, 'name', 'new')
  await page.keyboard.press('Enter')
  await page.getByRole('grid').press('Control+c')
  await expect.poll(copied).toBe('new')
  await page.getByRole('button', { name: 'Export 1 row' }).click()
  await expect(page.getByRole('menuitem')).toHaveText(['Export without them'])
  await page.getByRole('menuitem').click()
  await page.getByRole('menuitem', { name: 'Copy', exact: true }).click()
  await expect.poll(copied).toContain('1\told')
  expect(await rowsOf(cluster, 'SELECT name FROM drafted')).toEqual([['old']])
})

test('a parameter that is typed with a decimal point is a REAL, and $1 has an input too', async ({ page, cluster }) => {
  await open(page, cluster.url(0), `sql?${new URLSearchParams({ query: 'SELECT 5 / :divisor' })}`)
  await page.getByRole('textbox', { name: ':divisor' }).fill('2.0')
  await page.getByRole('button', { name: 'Run all' }).click()
  await expect(page.getByRole('gridcell', { name: '2.5' })).toBeVisible()

  await write(page, 'SELECT $2 || $1')
  await page.getByRole('textbox', { name: '$1' }).fill('first')
  await page.getByRole('textbox', { name: '$2' }).fill('second')
  await page.getByRole('button', { name: 'Run all' }).click()
  await expect(page.getByRole('gridcell', { name: 'secondfirst' })).toBeVisible()
})

test('a double click on Run executes a statement once', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE clicked (a)')
  await open(page, cluster.url(0), 'sql?query=INSERT INTO clicked VALUES (1)')
  for (const [clicks, name] of ['Run', 'Run all'].entries()) {
    const button = page.getByRole('button', { name, exact: true })
    await button.click()
    await expect.poll(() => rowsOf(cluster, 'SELECT count(*) FROM clicked')).toEqual([[clicks + 1]])
    await expect(button).toBeEnabled()
    await finishDoubleClick(page)
    await expect(button).toBeEnabled()
    expect(await rowsOf(cluster, 'SELECT count(*) FROM clicked')).toEqual([[clicks + 1]])
  }
})

test('Operations asks before it empties a table with an empty condition', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE spared AS SELECT 1 AS id')
  await open(page, cluster.url(0), 'operations')
  await choose(page, 'Operation', 'DELETE')
  await page.getByRole('combobox', { name: 'Table' }).fill('spared')
  await page.getByRole('textbox', { name: 'Condition' }).fill('{ }')
  await page.getByRole('checkbox', { name: 'All rows' }).check()
  await page.getByRole('button', { name: 'Send' }).click()
  await expect(page.getByRole('dialog')).toContainText('1 row will be deleted')
  expect(await rowsOf(cluster, 'SELECT * FROM spared')).toEqual([[1]])
})
