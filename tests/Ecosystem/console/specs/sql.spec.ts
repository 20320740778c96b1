import { once } from 'node:events'
import { connect, createServer, type AddressInfo } from 'node:net'
import { pipeline } from 'node:stream'
import type { Route } from '@playwright/test'
import { expect, expectAccessible, expectToFit, open, test, write, type Page } from '../fixtures.ts'
import { cellsOf } from '../workbook.ts'

const runKey = 'Control+Enter'

function cell(page: Page, row: number, column: number) {
  return page.locator(`.grid-cell[data-row="${row}"][data-column="${column}"]`)
}

/** Counts the JSON that the page parses, and how much of it without a pause. Unlike times, this does not depend on the machine's load. */
function watchParsing(page: Page) {
  return page.evaluateHandle(() => {
    const counts = { totalChars: 0, charsAtOnce: 0, charsAtOnceMax: 0 }
    const { port1, port2 } = new MessageChannel()
    const { parse } = JSON
    port1.onmessage = () => (counts.charsAtOnce = 0)
    JSON.parse = (text, reviver) => {
      counts.totalChars += text.length
      counts.charsAtOnce += text.length
      counts.charsAtOnceMax = Math.max(counts.charsAtOnceMax, counts.charsAtOnce)
      port2.postMessage(null)
      return parse(text, reviver)
    }
    return counts
  })
}

test.beforeAll(async ({ cluster }) => {
  await cluster.exec('CREATE TABLE IF NOT EXISTS sql_items (id INTEGER PRIMARY KEY, name TEXT NOT NULL)')
})

test('runs the statement at the cursor, shows exact values, and scrolls through 100,000 rows @main', async ({ page, cluster }) => {
  await open(page, cluster.url(1), 'sql')
  const parsing = await watchParsing(page)
  await write(
    page,
    `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 100000)
SELECT i, 9007199254740993 AS big, 2.0 AS r, NULL AS none, x'00ff' AS bytes, 'text' AS t FROM n;
SELECT 'not this one';`,
  )
  await page.keyboard.press(runKey)
  const status = page.getByRole('region', { name: 'Results' }).getByRole('status')
  await expect(status).toContainText(/^100,000 rows · .* m?s · log index \d+ · node \d$/)
  const { totalChars, charsAtOnceMax } = await parsing.jsonValue()
  expect(charsAtOnceMax, 'the page must not freeze').toBeLessThan(totalChars / 10)
  await expect(cell(page, 0, 1)).toHaveText('9007199254740993')
  await expect(cell(page, 0, 2)).toHaveText('2.0')
  await expect(cell(page, 0, 3)).toHaveText('NULL')
  await expect(cell(page, 0, 4)).toHaveText("2 B x'00ff'")
  await cell(page, 0, 0).click()
  await page.keyboard.press('Control+End')
  await expect(cell(page, 99_999, 0)).toHaveText('100000')
  expect(await page.locator('.grid-cell').count()).toBeLessThan(1000)
})

test('cuts a longer result after 100,000 rows, whatever its texts contain', async ({ page, cluster }) => {
  await open(page, cluster.url(1), 'sql')
  await write(page, String.raw`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT '"],[\' || i AS "[[" FROM n`)
  await page.keyboard.press(runKey)
  await expect(page.getByText('Results are limited to 100,000 rows')).toBeVisible()
  await expect(page.getByRole('region', { name: 'Results' }).getByRole('status')).toContainText(/^100,000 rows/)
  await cell(page, 0, 0).click()
  await page.keyboard.press('Control+End')
  await expect(cell(page, 99_999, 0)).toHaveText('"],[\\100000')
})

