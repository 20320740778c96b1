import { defineConfig } from '@playwright/test'
import consoleConfig from '../playwright.config.ts'

export default defineConfig({
  timeout: 600_000,
  expect: { timeout: 120_000 },
  forbidOnly: true,
  reporter: [['list']],
  outputDir: '../out/todo',
  use: consoleConfig.use,
})
