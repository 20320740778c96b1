import { readFileSync } from 'node:fs'
import { choose, expect, expectAccessible, open, test, type Page } from '../fixtures.ts'

/** Drops a file on the page. */
async function drop(page: Page, name: string, content: string | Buffer): Promise<void> {
  const data = await page.evaluateHandle(
    ({ name, base64 }) => {
      const transfer = new DataTransfer()
      transfer.items.add(new File([Uint8Array.from(atob(base64), char => char.charCodeAt(0))], name))
      return transfer
    },
    { name, base64: Buffer.from(content).toString('base64') },
  )
  await page.dispatchEvent('body', 'dragover', { dataTransfer: data })
  await expect(page.getByText('Drop a CSV, SQL or SQLite file to import it')).toBeVisible()
  await page.dispatchEvent('body', 'drop', { dataTransfer: data })
}

test('imports a dropped CSV file into a new table with suitable types, and then into the existing one', async ({ page, cluster }) => {
  // Not the master, which must create the table.
  await open(page, cluster.url(1), 'cluster')
  await drop(page, 'My Parts.csv', 'id;name;zip;price;weight\r\n1;"a; ""b""";007;1.10;5\r\n9007199254740993;"";100;2.00;2.5\r\n')
  await expect(page.getByRole('combobox', { name: 'Type of zip' })).toHaveValue('TEXT')
  await expect(page.getByRole('combobox', { name: 'Primary key' })).toHaveValue('New column')
  await choose(page, 'Type of price', 'TEXT')
  await expect(page.getByRole('combobox', { name: 'Type of price' })).toHaveValue('TEXT')
  await choose(page, 'Primary key', 'id')
  await expect(page.getByText('Creates the table my_parts.')).toBeVisible()
  await expectAccessible(page)
  await page.getByRole('button', { name: 'Import 2 rows' }).click()
  await expect(page.getByText('2 rows imported into my_parts')).toBeVisible()
  await expect(page.locator('[data-row="0"][data-column="1"]')).toHaveText('a; "b"')
  await expect(page.getByRole('button', { name: 'Add row' })).toBeVisible()

  // The third row violates the primary key, so none is imported.
  await drop(page, 'my_parts.csv', 'id,name\n3,three\n4,four\n1,one again')
  await expect(page.getByText('Adds the rows to the table my_parts.')).toBeVisible()
  await page.getByRole('button', { name: 'Import 3 rows' }).click()
  await expect(page.getByText('UNIQUE constraint failed', { exact: false })).toBeVisible()
  await page.getByRole('button', { name: 'Cancel' }).click()
  await drop(page, 'my_parts.csv', 'id,name\n3,three\n4,four')
  await page.getByRole('button', { name: 'Import 2 rows' }).click()
  await expect(page.getByText('Rows 1 to 4 (last page)')).toBeVisible()
  const query = 'SELECT CAST(id AS TEXT), name, zip, price, weight FROM my_parts'
  expect((await cluster.send({ command: 'query', query })).rows).toEqual([
    ['1', 'a; "b"', '007', '1.10', 5],
    ['3', 'three', null, null, null],
    ['4', 'four', null, null, null],
    ['9007199254740993', '', '100', '2.00', 2.5],
  ])
})

test('imports a large CSV file, although its preview ends within a value', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'data')
  const importFile = async (name: string, text: string, expectPreview: () => Promise<void>) => {
    const chooser = page.waitForEvent('filechooser')
    await page.getByRole('button', { name: 'Import', exact: true }).click()
    await (await chooser).setFiles({ name: `${name}.csv`, mimeType: '', buffer: Buffer.from(`name,text\n${`n,"${text}"\n`.repeat(500)}`) })
    await expectPreview()
    await page.getByRole('dialog').getByRole('button', { name: 'Import', exact: true }).click()
    await expect(page.getByText(`500 rows imported into ${name}`)).toBeVisible()
    const query = `SELECT count(*), sum(length(text)) FROM ${name}`
    expect((await cluster.send({ command: 'query', query })).rows).toEqual([[500, 500 * text.length]])
  }
  await importFile('long_lines', 'ab'.repeat(5000), () => expect(page.getByRole('region', { name: 'Preview' })).toBeVisible())
  await importFile('many_lines', 'a\n'.repeat(5000), () => expect(page.getByText('the whole file may still be valid')).toBeVisible())
})

