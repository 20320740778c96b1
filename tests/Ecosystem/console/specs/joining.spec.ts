import { Cluster } from '../cluster.ts'
import { choose, expect, expectAccessible, open, test, write, type Page } from '../fixtures.ts'

function noticeOf(page: Page) {
  return page.getByRole('status').filter({ hasText: 'Reload this page to use node' })
}

test('a page reloads itself for a node that joins, unless that would lose work', async ({ page, context }) => {
  test.slow()
  const cluster = await Cluster.start(1)
  try {
    const [form, results] = [await context.newPage(), await context.newPage()]
    await open(form, cluster.url(0), 'operations')
    await form.getByRole('textbox', { name: 'Condition' }).fill('{"id": 1}')
    await form.getByRole('heading', { level: 1 }).click()
    await open(results, cluster.url(0), 'sql')
    await write(results, "SELECT upper('kept')")
    await results.getByRole('button', { name: 'Run all' }).click()
    await expect(results.getByRole('gridcell', { name: 'KEPT' })).toBeVisible()
    await results.getByRole('link', { name: 'Cluster' }).click()
    await open(page, cluster.url(0), 'cluster')

    const reloaded = page.waitForEvent('load', { timeout: 60_000 })
    cluster.startNode(1)
    await reloaded
    await expect(page.getByText('2 of 2 nodes up')).toBeVisible()
    await choose(page, 'Connected node', 'Node 1')
    await expect(page.getByText('Live status from node 1')).toBeVisible()
    await expect(noticeOf(page)).toHaveCount(0)

    await expect(noticeOf(form)).toBeVisible()
    await expect(form.getByRole('textbox', { name: 'Condition' })).toHaveValue('{"id": 1}')
    await expectAccessible(form)
    await choose(form, 'Connected node', 'Node 1')
    await expect(form.getByRole('alert')).toContainText('Reload the page')
    await expect(noticeOf(results)).toBeVisible()
    await results.getByRole('link', { name: 'SQL', exact: true }).click()
    await expect(results.getByRole('gridcell', { name: 'KEPT' })).toBeVisible()
    await noticeOf(results).getByRole('button', { name: 'Reload' }).click()
    await expect(noticeOf(results)).toHaveCount(0)
    await choose(results, 'Connected node', 'Node 1')
    await expect(results.getByRole('combobox', { name: 'Connected node' })).toHaveValue('Node 1')
    await expect(results.getByRole('textbox', { name: 'SQL' })).toContainText('kept')
  } finally {
    await cluster.stop()
  }
})

test('a page keeps showing a new token when a node joins', async ({ page }) => {
  test.slow()
  const cluster = await Cluster.start(1)
  try {
    await open(page, cluster.url(0), 'tokens')
    await page.getByRole('button', { name: 'Create first token' }).click()
    await page.getByRole('dialog').getByRole('button', { name: 'Create token' }).click()
    await page.getByRole('link', { name: 'Cluster' }).click()
    await expect(page.getByText('Live status from node 0')).toBeVisible()
    cluster.startNode(1)
    await expect(noticeOf(page)).toBeVisible({ timeout: 60_000 })
    await expect(page.getByRole('region', { name: 'Token value' })).toBeVisible()

    // The browser would complain if the page tried the new node, which its policy does not allow.
    await cluster.kill(0)
    await expect(page.getByRole('banner')).toContainText('No connection')
  } finally {
    await cluster.stop()
  }
})

test('a page whose own node is down links to another node, because it could not be reloaded', async ({ page }) => {
  test.slow()
  const cluster = await Cluster.start(3)
  try {
    await open(page, cluster.url(2), 'cluster')
    await cluster.kill(2)
    await expect(page.getByText('Switched to node 0')).toBeVisible()
    cluster.startNode(3)
    await expect(noticeOf(page)).toBeVisible({ timeout: 60_000 })
    await expect(noticeOf(page).getByRole('button', { name: 'Reload' })).toHaveCount(0)
    await noticeOf(page).getByRole('link', { name: 'Open it on node 0' }).click()
    await expect(page.getByText('3 of 4 nodes up')).toBeVisible()
    await choose(page, 'Connected node', 'Node 3')
    await expect(page.getByText('Live status from node 3')).toBeVisible()
  } finally {
    await cluster.stop()
  }
})
