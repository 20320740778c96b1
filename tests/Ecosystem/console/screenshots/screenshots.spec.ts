// Renews the pictures in docs/images: tests/run.sh console --config screenshots
import { join } from 'node:path'
import { Cluster } from '../cluster.ts'
import { expect, open, test, type Page } from '../fixtures.ts'

const root = join(import.meta.dirname, '../../../..')
const database = 'shop'

async function save(page: Page, name: string, height = 800): Promise<void> {
  await page.setViewportSize({ width: 1280, height })
  // Charts and menus learn of the new size after one frame, and are drawn in the next.
  await page.evaluate(() => new Promise(drawn => requestAnimationFrame(() => requestAnimationFrame(drawn))))
  await page.screenshot({ path: join(root, `docs/images/console-${name}.png`), animations: 'disabled' })
}

test.beforeAll(async ({ cluster }) => {
  cluster.runTool('import', database, join(root, 'tests/Fixtures/shop.sql'))
})

test('cluster', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'cluster')
  for (let i = 0, end = Date.now() + 40_000; Date.now() < end; i++) {
    const send = (command: string, query: string) => cluster.send({ command, database, query, params: [1 + (i % 50)] }, i % 3)
    await Promise.all([
      send('exec', 'UPDATE Invoice SET Total = Total WHERE InvoiceId = ?'),
      send('query', 'SELECT Company, City FROM Customer WHERE CustomerId = ?'),
      send('query', 'SELECT Name FROM Product WHERE BrandId = ?'),
      page.waitForTimeout(30 + 20 * Math.sin(Date.now() / 3000)),
    ])
  }

  await save(page, 'cluster', 920)
})

test('statements', async ({ page, cluster }) => {
  for (let i = 0; i < 200; i++) {
    await cluster.send({ command: 'query', database, query: 'SELECT Name FROM Product WHERE Origin = ?', params: ['Assam'] })
  }

  await open(page, cluster.url(0), 'statements')
  await page.getByRole('row', { name: /Origin/ }).getByRole('button', { name: 'Explain scan' }).click()
  await expect(page.getByRole('link', { name: 'Open in the SQL editor' })).toBeVisible()
  await save(page, 'statements', 600)
})

test('sql', async ({ page, cluster }) => {
  const query = `SELECT Category.Name, round(sum(InvoiceLine.UnitPrice)) AS Sales
FROM InvoiceLine JOIN Product USING (ProductId) JOIN Category USING (CategoryId)
GROUP BY Category.Name ORDER BY Sales DESC LIMIT 8`
  await open(page, cluster.url(0), `sql?${new URLSearchParams({ database, query })}`)
  await page.getByRole('button', { name: 'Run', exact: true }).click()
  await page.getByRole('radiogroup', { name: 'View' }).getByText('Chart').click()
  await page.getByRole('button', { name: 'Plan', exact: true }).click()
  await expect(page.getByRole('complementary', { name: 'Query plan' }).getByRole('listitem')).not.toHaveCount(0)
  await save(page, 'sql')
})

test('data', async ({ page, cluster }) => {
  await open(page, cluster.url(0), `data/${database}/Brand`)
  await page.locator('[data-row="3"][data-column="2"]').dblclick()
  await page.keyboard.type('lan')
  await expect(page.getByRole('option', { name: /Harbor/ })).toHaveCount(0)
  await expect(page.getByRole('option', { name: /Lantern Estates/ })).toBeVisible()
  await save(page, 'data')
})

test('diagram', async ({ page, cluster }) => {
  await open(page, cluster.url(0), `data/${database}?show=diagram`)
  await expect(page.getByRole('region', { name: 'Diagram' }).getByRole('link')).toHaveCount(9)
  await save(page, 'diagram')
})

test('import', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'data')
  const dataTransfer = await page.evaluateHandle(() => {
    const transfer = new DataTransfer()
    const rows = ['id;city;zip;seats;price', '1;Leipzig;04109;1900;39.5', '2;Hamburg;20457;2100;58', '3;Dresden;01067;1300;44.9']
    transfer.items.add(new File([rows.join('\n')], 'concerts.csv'))
    return transfer
  })
  await page.dispatchEvent('body', 'dragover', { dataTransfer })
  await page.dispatchEvent('body', 'drop', { dataTransfer })
  await expect(page.getByRole('button', { name: 'Import 3 rows' })).toBeVisible()
  await save(page, 'import')
})

test('activity', async ({ page, cluster }) => {
  const post = async (path: string, body: unknown) =>
    (await (await fetch(cluster.url(1) + path, { method: 'POST', body: JSON.stringify(body) })).json()) as { id: string }
  await open(page, cluster.url(0), 'activity')
  const statements = [{ query: 'UPDATE Product SET UnitPrice = UnitPrice * 1.1 WHERE CategoryId = 4' }]
  const { id } = await post('/transactions', { mode: 'immediate', database, keep_alive: true, statements })
  const waiting = cluster.send({ command: 'exec', database, query: "INSERT INTO Category (Name) VALUES ('Cocoa')" }, 2)
  await expect(page.getByRole('row', { name: /blocks 1/ })).toBeVisible()
  await save(page, 'activity', 600)
  await post(`/transactions/${id}`, { rollback: true })
  await waiting
})

test('outbox', async ({ page }) => {
  const pair = await Cluster.start(2, { DISTDB_TIMEOUT: '3s' })
  try {
    await pair.exec('CREATE TABLE tickets (seat TEXT PRIMARY KEY, guest TEXT)')
    await pair.send({ command: 'query', query: 'SELECT * FROM tickets', consistency: 'strong' }, 1)
    await pair.kill(0)
    await expect.poll(async () => (await pair.get(1, '/status')).text).toContain('"leader":null')
    await pair.send({ command: 'exec', query: "INSERT INTO tickets VALUES ('A7', 'Ann')", offline: true }, 1)
    await pair.send({ command: 'exec', query: "INSERT INTO tickets VALUES ('A8', 'Bob')", offline: true }, 1)
    await pair.withoutOutbox(1, async () => {
      pair.startNode(0)
      await pair.whenReady(0)
      await pair.exec("INSERT INTO tickets VALUES ('A7', 'Eve')")
    })
    await open(page, pair.url(1), 'outbox')
    await expect(page.getByRole('region', { name: 'Offline writes' }).getByRole('row')).toContainText(['State', /conflict/, /blocked/])
    await save(page, 'outbox', 480)
  } finally {
    await pair.stop()
  }
})
