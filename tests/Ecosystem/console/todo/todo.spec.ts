import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdirSync, openSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, type Page, test } from '@playwright/test'

const program = fileURLToPath(new URL('../../../../samples/todo/bin/Debug/net11.0/todo.dll', import.meta.url))
const ids = [0, 1, 2]
const running = new Map<number, ChildProcess>()

const address = (id: number) => `http://localhost:${Number(process.env.TODO_PORT) + id}`

/** Starts a replica, and waits until it is healthy. Its data and log are in the test's output folder. */
async function start(id: number) {
  const folder = test.info().outputDir
  mkdirSync(folder, { recursive: true })
  const log = openSync(`${folder}/${id}.log`, 'a')
  const replica = spawn('dotnet', [program, String(id)], { cwd: folder, stdio: ['ignore', log, log] })
  closeSync(log)
  running.set(id, replica)
  replica.on('exit', () => running.delete(id))
  await expect(async () => expect(await (await fetch(`${address(id)}/health`)).text()).toBe('Healthy')).toPass({ timeout: 120_000 })
}

async function kill(replica: ChildProcess) {
  replica.kill('SIGKILL')
  await once(replica, 'exit')
}

/** Reloads a replica's page until it has the items, because it may be slightly behind the others. An error page fails the test at once. */
async function open(page: Page, id: number, items: string[]) {
  await expect
    .poll(async () => {
      expect((await page.goto(address(id)))?.status()).toBe(200)
      return page.getByRole('listitem').allTextContents()
    })
    .toEqual(items.map((item) => `${item} Done`))
  await expect(page.getByText(`Served by node ${id}.`)).toBeVisible()
}

test.afterEach(() => Promise.all([...running.values()].map(kill)))

test('the list keeps working while each replica is killed in turn', async ({ page }) => {
  const items: string[] = []
  async function add(id: number, text: string) {
    await open(page, id, items)
    await page.getByLabel('New item').fill(text)
    await page.getByRole('button', { name: 'Add' }).click()
    items.push(text)
    await expect(page.getByRole('listitem')).toContainText(items)
  }

  await Promise.all(ids.map(start))
  await add(0, 'Buy <b>milk</b> & tea')

  for (const victim of ids) {
    await kill(running.get(victim)!)
    for (const id of ids.filter((id) => id !== victim)) {
      await add(id, `Added on ${id} without ${victim}`)
    }

    await page.getByRole('button', { name: 'Done' }).first().click()
    items.shift()
    await expect(page.getByRole('listitem')).toHaveCount(items.length)

    await start(victim)
    await open(page, victim, items)
  }
})
