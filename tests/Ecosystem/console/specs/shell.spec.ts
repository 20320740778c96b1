import { expect, expectAccessible, expectToFit, open, test } from '../fixtures.ts'

const pages = [
  'cluster',
  'sql',
  'data',
  'activity',
  'statements',
  'outbox',
  'operations',
  'master',
  'data/main?show=new',
  'master/nodes',
  'master/verification',
  'tokens',
  'backups',
  'history',
]

test('the accessibility check finds a button without a name', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'master')
  await page.evaluate(() => document.body.append(document.createElement('button')))
  await expect(expectAccessible(page)).rejects.toThrow('button-name')
})

test('every page is accessible, in light theme on a desktop and dark theme on a phone, and fits the phone', async ({ page, cluster }) => {
  // Checking all rules on all pages takes long.
  test.setTimeout(300_000)
  await page.emulateMedia({ reducedMotion: 'reduce' })
  for (const path of pages) {
    await page.setViewportSize({ width: 1280, height: 800 })
    await page.emulateMedia({ colorScheme: 'light' })
    await open(page, cluster.url(0), path)
    await expect(page.getByRole('heading', { level: 1 })).toBeVisible()
    await expectAccessible(page)
    await page.setViewportSize({ width: 400, height: 800 })
    await page.emulateMedia({ colorScheme: 'dark' })
    await expect(page.locator('html')).toHaveAttribute('data-mantine-color-scheme', 'dark')
    await expectToFit(page)
    // Only the rules that depend on colours and layout.
    await expectAccessible(page, 'color-contrast', 'scrollable-region-focusable', 'aria-hidden-focus')
  }
})

for (const system of ['light', 'dark'] as const) {
  test(`tables and results are readable in both themes if the system's theme is ${system}`, async ({ page, cluster }, info) => {
    await cluster.exec("CREATE TABLE IF NOT EXISTS themed AS SELECT 1 AS id, 'Ann' AS name, NULL AS note, x'00ff' AS picture")
    await page.emulateMedia({ colorScheme: system, reducedMotion: 'reduce' })
    await open(page, cluster.url(0), 'data/main/themed')
    for (const theme of [system, system === 'light' ? 'dark' : 'light']) {
      if (theme !== system) {
        await page.getByRole('button', { name: /^(Light|Dark) theme$/ }).click()
      }

      await expect(page.locator('html')).toHaveAttribute('data-mantine-color-scheme', theme)
      for (const path of ['data/main/themed', 'sql?query=SELECT * FROM themed WHERE name <> \'Bob\' LIMIT 10']) {
        await open(page, cluster.url(0), path)
        if (path.startsWith('sql')) {
          await page.getByRole('button', { name: 'Run all' }).click()
        }

        await expect(page.getByRole('columnheader', { name: /picture/ })).toBeVisible()
        await page.screenshot({ path: info.outputPath(`${theme}-${path.slice(0, 3)}.png`), animations: 'disabled' })
        await expectAccessible(page, 'color-contrast')
      }

      // The browser draws scrollbars and form controls in this scheme.
      expect.soft(await page.evaluate(() => getComputedStyle(document.documentElement).colorScheme)).toBe(theme)
    }
  })
}

test('the pages are in a menu on a phone', async ({ page, cluster }) => {
  await page.setViewportSize({ width: 400, height: 800 })
  await page.goto(cluster.url(0))
  await page.getByRole('button', { name: 'Open menu' }).click()
  await page.getByRole('link', { name: 'Operations' }).click()
  await expect(page.getByRole('heading', { name: 'Operations', level: 1 })).toBeVisible()
})

test('works with the keyboard only, starting at the skip link', async ({ page, cluster }) => {
  await open(page, cluster.url(0), 'cluster')
  await page.keyboard.press('Tab')
  await expect(page.getByRole('link', { name: 'Skip to main content' })).toBeFocused()
  await page.keyboard.press('Enter')
  await expect(page.locator('#main')).toBeFocused()
  const dark = page.getByRole('button', { name: 'Dark theme' })
  await dark.focus()
  await page.keyboard.press('Enter')
  await expect(page.locator('html')).toHaveAttribute('data-mantine-color-scheme', 'dark')
})

test('an error outside of a page is shown with a way out, and not as a white window', async ({ page, cluster, complaints }) => {
  // The header cannot show a problem whose title is not a text.
  const status = { ...(JSON.parse((await cluster.get(0, '/cluster')).text) as object), checks: [{ name: 'x', ok: false, title: {} }] }
  const body = `event: cluster\ndata: ${JSON.stringify(status)}\n\n`
  await page.route('**/events', route => route.fulfill({ contentType: 'text/event-stream', body }))
  await page.goto(`${cluster.url(0)}/#/operations`)
  const reload = page.getByRole('alert').getByRole('button', { name: 'Reload' })
  await expect(reload).toBeVisible()
  await expect(page.getByRole('banner')).toHaveCount(0)
  await page.unrouteAll({ behavior: 'wait' })
  await reload.click()
  await expect(page.getByText('3 of 3 nodes up')).toBeVisible()
  expect(complaints.splice(0)).not.toEqual([])
})

test('connects only to nodes of the cluster once it knows them', async ({ page, cluster, complaints }) => {
  await open(page, cluster.url(0), 'cluster')
  const connect = (url: string) => page.evaluate(url => fetch(url).then(() => 'sent', () => 'blocked'), url)
  expect(await connect(`${cluster.url(1)}/health/live`)).toBe('sent')
  // The node would respond at this address too, but it is not the one that the cluster knows.
  expect(await connect(`${cluster.url(1).replace('127.0.0.1', 'localhost')}/health/live`)).toBe('blocked')
  expect(complaints.splice(0).join()).toContain('Content Security Policy')
})

test('has a strict content security policy and a small download @main', async ({ page, cluster }) => {
  const bodies: Promise<number>[] = []
  page.on('response', response => bodies.push(response.request().sizes().then(s => s.responseBodySize, () => 0)))
  const response = await page.goto(cluster.url(0), { waitUntil: 'domcontentloaded' })
  const policy = response?.headers()['content-security-policy'] ?? ''
  expect(policy).toContain("default-src 'none'")
  expect(policy).toContain("script-src 'self';")
  expect(policy).toContain("frame-ancestors 'none'")
  expect(policy).not.toContain('unsafe')
  await expect(page.getByRole('region', { name: 'All nodes' })).toBeVisible()
  const finished = await Promise.all(bodies.slice(0, 3))
  expect(finished.reduce((a, b) => a + b, 0)).toBeLessThan(500_000)
})
