import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Cluster } from '../cluster.ts'
import { expect, expectAccessible, expectToFit, open, test, type Page } from '../fixtures.ts'

let folder: string
let cluster: Cluster

test.beforeAll(async () => {
  test.setTimeout(120_000)
  folder = mkdtempSync(join(tmpdir(), 'distdb-backups-'))
  cluster = await Cluster.start(2, {
    DISTDB_BACKUP_TO: join(folder, 'backups'),
    DISTDB_BACKUP_EVERY: '3s',
    DISTDB_BACKUP_KEEP: '1000',
    DISTDB_ARCHIVE: join(folder, 'log'),
    DISTDB_ARCHIVE_EVERY: '1s',
  })
  await cluster.exec('CREATE TABLE t (a)')
  await cluster.exec('INSERT INTO t VALUES (7)')
})

test.afterAll(async () => {
  await cluster.stop()
  rmSync(folder, { recursive: true, force: true })
})

test('a failing target is shown in the header, on the Cluster page and on the Backups page, until it works again', async ({ page }) => {
  const target = join(folder, 'backups')
  await open(page, cluster.url(1), 'sql')
  await expect.poll(() => statusOf('newest_backup_at')).not.toBeNull()
  renameSync(target, `${target}.away`)
  writeFileSync(target, 'not a folder')
  try {
    await page.getByRole('link', { name: /nodes up.*(Backups are failing|more)/ }).click()
    const problem = page.getByRole('group', { name: 'Backups are failing' })
    await expect(problem).toContainText(`cannot back up to ${target}`)
    await expectAccessible(page)
    await problem.getByRole('link', { name: 'Open Backups' }).click()
    await expect(page.getByRole('region', { name: 'Backup schedule' })).toContainText('failing')
    await expect(page.getByLabel('Loading')).toHaveCount(0)
    await expectAccessible(page)
    await page.setViewportSize({ width: 390, height: 800 })
    await expectToFit(page)
  } finally {
    rmSync(target)
    renameSync(`${target}.away`, target)
  }

  await expect(page.getByRole('region', { name: 'Backup schedule' })).toContainText('(resolved)')
  await expect(page.getByRole('group', { name: 'Backups are failing' })).toHaveCount(0)
})

test('restores a listed backup and a point in time into new databases', async ({ page }) => {
  const time = new Date(Math.ceil(Date.now() / 1000) * 1000)
  await expect.poll(async () => Date.parse(String(await statusOf('newest_backup_at')))).toBeGreaterThan(time.getTime())
  const { backups } = JSON.parse((await cluster.get(0, '/backups')).text) as { backups: { name: string }[] }
  await cluster.exec('UPDATE t SET a = 8')
  const index = Number(await statusOf('applied_index'))
  await expect.poll(async () => Number(await statusOf('archived_index'))).toBeGreaterThanOrEqual(index)

  await open(page, cluster.url(1), 'backups')
  await page.getByRole('button', { name: `Restore ${backups[0]!.name}` }).click()
  await page.getByLabel('Restore as').fill('main')
  await expect(page.getByText('This database exists.')).toBeVisible()
  await restoreAs(page, 'listed', 7)

  await open(page, cluster.url(1), 'backups')
  await page.getByRole('button', { name: 'Restore a point in time' }).click()
  await page.getByLabel('As of').fill('2020-01-01T00:00')
  await page.getByRole('button', { name: 'Restore', exact: true }).click()
  await expect(page.getByRole('dialog').getByRole('alert')).toContainText(/1 Jan 2020, 00:00:00.*Nothing was restored/)
  const local = new Date(time.getTime() - time.getTimezoneOffset() * 60_000).toISOString()
  await page.getByLabel('As of').fill(local.replace(/(:00)?\.000Z$/, ''))
  await restoreAs(page, 'earlier', 7)

  await open(page, cluster.url(1), 'backups')
  await page.getByRole('button', { name: 'Restore a point in time' }).click()
  await page.getByText('End of archive').click()
  await restoreAs(page, 'latest', 8)
})

test('replaces a database only after a confirmation', async ({ page }) => {
  const entry = Number(await statusOf('applied_index'))
  const [[value]] = (await valuesIn('main')) as [[number]]
  await cluster.exec('DELETE FROM t')
  await expect.poll(async () => Number(await statusOf('archived_index'))).toBeGreaterThan(entry)

  await open(page, cluster.url(1), 'backups')
  await page.getByRole('button', { name: 'Restore a point in time' }).click()
  await page.getByText('Log entry', { exact: true }).click()
  await page.getByLabel('Last entry to include').fill(String(entry))
  await page.getByLabel('Restore as').fill('main')
  await expect(page.getByRole('button', { name: 'Restore', exact: true })).toBeDisabled()
  await page.getByLabel('Replace "main"').check()
  await page.getByLabel('Bring back its tokens').check()
  await restoreAs(page, 'main', value)
})

