import { expect, expectAccessible, expectToFit, open, test } from '../fixtures.ts'

test.beforeAll(async ({ cluster }) => {
  const exec = (query: string) => cluster.send({ command: 'exec', database: 'drawn', query })
  await cluster.send({ command: 'create_db', database: 'drawn' })
  await exec('CREATE TABLE authors (id INTEGER PRIMARY KEY, name TEXT, mentor REFERENCES authors(id))')
  await exec('CREATE TABLE books (id INTEGER PRIMARY KEY, author INTEGER REFERENCES authors(id))')
  await exec('CREATE TABLE loans (book REFERENCES books(id), at TEXT)')
  await exec(`CREATE TABLE wide (${Array.from({ length: 20 }, (_, i) => `c${i}`).join()})`)
  await exec("INSERT INTO authors (name) VALUES ('Ann'), ('Bob')")
})

test.afterAll(async ({ cluster }) => {
  await cluster.send({ command: 'drop_db', database: 'drawn' })
})

test('lists the tables of a database, and draws them with their foreign keys', async ({ page, cluster }) => {
  await open(page, cluster.url(1), 'data')
  await page.getByRole('link', { name: /^drawn/ }).click()
  await expect(page.getByRole('region', { name: 'Tables' }).getByRole('row', { name: /^authors/ })).toHaveText('authors23authors')
  await expectAccessible(page)
  await page.getByRole('tab', { name: 'Diagram' }).click()
  const diagram = page.getByRole('region', { name: 'Diagram' })
  await expect(diagram.getByRole('link')).toHaveCount(4)
  await expect(diagram.locator('path')).toHaveCount(3)
  await expect(diagram.getByRole('link', { name: 'wide' })).toContainText('and 8 more')
  await expectAccessible(page)

  // Tables are to the left of those that they refer to.
  const left = async (name: string) => (await diagram.getByRole('link', { name }).boundingBox())!.x
  expect(await left('loans')).toBeLessThan(await left('books, id key, author integer, refers to authors'))
  const width = async () => (await diagram.getByRole('link', { name: 'loans' }).boundingBox())!.width
  const before = await width()
  await page.getByRole('button', { name: 'Zoom in' }).click()
  expect(await width()).toBeGreaterThan(before)
  await diagram.getByRole('link', { name: /^books/ }).click()
  await expect(page.getByText('books has no rows')).toBeVisible()
})

test('the diagram fits a phone', async ({ page, cluster }) => {
  await page.setViewportSize({ width: 400, height: 800 })
  await page.goto(`${cluster.url(0)}/#/data/drawn?show=diagram`)
  await expect(page.getByRole('link', { name: 'loans, book, at text, refers to books' })).toBeVisible()
  await expectToFit(page)
})