test('exports exact values as CSV and JSON', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'sql')
  await write(page, `SELECT 9007199254740993 AS big, 'a "b", c' AS t, NULL AS none, '' AS empty`)
  await page.keyboard.press(runKey)
  await expect(cell(page, 0, 0)).toBeVisible()
  const exported = async (kind: string) => {
    const download = page.waitForEvent('download')
    await page.getByRole('button', { name: kind, exact: true }).click()
    const chunks = await (await (await download).createReadStream()).toArray()
    return Buffer.concat(chunks as Buffer[]).toString()
  }
  expect(await exported('Exact CSV')).toBe('big,t,none,empty\r\n9007199254740993,"a ""b"", c",,""\r\n')
  expect(await exported('JSON')).toContain('"big":9007199254740993,"t":"a \\"b\\", c","none":null,"empty":""')
})

test('neither a workbook nor a copy contains a formula, and an export does not repeat a write', async ({ page, context, cluster }) => {
  await context.grantPermissions(['clipboard-read', 'clipboard-write'])
  await open(page, cluster.url(0), 'sql')
  const values = `'=2*3' AS "=a", '0049' AS b, -1.5 AS c, 9007199254740993 AS d, x'00ff' AS e, '@x' AS e`
  await write(page, `INSERT INTO sql_items(name) VALUES ('exported') RETURNING ${values}`)
  await page.keyboard.press(runKey)
  await expect(cell(page, 0, 0)).toHaveText('=2*3')
  const clipboard = () => page.evaluate(() => navigator.clipboard.readText())

  const download = page.waitForEvent('download')
  await page.getByRole('button', { name: 'Excel' }).click()
  const cells = cellsOf(await (await download).path())
  expect(cells).toEqual(['=a', 'b', 'c', 'd', 'e', 'e', '=2*3', '0049', -1.5, '9007199254740993', 'AP8=', '@x'])
  await page.getByRole('button', { name: 'Copy', exact: true }).click()
  await expect.poll(clipboard).toBe(`'=a\tb\tc\td\te\te\n'=2*3\t0049\t-1.5\t9007199254740993\tx'00ff'\t'@x`)
  await cell(page, 0, 0).dblclick()
  await page.getByRole('button', { name: 'Copy without formulas' }).click()
  await expect.poll(clipboard).toBe(`'=2*3`)
  await page.keyboard.press('Escape')

  await write(page, `DELETE FROM sql_items WHERE name = 'exported' RETURNING printf('%.40000c', 'a') AS long`)
  await page.keyboard.press(runKey)
  await expect(page.getByRole('status').filter({ hasText: '1 row changed' })).toBeVisible()
  await expect(cell(page, 0, 0)).toContainText('aaa')
  await page.getByRole('button', { name: 'Excel' }).click()
  await expect(page.getByText('"long" in row 1 is longer')).toBeVisible()
})

test('marks the token that caused an error, and does not run the statements after it', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'sql')
  await write(page, "INSERT INTO sql_items(name) VALUES ('kept');\nSELECT * FORM sql_items;\nINSERT INTO sql_items(name) VALUES ('never')")
  await page.keyboard.press('Control+Shift+Enter')
  await expect(page.getByText('near "FORM": syntax error')).toBeVisible()
  await expect(page.locator('.cm-sql-error')).toHaveText('FORM')
  await expect(page.getByText('The previous statement was committed.')).toBeVisible()
  const items = page.getByRole('list', { name: 'Statements' }).getByRole('button')
  await expect(items.nth(2)).toContainText('not run')
  await expectAccessible(page)
})

