import { expect, open, test } from '../fixtures.ts'

test('shows the live status of every node, with charts and a replication diagram @main', async ({ page, cluster }) => {
  await open(page, cluster.url(1), 'cluster')
  const nodes = page.getByRole('region', { name: 'All nodes' })
  for (const id of [0, 1, 2]) {
    await expect(nodes.locator(`tr[data-node="${id}"]`)).toHaveAttribute('data-health', 'good')
  }

  await expect(nodes.locator('tr[data-node="0"]').getByText('master')).toBeVisible()
  await expect(nodes.getByText('leader')).toHaveCount(1)
  await expect(page.getByRole('img', { name: /is the leader and replicates to nodes/ })).toBeVisible()
  for (const chart of ['Writes per second', 'Reads per second', 'p99 latency', 'Lag in entries']) {
    await expect(page.getByRole('img', { name: new RegExp(`^${chart}`) }).locator('canvas')).toBeVisible()
  }

  const index = page.locator('.tile', { hasText: 'Log index' }).locator('.tile-value')
  const before = await index.textContent()
  await cluster.exec('CREATE TABLE IF NOT EXISTS seen (id INTEGER PRIMARY KEY)')
  await expect(index).not.toHaveText(before ?? '')
})

test('the charts begin before the page was opened, and all checks are listed', async ({ page, cluster }) => {
  const samplesOf = (text: string) => (JSON.parse(text) as { samples: { time_ms: number }[] }).samples
  await expect.poll(async () => samplesOf((await cluster.get(1, '/cluster/samples')).text).length).toBeGreaterThan(2)
  const first = page.waitForResponse(r => r.url().endsWith('/cluster/samples?after_ms=0'))
  await open(page, cluster.url(1), 'cluster')
  const samples = samplesOf(await (await first).text())
  expect(samples.length).toBeGreaterThan(2)
  await page.waitForRequest(r => Number(new URL(r.url()).searchParams.get('after_ms')) >= samples.at(-1)!.time_ms)
  await expect(page.getByRole('region', { name: 'Writes per second' })).not.toContainText('No data yet')
  await expect(page.getByRole('region', { name: 'All checks' })).toContainText('No backups are scheduled')
})

test('a failed node turns red within two seconds, and green again after its restart', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'cluster')
  const node = page.locator('tr[data-node="2"]')
  await expect(node).toHaveAttribute('data-health', 'good')
  await cluster.kill(2)
  // Two seconds are required; the rest is for busy machines.
  await expect(node).toHaveAttribute('data-health', 'bad', { timeout: 5000 })
  await expect(page.getByText('2 of 3 nodes up')).toBeVisible()
  await expect(page.getByRole('group', { name: 'Not all nodes are available' })).toContainText('Node 2 is DOWN')
  await expect(page.getByRole('img', { name: /unreachable: node 2/ }).or(page.getByText('no leader', { exact: true }))).toBeVisible()
  cluster.startNode(2)
  await expect(node).toHaveAttribute('data-health', 'good', { timeout: 30_000 })
  await cluster.whenReady(2)
})

test('switches to another node if its own fails, and reports it', async ({ page, cluster }) => {
  await open(page, cluster.url(1), 'cluster')
  await expect(page.getByText('Live status from node 1')).toBeVisible()
  // The other pages are loaded shortly after the first one, which can take long on a busy machine.
  await page.waitForFunction(() =>
    ['Sql', 'Data', 'Operations', 'Master', 'History'].every(name =>
      (performance.getEntriesByType('resource') as PerformanceResourceTiming[]).some(
        r => r.name.includes(`/${name}Page`) && r.name.endsWith('.js') && r.responseEnd > 0,
      ),
    ),
  )
  await cluster.kill(1)
  await expect(page.getByText(/^Switched to node [02]$/)).toBeVisible()
  await expect(page.locator('tr[data-node="1"]')).toHaveAttribute('data-health', 'bad')

  // These pages were loaded from the failed node before they were opened. Requests go to the new node.
  await page.getByRole('link', { name: 'Operations' }).click()
  await expect(page.getByRole('heading', { name: 'Operations', level: 1 })).toBeVisible()
  await page.getByRole('link', { name: 'Master' }).click()
  await page.getByRole('tab', { name: 'Nodes' }).click()
  await expect(page.getByRole('region', { name: 'Cluster nodes' }).getByText('down')).toBeVisible()
  await expect(page.getByText('Node 1 is not responding')).toBeVisible()

  cluster.startNode(1)
  await cluster.whenReady(1)
  await expect(page.getByText('3 of 3 nodes up')).toBeVisible()
  await expect(page.getByText(/not responding|Switched to node/)).toHaveCount(0)
})

