import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { expect, open, test, type Page } from '../fixtures.ts'

test('creates and drops a database, from any node @main', async ({ page, cluster }) => {
  await open(page, cluster.url(1), 'master')
  await page.getByLabel('New database name').fill('shop')
  await page.getByRole('button', { name: 'Create database' }).click()
  await expect(page.locator('tr[data-database="shop"]')).toBeVisible()
  await page.getByRole('button', { name: 'Drop shop' }).click()
  await expect(page.getByRole('dialog')).toContainText('those for only this database are revoked')
  const drop = page.getByRole('dialog').getByRole('button', { name: 'Drop', exact: true })
  await page.getByLabel(/^Type shop to confirm/).fill('sho')
  await expect(drop).toBeDisabled()
  await page.getByLabel(/^Type shop to confirm/).fill('shop')
  await drop.click()
  await expect(page.locator('tr[data-database="shop"]')).toHaveCount(0)
})

test('copies a database, and finds it among more than a hundred', async ({ page, cluster }) => {
  const names = Array.from({ length: 110 }, (_, i) => `many_${100 + i}`)
  // One at a time, because the nodes create them one after another, and the last of 110 could reach its time limit on a busy machine.
  for (const database of names) {
    await cluster.send({ command: 'create_db', database })
  }

  await cluster.send({ command: 'exec', database: 'many_209', query: "CREATE TABLE goods AS SELECT 'copied row' AS name" })
  await open(page, cluster.url(0), 'master/databases')
  await page.getByLabel('Search databases').fill('many_')
  await expect(page.getByText('110 databases')).toBeVisible()
  await page.getByRole('button', { name: 'Next' }).click()
  await expect(page.locator('tr[data-database="many_150"]')).toBeVisible()
  await page.getByRole('button', { name: 'Next' }).click()
  await page.getByRole('button', { name: 'Copy many_209' }).click()
  await page.getByLabel('Name of the copy').fill('many_210')
  await page.getByRole('button', { name: 'Create copy' }).click()
  await expect(page.locator('tr[data-database="many_210"]')).toContainText('goods')

  await open(page, cluster.url(0), 'data')
  await page.getByLabel('Search databases and tables').fill('y_210')
  const tree = page.getByRole('navigation', { name: 'Databases' })
  await tree.getByRole('link', { name: /^many_210/ }).click()
  await tree.getByRole('link', { name: 'goods' }).click()
  await expect(page.getByText('copied row')).toBeVisible()
  for (const database of [...names, 'many_210']) {
    await cluster.send({ command: 'drop_db', database })
  }
})

test('shows sizes that include the write-ahead log', async ({ page, cluster }) => {
  await cluster.send({ command: 'create_db', database: 'sized' })
  await cluster.send({ command: 'exec', database: 'sized', query: 'CREATE TABLE t (content BLOB)' })
  await cluster.send({ command: 'exec', database: 'sized', query: 'INSERT INTO t VALUES (zeroblob(2000000))' })
  await open(page, cluster.url(0), 'master/databases')
  await expect(page.locator('tr[data-database="sized"]')).toContainText(/\d MiB/)
  await cluster.send({ command: 'drop_db', database: 'sized' })
})

test('promotes another node, and verifies that all nodes have the same data', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'master/nodes')
  const nodes = page.getByRole('region', { name: 'Cluster nodes' })
  const promote = async (id: number) => {
    await nodes.getByRole('row', { name: new RegExp(`^${id} `) }).getByRole('button', { name: 'Promote' }).click()
    await page.getByRole('dialog').getByRole('button', { name: 'Promote' }).click()
    await expect(page.getByText(`Node ${id} at`)).toBeVisible()
  }
  await promote(2)
  await promote(0)
  await page.getByRole('tab', { name: 'Verification' }).click()
  await page.getByRole('button', { name: 'Verify now' }).click()
  await expect(page.getByText('all nodes have the same data')).toBeVisible()
  await expect(page.getByText('Node 2: healthy')).toBeVisible()
})