test('shows inputs for named and numbered parameters, and sends their values with the right type', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'sql')
  await write(page, "SELECT :n + 1 AS n, @text AS t, $none AS none, ':not' AS s; -- ?")
  const parameters = page.getByRole('group', { name: 'Parameters' })
  await expect(parameters.getByRole('textbox')).toHaveCount(3)
  await parameters.getByRole('textbox', { name: ':n' }).fill('9007199254740993')
  await parameters.getByRole('textbox', { name: '@text' }).fill("it's 007")
  await page.getByRole('button', { name: 'Run', exact: true }).click()
  await expect(cell(page, 0, 0)).toHaveText('9007199254740994')
  await expect(cell(page, 0, 1)).toHaveText("it's 007")
  await expect(cell(page, 0, 2)).toHaveText('NULL')
  await expectAccessible(page)

  await write(page, 'SELECT typeof(?), ?2, typeof(?1)')
  await parameters.getByRole('textbox', { name: '?1' }).fill('7')
  await parameters.getByRole('textbox', { name: '?2' }).fill('x')
  await page.getByRole('textbox', { name: 'SQL' }).click()
  await page.keyboard.press(runKey)
  await expect(cell(page, 0, 0)).toHaveText('integer')
  await expect(cell(page, 0, 1)).toHaveText('x')
  await write(page, 'SELECT 1')
  await expect(parameters).toHaveCount(0)
})

test('columns can be resized with the mouse and the keyboard, and fitted with a double click', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'sql')
  await write(page, `SELECT 1 AS a, printf('%.500c', 'x') AS long, 2 AS b, printf('%.200c', 'y') AS other`)
  await page.keyboard.press(runKey)
  const head = page.getByRole('columnheader', { name: /^long/ })
  const width = async () => Math.round((await head.boundingBox())!.width)
  const first = await width()
  const { x, y } = (await head.boundingBox())!
  await page.mouse.move(x + first - 3, y + 10)
  await page.mouse.down()
  await page.mouse.move(x + first - 103, y + 10, { steps: 3 })
  await page.mouse.up()
  expect(first - (await width())).toBeCloseTo(100, -1)
  await cell(page, 0, 1).click()
  const narrow = await width()
  await page.keyboard.press('+')
  expect(await width()).toBe(narrow + 24)
  await head.locator('.grid-resize').dblclick()
  expect(await width()).toBeGreaterThan(first)
})

test('rolls back all statements between BEGIN and COMMIT if one fails', async ({ page, cluster }) => {
  await open(page, cluster.url(2), 'sql')
  await write(page, "BEGIN;\nINSERT INTO sql_items(name) VALUES ('undone');\nINSERT INTO sql_items(name) VALUES (NULL);\nCOMMIT;")
  await page.keyboard.press('Control+Shift+Enter')
  await expect(page.getByText(/NOT NULL constraint failed/)).toBeVisible()
  await expect(page.getByRole('list', { name: 'Statements' }).getByRole('button').first()).toContainText('rolled back')
  expect((await cluster.send({ command: 'query', query: "SELECT 1 FROM sql_items WHERE name = 'undone'" })).rows).toEqual([])
})

test('runs each part of a script between BEGIN and COMMIT as a transaction', async ({ page, cluster }) => {
  const insert = (name: string | null) => `INSERT INTO sql_items(name) VALUES (${name === null ? 'NULL' : `'part ${name}'`})`
  const script = [insert('a'), 'BEGIN', insert('b'), insert('c'), 'END', 'BEGIN', insert('d'), insert(null), 'COMMIT', insert('e')]
  await open(page, cluster.url(0), 'sql')
  await write(page, script.join(';\n'))
  await page.keyboard.press('Control+Shift+Enter')
  const outcomes = page.getByRole('list', { name: 'Statements' }).getByRole('button')
  await expect(outcomes).toContainText(['1 row changed', '1 row changed', '1 row changed', 'rolled back', 'failed', 'not run'])
  await expect(page.getByText('The previous 3 statements were committed.')).toBeVisible()
  const query = "SELECT name FROM sql_items WHERE name LIKE 'part %'"
  expect((await cluster.send({ command: 'query', query })).rows).toEqual([['part a'], ['part b'], ['part c']])

  // Otherwise, a repetition would commit each statement separately.
  await page.getByRole('button', { name: 'History', exact: true }).click()
  await expect(page.getByRole('dialog')).toContainText(`${insert('a')}; BEGIN; ${insert('b')}`)
})