test('undoes a write from its entry in the query log', async ({ page }) => {
  await expect.poll(() => statusOf('newest_backup_at')).not.toBeNull()
  await cluster.send({ command: 'create_db', database: 'undone' })
  await cluster.send({ command: 'exec', database: 'undone', query: 'CREATE TABLE t AS SELECT 5 AS a' })
  await cluster.send({ command: 'exec', database: 'undone', query: 'UPDATE t SET a = 666' })
  const entry = Number(await statusOf('applied_index'))
  await expect.poll(async () => Number(await statusOf('archived_index'))).toBeGreaterThanOrEqual(entry)

  await open(page, cluster.url(1), 'history')
  await page.getByText('UPDATE t SET a = 666').click()
  await page.getByRole('button', { name: 'Restore to just before this' }).click()
  await expect(page.getByLabel('Restore as')).toHaveValue('undone_restored')
  await expectAccessible(page)
  await restoreAs(page, 'undone_restored', 5)
})

test('the dialog closes after a restore, even if the user returns before the browser reports the new URL', async ({ page }) => {
  // Runs before the listeners of the page.
  await page.addInitScript(() => addEventListener('hashchange', event => event.isTrusted && history.replaceState(null, '', '#/backups')))
  await open(page, cluster.url(1), 'backups')
  await page.getByRole('button', { name: 'Restore a point in time' }).click()
  await page.getByText('End of archive').click()
  await page.getByRole('button', { name: 'Restore', exact: true }).click()
  await expect(page.getByText('Database "main_restored" restored')).toBeVisible()
  await expect(page).toHaveURL(/#\/backups$/)
  await expect(page.getByRole('dialog')).toHaveCount(0)
})

test('restores a database from the archive of all, and rejects damaged and encrypted files', async ({ page }) => {
  await cluster.send({ command: 'create_db', database: 'shop' })
  await cluster.send({ command: 'exec', database: 'shop', query: "CREATE TABLE t AS SELECT 'a lamp' AS a" })
  const path = join(folder, 'all.tar')
  writeFileSync(path, Buffer.from(await (await fetch(`${cluster.url(0)}/backup`)).arrayBuffer()))
  const restore = async (buffer: Buffer) => {
    await open(page, cluster.url(1), 'backups')
    const chooser = page.waitForEvent('filechooser')
    await page.getByRole('button', { name: 'Restore a file' }).click()
    await (await chooser).setFiles({ name: 'all.tar', mimeType: 'application/x-tar', buffer })
  }
  const submit = async () => {
    await page.getByRole('combobox', { name: 'Restore from the backup' }).click()
    await page.getByRole('option', { name: 'shop' }).click()
    await page.getByRole('combobox', { name: 'Database', exact: true }).fill('shop_copy')
    await page.getByRole('button', { name: 'Create database' }).click()
  }

  await restore(Buffer.from('DistDb encrypted and more'))
  await expect(page.getByText('This file is encrypted')).toBeVisible()
  await page.getByRole('button', { name: 'Close' }).click()

  await restore(Buffer.from(readFileSync(path, 'latin1').replaceAll('a lamp', 'a limp'), 'latin1'))
  await submit()
  await expect(page.getByRole('dialog').getByRole('alert')).toContainText('the checksum of "shop" is wrong')
  await page.getByRole('button', { name: 'Cancel' }).click()

  await restore(readFileSync(path))
  await submit()
  await expect(page.getByText('Database "shop_copy" imported')).toBeVisible()
  expect(await valuesIn('shop_copy')).toEqual([['a lamp']])
})

test('restores an encrypted backup', async ({ page }) => {
  const [key, target] = [join(folder, 'backup.key'), join(folder, 'encrypted')]
  writeFileSync(key, 'ab'.repeat(32), { mode: 0o600 })
  const options = { DISTDB_BACKUP_TO: target, DISTDB_BACKUP_EVERY: '2s', DISTDB_BACKUP_KEEP: '1000', DISTDB_BACKUP_KEY_FILE: key }
  const sealed = await Cluster.start(1, options)
  try {
    await sealed.exec("CREATE TABLE t AS SELECT 'a secret' AS a")
    const time = Date.now()
    const list = async () => JSON.parse((await sealed.get(0, '/backups')).text) as { backups: { name: string; made_at: string }[] }
    await expect.poll(async () => Date.parse((await list()).backups[0]?.made_at ?? '')).toBeGreaterThan(time)
    const { name } = (await list()).backups[0]!
    expect(readFileSync(join(target, name), 'latin1')).toMatch(/^DistDb encrypted/)
    await open(page, sealed.url(0), 'backups')
    await page.getByRole('button', { name: `Restore ${name}` }).click()
    await page.getByRole('button', { name: 'Restore', exact: true }).click()
    await expect(page.getByText('Database "main_restored" restored')).toBeVisible()
    expect((await sealed.send({ command: 'query', database: 'main_restored', query: 'SELECT a FROM t' })).rows).toEqual([['a secret']])
  } finally {
    await sealed.stop()
  }
})

async function restoreAs(page: Page, database: string, value: number): Promise<void> {
  await page.getByLabel('Restore as').fill(database)
  await page.getByRole('button', { name: 'Restore', exact: true }).click()
  await expect(page).toHaveURL(new RegExp(`#/data/${database}`))
  expect(await valuesIn(database)).toEqual([[value]])
}

async function valuesIn(database: string): Promise<unknown> {
  return (await cluster.send({ command: 'query', database, query: 'SELECT a FROM t', consistency: 'strong' })).rows
}

async function statusOf(field: string): Promise<unknown> {
  return (JSON.parse((await cluster.get(0, '/status')).text) as Record<string, unknown>)[field]
}
