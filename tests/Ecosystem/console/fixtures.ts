import { readFileSync } from 'node:fs'
import { test as base, expect, type Page } from '@playwright/test'
import type Axe from 'axe-core'
import { Cluster } from './cluster.ts'

export { expect, type Page }

const axeSource = readFileSync(new URL(import.meta.resolve('axe-core/axe.min.js')), 'utf8')

/** Exists in pages that have run `axeSource`. */
declare const axe: typeof Axe

interface TestFixtures {
  /** Unexpected messages in the browser's console: errors, warnings, and violations of the content security policy. */
  complaints: string[]
  /** A cluster of three nodes, shared by the tests of a file. Each test must leave all nodes running. */
  cluster: Cluster
}

interface WorkerFixtures {
  /** The cluster of the file that the worker is running. */
  current: { file?: string; cluster?: Cluster }
}

export const test = base.extend<TestFixtures, WorkerFixtures>({
  current: [
    async ({}, use) => {
      const current: WorkerFixtures['current'] = {}
      await use(current)
      await current.cluster?.stop()
    },
    { scope: 'worker', timeout: 120_000 },
  ],
  // Which files a worker runs depends on timing, so a file must not see the tables of an earlier one.
  cluster: [
    async ({ current }, use, { file }) => {
      if (!current.cluster || current.file !== file) {
        await current.cluster?.stop()
        current.cluster = undefined
        current.cluster = await Cluster.start()
        current.file = file
      }

      await use(current.cluster)
    },
    { timeout: 120_000 },
  ],
  complaints: [
    async ({ page }, use) => {
      const complaints: string[] = []
      page.on('console', message => {
        if (['error', 'warning'].includes(message.type()) && !isAboutRefusal(message.text())) {
          complaints.push(message.text())
        }
      })
      page.on('pageerror', error => complaints.push(error.message))
      await use(complaints)
      expect(complaints).toEqual([])
    },
    { auto: true },
  ],
})

/** Opens a page of the console, such as `master/table`. */
export async function open(page: Page, url: string, path: string): Promise<void> {
  await page.goto(`${url}/#/${path}`)
  await expect(page.getByText(/of \d+ nodes? up/)).toBeVisible()
}

/** Replaces the text in the SQL editor, and puts the cursor at its start. The editor may not notice the selection of `fill` in time. */
export async function write(page: Page, sql: string): Promise<void> {
  await page.getByRole('textbox', { name: 'SQL' }).click()
  await page.keyboard.press('Control+a')
  await page.keyboard.insertText(sql)
  await page.keyboard.press('Control+Home')
}

/** Selects an option of a drop-down list. */
export async function choose(page: Page, label: string, option: string): Promise<void> {
  await page.getByRole('combobox', { name: label, exact: true }).click()
  await page.getByRole('option', { name: option, exact: true }).click()
}

/** Checks that the page has no serious accessibility problems, with the given rules of axe, or by default with all for WCAG AA. */
export async function expectAccessible(page: Page, ...rules: string[]): Promise<void> {
  // Loading axe and describing the elements that pass take longer than the checks. @axe-core/playwright would load it twice for each call.
  if (!(await page.evaluate(() => 'axe' in window))) {
    await page.evaluate(axeSource)
  }

  const options: Axe.RunOptions =
    rules.length > 0
      ? { runOnly: { type: 'rule', values: rules } }
      : {
          runOnly: { type: 'tag', values: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'best-practice'] },
          // Voice control finds an element by its visible text. axe has this rule switched off by default.
          rules: { 'label-content-name-mismatch': { enabled: true } },
        }
  const violations = await page.evaluate(async all => (await axe.run({ ...all, resultTypes: ['violations'] })).violations, options)
  const serious = violations.filter(v => v.impact === 'serious' || v.impact === 'critical' || v.id === 'empty-table-header')
  expect(serious.map(v => `${v.id}: ${v.nodes.map(n => `${n.target.join(' ')} ${n.failureSummary ?? ''}`).join('; ')}`)).toEqual([])
}

/** Checks that the page does not scroll horizontally. */
export async function expectToFit(page: Page): Promise<void> {
  expect(await page.evaluate(() => document.documentElement.scrollWidth - document.documentElement.clientWidth)).toBe(0)
}

/** Browsers log failed requests themselves. The page handles these errors, so they are expected. */
function isAboutRefusal(text: string): boolean {
  return text.startsWith('Failed to load resource')
}