test('runs nothing of a script whose BEGIN and COMMIT do not match', async ({ page, cluster }) => {
  const insert = "INSERT INTO sql_items(name) VALUES ('unmatched')"
  for (const [script, error] of [
    [`${insert}; BEGIN; ${insert}`, 'BEGIN has no COMMIT'],
    [`${insert}; BEGIN; ${insert}; ROLLBACK; BEGIN; ${insert}; COMMIT`, 'BEGIN has no COMMIT'],
    [`${insert}; COMMIT`, 'COMMIT has no BEGIN'],
  ] as const) {
    await open(page, cluster.url(0), 'sql')
    await page.reload()
    await write(page, script)
    await page.keyboard.press('Control+Shift+Enter')
    await expect(page.getByRole('alert')).toContainText(error)
  }

  expect((await cluster.send({ command: 'query', query: "SELECT 1 FROM sql_items WHERE name = 'unmatched'" })).rows).toEqual([])
})

test('asks for confirmation before a statement that affects a whole table, and shows the number of rows', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE sql_risky (id INTEGER PRIMARY KEY, other TEXT)')
  await cluster.exec("INSERT INTO sql_risky VALUES (1, 'a'), (2, 'b'), (3, 'c')")
  await open(page, cluster.url(0), 'sql')
  const dialog = page.getByRole('dialog')
  const run = dialog.getByRole('button', { name: 'Run' })
  const count = async () => (await cluster.send({ command: 'query', query: 'SELECT count(*) FROM sql_risky' })).rows![0]![0]

  await write(page, 'DELETE FROM sql_risky -- WHERE id = 1')
  await page.keyboard.press(runKey)
  await expect(dialog).toContainText('3 rows will be deleted.')
  await expectAccessible(page)
  await dialog.getByRole('button', { name: 'Cancel' }).click()
  expect(await count()).toBe(3)

  await write(page, 'UPDATE sql_risky SET other = (SELECT max(id) FROM sql_risky WHERE id < 9)')
  await page.keyboard.press(runKey)
  await expect(dialog).toContainText('3 rows will be changed.')
  await run.click()
  await expect(page.getByRole('status').filter({ hasText: '3 rows changed' })).toBeVisible()

  await write(page, 'DELETE FROM sql_risky WHERE id = 1')
  await page.keyboard.press(runKey)
  await expect(page.getByRole('status').filter({ hasText: '1 row changed' })).toBeVisible()
  await write(page, 'ALTER TABLE sql_risky DROP COLUMN other; DROP TABLE sql_risky')
  await page.keyboard.press('Control+Shift+Enter')
  await expect(dialog).toContainText('2 rows will be changed.')
  await expect(dialog).toContainText('2 rows will be deleted.')
  await run.click()
  await expect(page.getByText('Statement executed')).toBeVisible()
  await expect(count()).rejects.toThrow('no such table')
})

test('the confirmation of a statement names its cascades', async ({ page, cluster }) => {
  const transaction = [
    'CREATE TABLE owners (id INTEGER PRIMARY KEY)',
    'CREATE TABLE pets (owner REFERENCES owners ON DELETE CASCADE)',
    'INSERT INTO owners VALUES (1)',
    'INSERT INTO pets VALUES (1), (1), (NULL)',
  ].map(query => ({ query }))
  await cluster.send({ command: 'create_db', database: 'cascading' })
  await cluster.send({ command: 'exec', database: 'cascading', transaction })
  await open(page, cluster.url(0), `sql?database=cascading&query=${encodeURIComponent('DELETE FROM main."Owners"')}`)
  await expect(page.getByRole('link', { name: 'owners' })).toBeVisible()
  await page.getByRole('button', { name: 'Run all' }).click()
  await expect(page.getByRole('dialog')).toContainText('Also deletes 2 rows of pets.')
  await cluster.send({ command: 'drop_db', database: 'cascading' })
})