test('shows the errors of a CSV file, and has the options that they name', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'data')
  const alert = page.getByRole('dialog').getByRole('alert')
  await drop(page, 'twice.csv', 'a,a\n1,2')
  await expect(alert).toContainText('has the name "a" twice')
  await expect(page.getByRole('dialog').getByRole('button', { name: 'Import' })).toBeDisabled()
  await page.getByRole('button', { name: 'Cancel' }).click()

  await cluster.exec('CREATE TABLE tours (city TEXT, day DATE, price REAL)')
  await drop(page, 'tours.csv', Buffer.from('Report\ncity;day;price\nK\u00f6ln;01/02/2026;1.200\n;;\nBonn;03/02/2026;n/a\n', 'latin1'))
  await expect(alert).toContainText('`encoding=windows-1252`')
  await choose(page, 'Encoding', 'windows-1252')
  await expect(alert).toContainText('`skip=1`')
  await page.getByLabel('Skip lines').fill('1')
  await expect(alert).toContainText('`dates=dmy`')
  await choose(page, 'Dates', 'dmy')
  await expect(alert).toContainText('`null=n/a`')
  await page.getByPlaceholder('such as n/a').fill('n/a')
  await page.keyboard.press('Enter')
  await choose(page, 'Decimal', ',')
  await expect(alert).toContainText('`empty-rows=true`')
  await page.getByRole('button', { name: 'Import 2 rows' }).click()
  await expect(page.getByText('2 rows imported into tours')).toBeVisible()
  expect((await cluster.send({ command: 'query', query: 'SELECT * FROM tours' })).rows).toEqual([
    ['K\u00f6ln', '2026-02-01', 1200],
    ['Bonn', '2026-02-03', null],
  ])
})

test('adds the rows of a CSV file once if the import is repeated after a lost response', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE repeated (name TEXT)')
  await open(page, cluster.url(0), 'data')
  await drop(page, 'repeated.csv', 'name\nAnn')
  await page.route(/forward=true/, async route => route.fetch({ postData: 'name\nAnn' }).then(() => route.abort()), { times: 1 })
  await page.getByRole('button', { name: 'Import 1 row' }).click()
  await expect(page.getByText('Import interrupted')).toBeVisible()
  await page.getByRole('button', { name: 'Import 1 row' }).click()
  await expect(page.getByText('1 row imported into repeated')).toBeVisible()
  expect((await cluster.send({ command: 'query', query: 'SELECT * FROM repeated' })).rows).toEqual([['Ann']])
})

test('creates a database from an SQL file, or nothing if a statement fails', async ({ page, cluster }) => {
  await open(page, cluster.url(2), 'data')
  const dump = `PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE child (id INTEGER PRIMARY KEY AUTOINCREMENT, parent REFERENCES parent(id));
INSERT INTO child VALUES (1, 1);
CREATE TABLE parent (id INTEGER PRIMARY KEY, text TEXT);
INSERT INTO parent VALUES (1, 'a;
b');
CREATE TRIGGER t AFTER INSERT ON child BEGIN UPDATE parent SET text = 'x'; UPDATE parent SET text = 'y'; END;
`
  await drop(page, 'dumped.sql', `${dump}INSERT INTO missing VALUES (1);\nCOMMIT;`)
  await page.getByRole('button', { name: 'Create database' }).click()
  await expect(page.getByText('Line 9 failed')).toBeVisible()
  await expect(page.getByText('Nothing was imported: no such table: missing')).toBeVisible()
  expect((await cluster.get(0, '/databases')).text).not.toContain('dumped')
  await page.getByRole('button', { name: 'Cancel' }).click()

  await drop(page, 'dumped.sql', `${dump}DELETE FROM sqlite_sequence;\nINSERT INTO sqlite_sequence VALUES('child',7);\nCOMMIT;`)
  await page.getByRole('combobox', { name: 'Database' }).fill('Dumped')
  await page.getByRole('button', { name: 'Create database' }).click()
  await expect(page.getByText('Database "dumped" imported')).toBeVisible()
  await expect(page.getByRole('link', { name: 'parent' }).first()).toBeVisible()
  expect((await cluster.send({ command: 'query', database: 'dumped', query: 'SELECT text FROM parent' })).rows).toEqual([['a;\nb']])
  await cluster.send({ command: 'drop_db', database: 'dumped' })
})