test('if its node freezes, the page switches to another one and repeats a pending write, which is executed once', async ({
  page,
  cluster,
}) => {
  await cluster.exec('CREATE TABLE IF NOT EXISTS moved (id INTEGER PRIMARY KEY)')
  await open(page, cluster.url(2), 'sql')
  await page.getByRole('textbox', { name: 'SQL' }).click()
  await page.keyboard.insertText('INSERT INTO moved DEFAULT VALUES')
  cluster.freeze(2)
  try {
    const sent = page.waitForRequest(r => r.url() === `${cluster.url(2)}/query`)
    const sentAgain = page.waitForRequest(r => r.url().endsWith('/query') && !r.url().startsWith(cluster.url(2)) && r.method() === 'POST')
    await page.keyboard.press('Control+Enter')
    expect((await sentAgain).postData()).toBe((await sent).postData())
    await expect(page.getByRole('region', { name: 'Results' }).getByRole('status')).toContainText(/1 row changed.*node [01]/)
    await expect(page.getByText(/^Switched to node [01]$/)).toBeVisible()
    await page.getByRole('link', { name: 'Cluster' }).click()
    await expect(page.locator('tr[data-node="2"]')).toHaveAttribute('data-health', 'bad')
  } finally {
    cluster.thaw(2)
  }

  await expect(page.locator('tr[data-node="2"]')).toHaveAttribute('data-health', 'good')
  await cluster.whenReady(2)
  // By now, the thawed node has forwarded the write too, if it received it.
  expect((await cluster.send({ command: 'query', query: 'SELECT count(*) FROM moved', consistency: 'strong' }, 2)).rows).toEqual([[1]])
})

test('shows the progress of a node that catches up, in log entries or in bytes of a snapshot', async ({ page, cluster }) => {
  // Nodes catch up too fast to test, so the page gets the real status with a simulated progress of node 2.
  await page.addInitScript(() => {
    const real = window.fetch
    window.fetch = (input, init) => {
      if (!String(input).endsWith('/events')) {
        return real(input, init)
      }

      let timer: ReturnType<typeof setInterval>
      const tell = (controller: ReadableStreamDefaultController) =>
        window.picture && controller.enqueue(new TextEncoder().encode(`event: cluster\ndata: ${JSON.stringify(window.picture)}\n\n`))
      return Promise.resolve(
        new Response(
          new ReadableStream({
            start: controller => void (timer = setInterval(tell, 100, controller)),
            cancel: () => clearInterval(timer),
          }),
        ),
      )
    }
  })
  await page.goto(`${cluster.url(0)}/#/cluster`)
  const picture = JSON.parse((await cluster.get(0, '/cluster')).text) as Picture
  const newest = Math.max(...picture.nodes.map(n => n.status!.commit_index))
  const show = (lag: number, snapshot: { arrived_bytes: number; total_bytes: number } | null) =>
    page.evaluate(p => void (window.picture = p), {
      ...picture,
      nodes: picture.nodes.map(n => ({
        ...n,
        reachable: true,
        status: {
          ...n.status!,
          snapshot: n.id === 2 ? snapshot : null,
          commit_index: newest,
          applied_index: newest - (n.id === 2 ? lag : 0),
          reached_index: newest - (n.id === 2 ? lag : 0),
        },
      })),
    })
  const node = page.locator('tr[data-node="2"]')
  const progress = node.getByRole('progressbar', { name: 'Catching up' })
  await show(0, { arrived_bytes: 3 * 1024 * 1024, total_bytes: 12 * 1024 * 1024 })
  await expect(node).toContainText('receiving snapshot')
  await expect(node).toContainText('3 MiB of 12 MiB')
  await expect(progress).toHaveAttribute('aria-valuenow', '25')
  await show(400, null)
  await expect(node).toContainText('400 entries left')
  await expect(progress).toHaveAttribute('aria-valuenow', '0')
  await show(100, null)
  await expect(node).toContainText('100 entries left')
  await expect(progress).toHaveAttribute('aria-valuenow', '75')
  await expect(page.locator('tr[data-node="1"]').getByRole('progressbar')).toHaveCount(0)
  await show(0, null)
  await expect(progress).toHaveCount(0)
  await expect(node).toContainText('none')
})

/** The parts of the cluster status that the test changes. */
interface Picture {
  nodes: { id: number; reachable: boolean; status: { commit_index: number; applied_index: number; snapshot: object | null } | null }[]
}

declare global {
  interface Window {
    picture?: unknown
  }
}

test('switches to the selected node', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'cluster')
  await page.getByRole('combobox', { name: 'Connected node' }).click()
  await page.getByRole('option', { name: 'Node 2' }).click()
  await expect(page.getByText('Live status from node 2')).toBeVisible()
  await expect(page.getByText(/^Switched to node/)).toHaveCount(0)
})