test('sends a schema change to the master, and then completes the new name', async ({ page, cluster }) => {
  await open(page, cluster.url(1), 'sql')
  await page.getByRole('combobox', { name: 'Node', exact: true }).click()
  await page.getByRole('option', { name: 'Node 1' }).click()
  await write(page, 'CREATE TABLE sql_made_here (wonderful TEXT)')
  await page.keyboard.press(runKey)
  await expect(page.getByText('Statement executed')).toBeVisible()
  await expect(page.getByRole('region', { name: 'Results' }).getByRole('status')).toContainText('sent to the master, node 0')
  await write(page, '')
  await page.keyboard.type('SELECT * FROM sql_mad')
  await page.getByRole('option', { name: 'sql_made_here' }).click()
  await expect(page.getByRole('textbox', { name: 'SQL' })).toContainText('SELECT * FROM sql_made_here')
})

test('if the master is down, makes the connected node the master and changes the schema there', async ({ page, cluster }) => {
  await open(page, cluster.url(1), 'sql')
  await cluster.kill(0)
  await write(page, 'CREATE TABLE IF NOT EXISTS sql_without_master (a)')
  await page.keyboard.press(runKey)
  await page.getByRole('button', { name: 'Make node 1 the master and run there' }).click()
  await expect(page.getByText('Statement executed')).toBeVisible()
  cluster.startNode(0)
  await cluster.whenReady(0)
  await page.request.post(`${cluster.url(1)}/cluster/promote`, { data: { id: 0 } })
})

test('through a tunnel to another node, explains why it cannot reach the master, and does not replace it', async ({ page, cluster }) => {
  const tunnel = createServer(near => {
    // The error is that of a connection that the browser or the node has closed.
    pipeline(near, connect(Number(new URL(cluster.url(1)).port), '127.0.0.1'), near, () => undefined)
  })
  await once(tunnel.listen(0, '127.0.0.1'), 'listening')
  try {
    await open(page, `http://127.0.0.1:${(tunnel.address() as AddressInfo).port}`, 'sql?query=CREATE TABLE sql_tunnelled (a)')
    await page.getByRole('button', { name: 'Run all' }).click()
    await expect(page.getByRole('alert')).toContainText(/This browser cannot reach the master.*reports that node 0 is up.*tunnel/)
    await expect(page.getByRole('button', { name: /the master and run there/ })).toHaveCount(0)
    await page.getByRole('link', { name: 'Outbox' }).click()
    await expect(page.getByText('The outbox of node 1 is empty')).toBeVisible()
  } finally {
    tunnel.close()
  }
})

test('an empty tab uses the database that was browsed last, and a tab with a query keeps its own', async ({ page, cluster }) => {
  await cluster.send({ command: 'create_db', database: 'browsed' })
  const database = page.getByRole('combobox', { name: 'Database' })
  await open(page, cluster.url(0), 'data/browsed')
  await expect(page.getByRole('heading', { name: 'Data', level: 1 })).toBeVisible()
  await page.getByRole('link', { name: 'SQL', exact: true }).click()
  await expect(database).toHaveValue('browsed')

  await write(page, 'SELECT 1')
  await open(page, cluster.url(0), 'data/main')
  await expect(page.getByRole('heading', { name: 'Data', level: 1 })).toBeVisible()
  await page.getByRole('link', { name: 'SQL', exact: true }).click()
  await expect(database).toHaveValue('browsed')
  await page.getByRole('button', { name: 'New tab' }).click()
  await expect(database).toHaveValue('main')
  await cluster.send({ command: 'drop_db', database: 'browsed' })
})

test('tabs survive a reload', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'sql')
  await write(page, 'SELECT 1 AS first')
  await page.getByRole('button', { name: 'New tab' }).click()
  await write(page, 'SELECT 2 AS second')
  await page.reload()
  await expect(page.getByRole('tab')).toHaveCount(2)
  await expect(page.getByRole('textbox', { name: 'SQL' })).toContainText('second')
  await page.getByRole('tab', { selected: true }).focus()
  await page.keyboard.press('Delete')
  await expect(page.getByRole('tab', { name: 'SELECT 1 AS first' })).toHaveAttribute('aria-selected', 'true')
})