test('allows all nodes to change the schema', async ({ page, cluster }) => {
  await open(page, cluster.url(1), 'master/nodes')
  const policy = page.getByRole('switch', { name: 'All nodes accept schema changes' })
  await expect(policy).toBeEnabled()
  const create = () =>
    page.request.post(`${cluster.url(2)}/query`, { data: { command: 'exec', query: 'CREATE TABLE IF NOT EXISTS anywhere (a)' } })
  expect((await create()).status()).toBe(403)
  await policy.click()
  await expect(policy).toBeChecked()
  await expect.poll(async () => (await create()).status()).toBe(200)
  await policy.click()
  await expect(policy).not.toBeChecked()
})

test('downloads a complete SQLite file as a backup from any node', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE IF NOT EXISTS kept (id INTEGER PRIMARY KEY, content BLOB)')
  await cluster.exec('INSERT INTO kept (content) VALUES (randomblob(300000))')
  await page.addInitScript(() => delete (window as { showSaveFilePicker?: unknown }).showSaveFilePicker)
  await open(page, cluster.url(1), 'master/databases')
  const answered = page.waitForResponse(r => r.url().endsWith('/backup/main'))
  const saved = page.waitForEvent('download')
  await page.getByRole('button', { name: 'Download main' }).click()
  const download = await saved
  expect(download.suggestedFilename()).toMatch(/^main-\d{8}T\d{6}Z-\d+\.db$/)
  const content = readFileSync(await download.path())
  expect(content.subarray(0, 15).toString()).toBe('SQLite format 3')
  expect(content.length).toBeGreaterThan(300_000)
  const answer = await answered
  expect(answer.headers()['repr-digest']).toBe(`sha-256=:${createHash('sha256').update(content).digest('base64')}:`)
  await expect(page.getByText('Backup of main downloaded')).toBeVisible()

  // A corrupted download is not saved.
  await page.getByRole('button', { name: 'Dismiss' }).click()
  await page.route('**/backup/main', async route => {
    const response = await route.fetch()
    const body = await response.body()
    body[body.length - 1]! ^= 1
    await route.fulfill({ response, body })
  })
  await page.getByRole('button', { name: 'Download main' }).click()
  await expect(page.getByRole('alert', { name: 'Backup of main: Checksum mismatch' })).toContainText('No file was saved')
  await page.unroute('**/backup/main')

  const archived = page.waitForEvent('download')
  await page.getByRole('button', { name: 'Download all' }).click()
  const archive = await archived
  expect(archive.suggestedFilename()).toMatch(/^distdb-\d{8}T\d{6}Z-[0-9a-f]{8}-\d+\.tar$/)
  expect(readFileSync(await archive.path()).toString('latin1')).toContain('main.db')
})

test('restarts an interrupted backup from another node, and reports it', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE IF NOT EXISTS kept (id INTEGER PRIMARY KEY, content BLOB)')
  await page.addInitScript(() => {
    delete (window as { showSaveFilePicker?: unknown }).showSaveFilePicker
    const real = window.fetch
    let isFirst = true
    window.fetch = async (input, init) => {
      const response = await real(input, init)
      if (!String(input).endsWith('/backup/main') || !isFirst) {
        return response
      }

      isFirst = false
      const reader = response.body!.getReader()
      let pieces = 0
      return new Response(
        new ReadableStream({
          pull: async controller =>
            pieces++ === 0 ? controller.enqueue((await reader.read()).value!) : controller.error(new TypeError('network error')),
        }),
        { headers: response.headers },
      )
    }
  })
  await open(page, cluster.url(1), 'master/databases')
  const other = page.waitForResponse(
    r => r.url().endsWith('/backup/main') && !r.url().startsWith(cluster.url(1)) && r.request().method() === 'GET',
  )
  const saved = page.waitForEvent('download')
  await page.getByRole('button', { name: 'Download main' }).click()
  const download = await saved
  // The file name and checksum are in headers from another origin, which the page can read only if the node exposes them.
  const headers = (await other).headers()
  expect(headers['content-disposition']).toContain(download.suggestedFilename())
  const content = readFileSync(await download.path())
  expect(headers['repr-digest']).toBe(`sha-256=:${createHash('sha256').update(content).digest('base64')}:`)
  await expect(page.getByText(`The download was interrupted and restarted from node ${headers['x-distdb-node']}.`)).toBeVisible()
})