test('runs an SQL file in an existing database in one transaction', async ({ page, cluster }) => {
  await cluster.send({ command: 'create_db', database: 'filled' })
  await cluster.send({ command: 'exec', database: 'filled', query: 'CREATE TABLE parent (id INTEGER PRIMARY KEY)' })
  await open(page, cluster.url(1), 'data')
  const script = 'CREATE TABLE child (id REFERENCES parent);\r\nINSERT INTO child VALUES (1); -- a\rINSERT INTO parent -- b\rVALUES (1);'
  const rows = async () => (await cluster.send({ command: 'query', database: 'filled', query: 'SELECT * FROM parent' })).rows
  await drop(page, 'filled.sql', `${script}INSERT INTO missing VALUES (1);`)
  await expect(page.getByText('If one fails, nothing changes.', { exact: false })).toBeVisible()
  await page.getByRole('button', { name: 'Import into filled' }).click()
  await expect(page.getByText('Line 4 failed')).toBeVisible()
  expect(await rows()).toEqual([])
  await page.getByRole('button', { name: 'Cancel' }).click()

  await drop(page, 'filled.sql', script)
  await page.getByRole('button', { name: 'Import into filled' }).click()
  await expect(page.getByText('File imported into filled')).toBeVisible()
  expect(await rows()).toEqual([[1]])
  await cluster.send({ command: 'drop_db', database: 'filled' })
})

// ImportFixtureTests gives the same files to distdb import; their README describes the cases.
const readFixture = (name: string) => readFileSync(new URL(`../../../Fixtures/imports/${name}`, import.meta.url))
const cases = JSON.parse(readFixture('cases.json').toString()) as {
  file: string
  values?: object
  error?: string
  warning?: string
}[]
for (const [number, { file, values = {}, error, warning }] of cases.entries()) {
  test(`imports fixture ${number}, ${file}, like distdb import`, async ({ page, cluster }) => {
    const columns = Object.keys(values)
    const read = (query: string) => cluster.send({ command: 'query', database: 'imported', query, consistency: 'strong' })
    await cluster.send({ command: 'drop_db', database: 'imported', if_exists: true })
    await open(page, cluster.url(0), 'data')
    await drop(page, 'imported.sql', readFixture(file))
    await page.getByRole('button', { name: 'Create database' }).click()
    await expect(page.getByText(error ?? 'Database "imported" imported')).toBeVisible()
    if (error) {
      await expect(read('SELECT 1 FROM imported')).rejects.toThrow(/no such table|no_such_database/)
    } else {
      const { rows } = await read(`SELECT ${columns.map(column => `group_concat(quote(${column}), ' ')`).join()} FROM imported`)
      expect(rows).toEqual([Object.values(values)])
    }

    if (warning) {
      await expect(page.getByText(warning)).toBeVisible()
    }

    await cluster.send({ command: 'drop_db', database: 'imported', if_exists: true })
  })
}

test('says what to do if the master is down', async ({ page, cluster }) => {
  await open(page, cluster.url(1), 'data')
  await cluster.kill(0)
  try {
    await expect(page.getByText('2 of 3 nodes up')).toBeVisible()
    for (const [name, content, action] of [
      ['no_master.csv', 'a\n1', 'Import 1 row'],
      ['no_master.sql', 'CREATE TABLE t (a);', 'Create database'],
    ] as const) {
      await drop(page, name, content)
      await page.getByRole('button', { name: action }).click()
      await expect(page.getByRole('dialog').getByRole('alert')).toContainText('Start it, or make another node the master')
      await page.getByRole('button', { name: 'Cancel' }).click()
    }
  } finally {
    cluster.startNode(0)
    await cluster.whenReady(0)
  }
})