test('a script continues on another page, which reports its failure, and its results are kept', async ({ page, cluster }) => {
  const held: Route[] = []
  await page.route('**/query', route => (route.request().postData()?.includes('away 1') ? held.push(route) : route.continue()))
  await open(page, cluster.url(0), 'sql')
  await write(page, "INSERT INTO sql_items(name) VALUES ('away 1');\nINSERT INTO sql_items(name) VALUES ('away 2');\nSELECT nothing_here")
  await page.keyboard.press('Control+Shift+Enter')
  await expect.poll(() => held.length).toBe(1)
  await page.getByRole('link', { name: 'Cluster' }).click()
  await expect(page.getByRole('heading', { name: 'Cluster', level: 1 })).toBeVisible()
  const closing = () => !window.dispatchEvent(new Event('beforeunload', { cancelable: true }))
  expect(await page.evaluate(closing), 'asks before the page closes').toBe(true)
  await held[0]!.continue()
  await expect(page.getByText('A run on the SQL page failed')).toBeVisible()
  expect(await page.evaluate(closing)).toBe(false)
  const query = "SELECT name FROM sql_items WHERE name LIKE 'away%'"
  expect((await cluster.send({ command: 'query', query })).rows).toEqual([['away 1'], ['away 2']])

  await page.getByRole('link', { name: 'SQL', exact: true }).click()
  const items = page.getByRole('list', { name: 'Statements' }).getByRole('button')
  await expect(items).toContainText(['1 row changed', '1 row changed', 'failed'])
  await expect(page.locator('.cm-sql-error')).toHaveText('nothing_here')
})

test('two browser tabs keep their own SQL and share the history', async ({ page, cluster, context }) => {
  await open(page, cluster.url(0), 'sql')
  await write(page, 'SELECT 1 AS one')
  const other = await context.newPage()
  await open(other, cluster.url(0), 'sql')
  await expect(other.getByRole('textbox', { name: 'SQL' })).toHaveText('SELECT 1 AS one')
  await write(other, 'SELECT 2 AS two')
  await other.keyboard.press(runKey)
  await expect(cell(other, 0, 0)).toHaveText('2')
  await page.getByRole('button', { name: 'New tab' }).click()
  await write(page, 'SELECT 3 AS three')
  await page.keyboard.press(runKey)
  await expect(cell(page, 0, 0)).toHaveText('3')

  await page.reload()
  await other.reload()
  await expect(page.getByRole('tab')).toContainText(['SELECT 1 AS one', 'SELECT 3 AS three'])
  await expect(other.getByRole('tab')).toContainText(['SELECT 2 AS two'])
  await other.close()

  const third = await context.newPage()
  await open(third, cluster.url(0), 'sql')
  await expect(third.getByRole('tab')).toHaveCount(3)
  await third.getByRole('button', { name: 'History', exact: true }).click()
  await expect(third.getByRole('dialog').locator('code')).toHaveText(['SELECT 3 AS three', 'SELECT 2 AS two'])
})

test('a closed tab can be reopened, also after a reload', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'sql')
  await write(page, 'SELECT 1 AS precious')
  await page.getByTitle('Close (Delete)').click()
  await expect(page).toHaveURL(`${cluster.url(0)}/#/sql`)
  await page.reload()
  await expect(page.getByRole('tab')).toContainText(['New query'])
  await page.getByRole('button', { name: 'Reopen a closed tab' }).click()
  await page.getByRole('menuitem', { name: 'SELECT 1 AS precious' }).click()
  await expect(page.getByRole('textbox', { name: 'SQL' })).toHaveText('SELECT 1 AS precious')
  await expect(page.getByRole('button', { name: 'Reopen a closed tab' })).toHaveCount(0)
})

test('the editor wraps long lines', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'sql')
  await write(page, `SELECT ${'1, '.repeat(200)}1`)
  expect(await page.locator('.cm-scroller').evaluate(editor => editor.scrollWidth - editor.clientWidth)).toBe(0)
})

