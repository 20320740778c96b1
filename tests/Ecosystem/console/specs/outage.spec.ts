import { Cluster } from '../cluster.ts'
import { expect, expectAccessible, expectToFit, open, test as base, write } from '../fixtures.ts'

const test = base.extend<{ trio: Cluster }>({
  trio: async ({}, use) => {
    const cluster = await Cluster.start(3)
    await use(cluster)
    await cluster.stop()
  },
})

test("without a majority, the console shows the node's own data as possibly old @main", async ({ page, trio }) => {
  test.slow()
  await trio.exec("CREATE TABLE pets AS SELECT 'Rex' AS name")
  await open(page, trio.url(1), 'sql?query=SELECT name FROM pets')
  const notice = page.getByRole('status').filter({ hasText: 'This data may be old' })
  const results = page.getByRole('region', { name: 'Results' })
  await page.getByRole('button', { name: 'Run all' }).click()
  await expect(results).toContainText('Rex')
  await expect(notice).toHaveCount(0)

  await Promise.all([trio.kill(0), trio.kill(2)])
  await write(page, 'SELECT upper(name) FROM pets')
  await page.getByRole('button', { name: 'Run all' }).click()
  await expect(results).toContainText('REX')
  await expect(notice).toContainText('cannot reach a majority')

  await open(page, trio.url(1), 'data')
  await page.reload()
  await page.getByRole('navigation', { name: 'Databases' }).getByRole('link', { name: 'pets', exact: true }).click()
  await expect(page.getByRole('gridcell', { name: 'Rex' })).toBeVisible()
  await expect(notice).toBeVisible()
  await expectAccessible(page)
  await expectToFit(page)

  trio.startNode(0)
  await trio.whenReady(0)
  await notice.getByRole('button', { name: 'Reload' }).click()
  await expect(page.getByRole('gridcell', { name: 'Rex' })).toBeVisible()
  await expect(notice).toHaveCount(0)
})