test('creates a database from a SQLite file, and asks before replacing one', async ({ page, cluster }) => {
  await cluster.send({ command: 'create_db', database: 'stock' })
  await cluster.send({ command: 'exec', database: 'stock', query: 'CREATE TABLE items (id INTEGER PRIMARY KEY, name)' })
  await cluster.send({ command: 'exec', database: 'stock', query: 'INSERT INTO items VALUES (1, 5)' })
  const buffer = await (await page.request.get(`${cluster.url(0)}/backup/stock`)).body()
  await cluster.send({ command: 'drop_db', database: 'stock' })
  await open(page, cluster.url(1), 'master/databases')
  const chooseFile = async () => {
    const chooser = page.waitForEvent('filechooser')
    await page.getByRole('button', { name: /^(Create from file|Import)$/ }).click()
    await (await chooser).setFiles({ name: 'stock.db', mimeType: '', buffer })
  }
  await chooseFile()
  await page.getByRole('dialog').getByRole('button', { name: 'Create database' }).click()
  await expect(page.getByText('Database "stock" imported')).toBeVisible()
  await cluster.send({ command: 'exec', database: 'stock', query: 'DELETE FROM items' })

  await chooseFile()
  await expect(page.getByRole('button', { name: 'Replace database' })).toBeDisabled()
  await page.getByRole('textbox', { name: 'Type stock to replace it' }).fill('stock')
  await page.getByRole('button', { name: 'Replace database' }).click()
  await expect(page.getByRole('dialog')).toHaveCount(0)
  expect((await cluster.send({ command: 'query', database: 'stock', query: 'SELECT name FROM items' })).rows).toEqual([[5]])
  await cluster.send({ command: 'drop_db', database: 'stock' })
})

test('imports a file in WAL mode only after the user has confirmed that it is complete', async ({ page, cluster }) => {
  // Other tests can leave megabytes in main.
  await cluster.send({ command: 'create_db', database: 'small' })
  const buffer = await (await page.request.get(`${cluster.url(0)}/backup/small`)).body()
  await cluster.send({ command: 'drop_db', database: 'small' })
  await open(page, cluster.url(0), 'data')
  await drop(page, 'app.db', buffer.fill(2, 18, 20))
  await expect(page.getByRole('dialog').getByRole('alert')).toContainText('app.db-wal')
  await expectAccessible(page)
  await expect(page.getByRole('button', { name: 'Create database' })).toBeDisabled()
  await page.getByLabel('There is no such file').check()
  await page.getByRole('button', { name: 'Create database' }).click()
  await expect(page.getByText('Database "app" imported')).toBeVisible()
})

test('warns about a view of an imported file that does not compile', async ({ page, cluster }) => {
  await cluster.send({ command: 'create_db', database: 'legacy' })
  await cluster.send({ command: 'exec', database: 'legacy', query: 'CREATE VIEW numbered AS SELECT rowid FROM (SELECT 1)' })
  const buffer = await (await page.request.get(`${cluster.url(0)}/backup/legacy`)).body()
  await cluster.send({ command: 'drop_db', database: 'legacy' })
  await open(page, cluster.url(0), 'master/databases')
  const chooser = page.waitForEvent('filechooser')
  await page.getByRole('button', { name: /^(Create from file|Import)$/ }).click()
  await (await chooser).setFiles({ name: 'legacy.db', mimeType: '', buffer })
  await page.getByRole('dialog').getByRole('button', { name: 'Create database' }).click()
  await expect(page.getByText('The view "numbered" does not compile')).toBeVisible()
  await expect(page.getByText('Database "legacy" imported')).toBeVisible()
  await cluster.send({ command: 'drop_db', database: 'legacy' })
})

test('opens an imported database whose name was typed with capitals', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'data')
  await drop(page, 'dump.sql', 'CREATE TABLE dumped (a);')
  await page.getByRole('dialog').getByRole('combobox', { name: 'Database' }).fill('MyDump')
  await page.getByRole('button', { name: 'Create database' }).click()
  await expect(page).toHaveURL(/#\/data\/mydump$/)
  await expect(page.getByRole('link', { name: 'dumped' }).first()).toBeVisible()
  await cluster.send({ command: 'drop_db', database: 'mydump' })
})
