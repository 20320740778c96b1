import { expect, expectAccessible, open, test, type Page } from '../fixtures.ts'

test.beforeAll(async ({ cluster }) => {
  await cluster.exec('CREATE TABLE sales (id INTEGER PRIMARY KEY, day TEXT, shop TEXT, amount REAL, details JSON)')
  await cluster.exec(
    `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 40)
     INSERT INTO sales SELECT i, date('2024-01-01', i || ' days'), 'Shop ' || (i % 10), i,
       json_object('tags', json_array('<b>new</b>', i), 'buyer', NULL) FROM n`,
  )
})

/** Opens a query by its link, and runs it. */
async function run(page: Page, url: string, query: string): Promise<void> {
  await open(page, url, `sql?${new URLSearchParams({ database: 'main', query })}`)
  await page.getByRole('button', { name: 'Run', exact: true }).click()
  await expect(page.getByRole('region', { name: 'Results' }).getByRole('status')).toContainText(/\d rows? · /)
}

test('shows a result as bars, a line and a pie', async ({ page, cluster }) => {
  await run(page, cluster.url(1), 'SELECT id, shop, sum(amount) AS total, count(*) AS number FROM sales GROUP BY shop')
  const view = page.getByRole('radiogroup', { name: 'View' })
  await view.getByText('Chart').click()
  // The first text column gives the labels, and the key is not the value.
  await expect(page.getByRole('img', { name: 'Chart of total' })).toBeVisible()
  await expect(page.getByRole('combobox', { name: 'Horizontal axis' })).toHaveValue('shop')
  await page.getByRole('combobox', { name: 'Values' }).press('ArrowDown')
  await page.getByRole('option', { name: 'number' }).click()
  await expect(page.getByRole('img', { name: 'Chart of total, number' })).toBeVisible()
  await expectAccessible(page)
  await page.getByRole('radiogroup', { name: 'Type of chart' }).getByText('Pie').click()
  await expect(page.getByRole('img', { name: 'Pie chart of total' }).locator('path')).toHaveCount(8)
  await expect(page.getByRole('listitem').filter({ hasText: '3 others' })).toBeVisible()

  await page.getByRole('textbox', { name: 'SQL' }).click()
  await page.keyboard.press('Control+a')
  await page.keyboard.insertText("SELECT 'a' AS only, 'b' AS text")
  await page.keyboard.press('Control+Enter')
  await view.getByText('Chart').click()
  await expect(page.getByText('The result needs a column that contains only numbers.')).toBeVisible()
})

test('explains the query plan next to the result, and warns about a full table scan', async ({ page, cluster }) => {
  await run(page, cluster.url(2), 'SELECT * FROM sales s JOIN sales AS other ON other.id = s.id + ?1 WHERE s.amount > 3')
  await page.getByRole('button', { name: 'Plan', exact: true }).click()
  const plan = page.getByRole('complementary', { name: 'Query plan' })
  await expect(plan.getByRole('listitem')).toHaveText(['Read all rows of sales', 'Find a row of sales by its primary key'])
  await expect(plan).toContainText('Reads the whole table sales.')
  await expectAccessible(page)
  await run(page, cluster.url(2), 'SELECT * FROM sales WHERE id = 3')
  await expect(plan.getByRole('listitem')).toHaveText(['Find a row of sales by its primary key'])
  await expect(plan).not.toContainText('whole table')
})

test('shows a vector as numbers', async ({ page, cluster }) => {
  await cluster.exec('CREATE TABLE points (v F32_BLOB(10))')
  await cluster.exec("INSERT INTO points VALUES (vector('[0.1, -2, 16777216, 4, 5, 6, 7, 8, 9, 1e-7]')), (x'010203')")
  await run(page, cluster.url(0), 'SELECT v FROM points')
  const cells = page.locator('.grid-cell[data-column="0"]')
  await expect(cells).toContainText(['[0.1, -2, 16777216, 4, 5, 6, 7, 8, …]', "x'010203'"])
  await cells.first().dblclick()
  await expect(page.getByRole('dialog')).toContainText('[0.1, -2, 16777216, 4, 5, 6, 7, 8, 9, 1e-7]')
})

test('shows JSON as a tree', async ({ page, cluster }) => {
  await run(page, cluster.url(0), 'SELECT details FROM sales')
  await page.locator('[data-row="6"][data-column="0"]').dblclick()
  const value = page.getByRole('region', { name: 'Value' })
  await expect(value).toContainText('"<b>new</b>"')
  await expectAccessible(page)
  await value.getByText('tags: [').click()
  await expect(value).toContainText('tags: [ 2 items ]')
  await expect(value).not.toContainText('new')
  await expect(value).toContainText('buyer: null')
})

test('a bar chart draws only as many rows as it says', async ({ page, cluster }) => {
  await run(page, cluster.url(0), 'WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 900) SELECT i, 2 * i AS twice FROM n')
  await page.getByRole('radiogroup', { name: 'View' }).getByText('Chart').click()
  await page.getByRole('radiogroup', { name: 'Type of chart' }).getByText('Bars').click()
  await expect(page.getByText('The first 500 rows')).toBeVisible()
  // The legend shows the label of the bar at the pointer. A pixel covers less than two bars.
  const plot = page.locator('.u-over')
  await plot.hover({ position: { x: (await plot.boundingBox())!.width - 2, y: 20 } })
  await expect(page.locator('.u-value').first()).toHaveText(/^(498|499|500)$/)
})
