import { expect, open, test, type Page } from '../fixtures.ts'

/** Holds back the requests that contain a text, until the returned function is called. */
async function holdBack(page: Page, text: string): Promise<() => void> {
  const { promise, resolve } = Promise.withResolvers<void>()
  await page.route('**/query', async route => {
    if (route.request().postData()?.includes(text)) {
      await promise
    }

    await route.continue()
  })
  return resolve
}

async function edit(page: Page, shown: string, column: string, value: string): Promise<void> {
  await page.getByRole('gridcell', { name: shown, exact: true }).dblclick()
  await page.getByRole('textbox', { name: `Value of ${column}` }).fill(value)
}

test('the editor of a cell stays with its row when the rows arrive in another order', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE shifted (id INTEGER PRIMARY KEY, name TEXT)')
  await cluster.exec("INSERT INTO shifted VALUES (2, 'two'), (3, 'three')")
  await open(page, cluster.url(0), 'data/main/shifted')
  await expect(page.getByRole('gridcell', { name: 'three' })).toBeVisible()
  await cluster.exec("INSERT INTO shifted VALUES (1, 'one')")
  const release = await holdBack(page, '"command":"search"')
  await page.getByRole('button', { name: 'Refresh', exact: true }).click()
  await edit(page, 'three', 'name', 'edit')
  const loader = page.getByLabel('Loading', { exact: true })
  await expect(loader).toBeVisible()
  release()
  await expect(loader).toHaveCount(0)
  await page.keyboard.type('ed')
  await page.keyboard.press('Enter')
  await expect(page.getByRole('gridcell', { name: 'one' })).toBeVisible()
  await page.keyboard.press('Control+s')
  await expect(page.getByRole('group', { name: 'Unsaved changes' })).toHaveCount(0)
  expect((await cluster.send({ command: 'query', query: 'SELECT name FROM shifted' })).rows).toEqual([['one'], ['two'], ['edited']])
})

test('a row that is edited again while it is being saved does not conflict with that save', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE hurried (id INTEGER PRIMARY KEY, name TEXT, city TEXT)')
  await cluster.exec("INSERT INTO hurried VALUES (1, 'Ann', 'Rome')")
  await open(page, cluster.url(0), 'data/main/hurried')
  const release = await holdBack(page, '"command":"exec"')
  const unsaved = page.getByRole('group', { name: 'Unsaved changes' })
  await edit(page, 'Ann', 'name', 'Bea')
  await page.keyboard.press('Enter')
  await page.keyboard.press('Control+s')
  await edit(page, 'Rome', 'city', 'Oslo')
  await page.keyboard.press('Enter')
  release()
  await expect(unsaved.getByRole('button', { name: 'Discard' })).toBeEnabled()
  await unsaved.getByRole('button', { name: 'Save' }).click()
  await expect(unsaved).toHaveCount(0)
  expect((await cluster.send({ command: 'query', query: 'SELECT name, city FROM hurried' })).rows).toEqual([['Bea', 'Oslo']])
})