test('writes a backup to disk as it arrives, continues on another page, and deletes a cancelled one', async ({ page, cluster }) => {
  await saveInPrivateFiles(page)
  await open(page, cluster.url(0), 'master/databases')
  await page.getByRole('button', { name: 'Download main' }).click()
  await expect(page.getByText('Backup of main downloaded')).toBeVisible()
  const sizes = await privateFiles(page)
  expect(Object.keys(sizes)).toEqual([expect.stringMatching(/^main-\d{8}T\d{6}Z\.db$/)])
  expect(Object.values(sizes)[0]).toBeGreaterThan(4000)

  // Simulates a slow node.
  let release = () => {}
  const held = new Promise<void>(done => (release = done))
  await page.route('**/backup', async route => {
    await held
    await route.abort()
  })
  await page.getByRole('button', { name: 'Download all' }).click()
  await expect(page.getByText('Preparing the backup…')).toBeVisible()
  await expect(page.getByRole('button', { name: 'Download main' })).toBeDisabled()
  await page.getByRole('link', { name: 'Operations' }).click()
  await page.getByRole('button', { name: 'Cancel' }).click()
  await expect(page.getByText('Backup of all databases cancelled')).toBeVisible()
  release()
  expect(await privateFiles(page)).toEqual(sizes)
})

test('changes the address of a node, and rejects invalid and duplicate ones', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'master/nodes')
  const row = page.getByRole('region', { name: 'Cluster nodes' }).getByRole('row', { name: /^2 / })
  const change = async (address: string) => {
    await row.getByRole('button', { name: 'Change address' }).click()
    await page.getByLabel('Address', { exact: true }).fill(address)
  }
  const dialog = page.getByRole('dialog')
  const confirm = dialog.getByRole('button', { name: 'Change address' })
  await change('nowhere')
  await expect(dialog).toContainText('Enter an address such as')
  await expect(confirm).toBeDisabled()
  await page.getByLabel('Address', { exact: true }).fill(cluster.url(1))
  await expect(dialog).toContainText('Node 1 already has this address.')
  await expect(confirm).toBeDisabled()
  await page.getByLabel('Address', { exact: true }).fill(cluster.url(2))
  await expect(confirm).toBeDisabled()

  const moved = cluster.url(2).replace('127.0.0.1', 'localhost')
  await page.getByLabel('Address', { exact: true }).fill(`${moved}/`)
  await confirm.click()
  await expect(page.getByText(`Address of node 2 changed to ${moved}`)).toBeVisible()
  await expect(dialog).toHaveCount(0)
  await expect(row).toContainText('localhost')
  await change(cluster.url(2))
  await confirm.click()
  await expect(row).toContainText('127.0.0.1')
  await expect(row).toContainText('up')
})

/** Saves files in the browser's private file system instead of a folder selected by the user. */
async function saveInPrivateFiles(page: Page): Promise<void> {
  await page.addInitScript(() =>
    Object.assign(window, {
      showSaveFilePicker: async ({ suggestedName }: { suggestedName: string }) =>
        (await navigator.storage.getDirectory()).getFileHandle(suggestedName, { create: true }),
    }),
  )
}

/** The names and sizes of these files. */
function privateFiles(page: Page): Promise<Record<string, number>> {
  return page.evaluate(async () => {
    const sizes: Record<string, number> = {}
    for await (const [name, handle] of (await navigator.storage.getDirectory()).entries()) {
      sizes[name] = (await (handle as FileSystemFileHandle).getFile()).size
    }

    return sizes
  })
}
