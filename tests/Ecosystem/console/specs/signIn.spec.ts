import { Cluster } from '../cluster.ts'
import { choose, expect, test } from '../fixtures.ts'

test.use({ ignoreHTTPSErrors: true })

test("over TLS, a user signs in with a pasted token, and the page forgets the user's data when it is revoked", async ({ page }) => {
  test.slow()
  const cluster = await Cluster.start(1, {}, true)
  try {
    await page.goto(`${cluster.url(0)}/#/tokens`)
    await page.getByRole('button', { name: 'Create first token' }).click()
    await page.getByRole('dialog').getByRole('button', { name: 'Create token' }).click()
    const secrets = page.getByRole('region', { name: 'Token value' })
    await expect(secrets).toHaveCount(1)
    await page.getByRole('combobox', { name: 'Databases' }).fill('mian')
    await page.keyboard.press('Enter')
    await expect(page.getByText('There is no database mian')).toBeVisible()
    await page.keyboard.press('Backspace')
    await page.getByLabel('Name', { exact: true }).fill('second')
    await choose(page, 'Role', 'admin')
    await page.getByRole('button', { name: 'Create token' }).click()
    await expect(secrets).toHaveCount(2)
    const [, second = ''] = await secrets.allTextContents()

    await page.getByRole('link', { name: 'SQL', exact: true }).click()
    await page.getByRole('textbox', { name: 'SQL' }).fill("SELECT upper('private')")
    await page.getByRole('button', { name: 'Run all' }).click()
    await expect(page.getByRole('gridcell', { name: 'PRIVATE' })).toBeVisible()
    const revoked = await page.request.delete(`${cluster.url(0)}/tokens/admin`, { headers: { Authorization: `Bearer ${second}` } })
    expect(revoked.ok()).toBe(true)
    await expect(page.getByRole('heading', { name: 'Sign in' })).toBeVisible()
    await expect(secrets).toHaveCount(0)

    await page.getByLabel('Token', { exact: true }).fill('distdb_…')
    await expect(page.getByRole('button', { name: 'Sign in' })).toBeDisabled()
    await page.getByLabel('Token', { exact: true }).fill(`“${second}”`)
    await page.getByRole('button', { name: 'Sign in' }).click()
    await expect(page.getByRole('link', { name: 'Tokens' })).toBeVisible()
    await page.getByRole('link', { name: 'SQL', exact: true }).click()
    await expect(page.getByRole('textbox', { name: 'SQL' })).toBeVisible()
    await expect(page.locator('body')).not.toContainText(/private/i)
  } finally {
    await cluster.stop()
  }
})
