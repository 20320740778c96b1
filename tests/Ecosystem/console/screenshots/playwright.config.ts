import { defineConfig } from '@playwright/test'
import config from '../playwright.config.ts'

export default defineConfig({ ...config, testDir: '.', workers: 1, timeout: 120_000, outputDir: '../out/screenshots' })
