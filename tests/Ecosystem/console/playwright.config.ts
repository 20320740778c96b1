import { defineConfig } from '@playwright/test'

export default defineConfig({
  testDir: 'specs',
  // Each worker has its own browser, and each file its own cluster.
  workers: 2,
  timeout: 60_000,
  expect: { timeout: 15_000 },
  forbidOnly: true,
  reporter: [['list']],
  outputDir: 'out/console',
  use: {
    viewport: { width: 1280, height: 800 },
    screenshot: 'only-on-failure',
    launchOptions: {
      executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium',
      args: [
        '--no-sandbox',
        '--disable-gpu',
        '--no-first-run',
        '--disable-background-networking',
        '--disable-component-update',
        '--disable-sync',
        // Pages are too short-lived to gain from the optimizing compilers.
        '--js-flags=--no-turbofan --no-maglev',
      ],
    },
  },
})