test('a saved query is available on every node, and can be replaced and deleted', async ({ page, cluster }) => {
  const dialog = page.getByRole('dialog')
  const save = async (button: string) => {
    await page.getByRole('button', { name: 'Save', exact: true }).click()
    await dialog.getByRole('textbox', { name: 'Name' }).fill('Largest / newest')
    await dialog.getByRole('button', { name: button }).click()
    await expect(dialog).toHaveCount(0)
  }
  await open(page, cluster.url(0), 'sql')
  await write(page, 'SELECT 1 AS one')
  await save('Save')
  await expect(page.getByRole('tab', { name: 'Largest / newest' })).toBeVisible()
  await write(page, 'SELECT 2 AS two')
  await save('Replace')

  await open(page, cluster.url(2), 'sql')
  await page.getByRole('link', { name: 'Largest / newest' }).click()
  await expect(page.getByRole('textbox', { name: 'SQL' })).toContainText('SELECT 2 AS two')
  await page.getByRole('button', { name: 'History', exact: true }).click()
  await page.getByRole('tab', { name: 'Saved' }).click()
  await expect(page.getByRole('button', { name: /SELECT 2 AS two/ })).toBeVisible()
  await expectAccessible(page)
  await page.getByRole('button', { name: 'Delete Largest / newest' }).click()
  await page.getByRole('button', { name: 'Delete', exact: true }).click()
  await expect(page.getByText('No saved queries')).toBeVisible()
})

test('a link opens its query even if the page is about to update its URL', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'sql')
  await write(page, 'SELECT 1')
  await expect(page).toHaveURL(/query=SELECT\+1/)

  // Follows the link just before the next delayed update, so that the page has not noticed it yet.
  await page.evaluate(() => {
    const schedule = window.setTimeout.bind(window)
    const followFirst = (run: () => void) => () => {
      Object.assign(window, { setTimeout: schedule })
      window.location.hash = '#/sql?query=SELECT+3'
      run()
    }
    Object.assign(window, { setTimeout: (run: () => void, delay?: number) => schedule(delay === 300 ? followFirst(run) : run, delay) })
  })
  await page.keyboard.type('2')
  await expect(page.getByRole('textbox', { name: 'SQL' })).toContainText('SELECT 3')
})

test('the link to another node hands over the query history', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'sql')
  await write(page, "SELECT 'only & here'")
  await page.keyboard.press(runKey)
  await expect(cell(page, 0, 0)).toBeVisible()
  await page.getByRole('link', { name: 'Cluster' }).click()
  await page.getByRole('link', { name: cluster.url(1).replace('http://', '') }).click()
  await expect(page).toHaveURL(`${cluster.url(1)}/#/`)
  await page.getByRole('link', { name: 'SQL' }).click()
  await expect(page.getByRole('link', { name: "SELECT 'only & here'" })).toBeVisible()
})

test('a link with an invalid query history is ignored', async ({ page, cluster }) => {
  const history = JSON.stringify([{ text: 'SELECT 666', database: 'main', time: 1e300, isGood: true }])
  await page.goto(`${cluster.url(0)}/#/sql?history=${encodeURIComponent(history)}`)
  await expect(page).toHaveURL(`${cluster.url(0)}/#/sql`)
  await page.getByRole('button', { name: 'History', exact: true }).click()
  await expect(page.getByText('No queries yet')).toBeVisible()
})

test('fits a phone, in the dark theme', async ({ page, cluster }) => {
  await page.emulateMedia({ colorScheme: 'dark' })
  await page.setViewportSize({ width: 400, height: 800 })
  await page.goto(`${cluster.url(0)}/#/sql`)
  await write(page, 'SELECT * FROM sql_items')
  await page.keyboard.press(runKey)
  await expect(page.getByRole('grid')).toBeVisible()
  await expectToFit(page)
  await expectAccessible(page)
})
