import { Cluster } from '../cluster.ts'
import { expect, expectAccessible, expectToFit, open, test as base } from '../fixtures.ts'

const test = base.extend<{ pair: Cluster }>({
  pair: async ({}, use) => {
    const cluster = await Cluster.start(2, { DISTDB_TIMEOUT: '3s' })
    await use(cluster)
    await cluster.stop()
  },
})

test('without a majority, the SQL page offers the offline mode, and the Outbox page resolves conflicts', async ({ page, pair }) => {
  test.slow()
  await pair.exec('CREATE TABLE t (id INTEGER PRIMARY KEY, name)')
  await expect.poll(async () => (await pair.get(1, '/databases')).text).toContain('"name":"t"')
  await open(page, pair.url(1), 'sql')
  await pair.kill(0)
  await expect.poll(async () => (await pair.get(1, '/status')).text).toContain('"leader":null')

  const results = page.getByRole('region', { name: 'Results' })
  await page.getByRole('textbox', { name: 'SQL' }).fill("INSERT INTO t (name) VALUES ('ann');\nINSERT INTO t VALUES (9, 'bob')")
  await page.getByRole('button', { name: 'Run all' }).click()
  await results.getByRole('button', { name: 'Run in offline mode' }).click()
  await expect(results.getByRole('list', { name: 'Statements' }).getByRole('button')).toContainText(['in the outbox', 'in the outbox'])
  await results.getByRole('link', { name: 'outbox of node 1' }).click()
  const rows = page.getByRole('region', { name: 'Offline writes' }).getByRole('row')
  await expect(rows).toContainText(['State', /waiting.*ann/, /waiting.*bob/])

  await pair.withoutOutbox(1, async () => {
    pair.startNode(0)
    await pair.whenReady(0)
    await pair.exec("INSERT INTO t (name) VALUES ('other')")
  })
  await page.goto(`${pair.url(0)}/#/outbox`)
  await page.getByRole('link', { name: 'Node 1 has offline writes' }).click()
  await expect(rows).toContainText(['State', /conflict.*got the key 2/, /blocked.*bob/])
  await expectAccessible(page)
  await expectToFit(page)

  await rows.last().getByRole('button', { name: 'Discard' }).click()
  await page.getByRole('dialog').getByRole('button', { name: 'Discard' }).click()
  await expect(rows).toHaveCount(2)
  await page.getByRole('button', { name: 'Retry' }).click()
  await expect(page.getByRole('dialog')).toContainText('"last_insert_id":1')
  await page.getByRole('dialog').getByRole('button', { name: 'Retry' }).click()
  await expect(page.getByRole('dialog').getByRole('alert')).toContainText('The retry caused a conflict again')
  await page.getByRole('checkbox', { name: 'Accept other keys' }).check()
  await page.getByRole('dialog').getByRole('button', { name: 'Retry' }).click()
  await expect(page.getByText('The outbox of node 1 is empty')).toBeVisible()
  expect((await pair.send({ command: 'query', query: 'SELECT name FROM t', consistency: 'strong' })).rows).toEqual([['other'], ['ann']])
})

test('an admin takes over all conflicts of a revoked token', async ({ page, pair }) => {
  test.slow()
  await pair.exec('CREATE TABLE t (name TEXT)')
  const post = async (node: number, path: string, token: string | null, data?: object) => {
    const headers: Record<string, string> = token === null ? {} : { Authorization: `Bearer ${token}` }
    const response = await page.request.post(pair.url(node) + path, { headers, data })
    expect(response.ok(), await response.text()).toBe(true)
    return (await response.json()) as { token: string; rows: unknown[][] }
  }
  const admin = (await post(0, '/tokens/init', null)).token
  const headers = { Authorization: `Bearer ${admin}` }
  const shop = (await post(0, '/tokens', admin, { name: 'shop', role: 'write' })).token
  const names = { command: 'query', query: 'SELECT name FROM t', consistency: 'strong' }
  await post(1, '/query', admin, names)
  await pair.kill(0)
  await expect.poll(async () => (await page.request.get(`${pair.url(1)}/status`, { headers })).text()).toContain('"leader":null')
  for (const name of ['ann', 'bob']) {
    await post(1, '/query', shop, { command: 'exec', query: 'INSERT INTO t VALUES (?)', params: [name], offline: true })
  }

  await pair.withoutOutbox(1, async () => {
    pair.startNode(0)
    await pair.whenReady(0)
    await pair.whenReady(1)
    await expect(await page.request.delete(`${pair.url(0)}/tokens/shop`, { headers })).toBeOK()
  })
  await page.goto(`${pair.url(1)}/#/outbox`)
  await page.getByLabel('Token', { exact: true }).fill(admin)
  await page.getByRole('button', { name: 'Sign in' }).click()
  await page.getByRole('button', { name: 'Retry' }).first().click()
  const dialog = page.getByRole('dialog')
  await dialog.getByRole('checkbox', { name: 'Also all other conflicts' }).check()
  await dialog.getByRole('button', { name: 'Retry' }).click()
  await expect(dialog.getByRole('alert')).toContainText('take_over')
  expect((await post(0, '/query', admin, names)).rows).toEqual([])
  await dialog.getByRole('checkbox', { name: 'Take over writes' }).check()
  await dialog.getByRole('button', { name: 'Retry' }).click()
  await expect(page.getByText('The outbox of node 1 is empty')).toBeVisible()
  expect((await post(0, '/query', admin, names)).rows).toEqual([['ann'], ['bob']])
})
