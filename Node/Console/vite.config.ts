import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { brotliCompressSync, constants, gzipSync } from 'node:zlib'
import react from '@vitejs/plugin-react'
import { defineConfig, type Plugin } from 'vite'

/** Adds a compressed copy of each asset, because nodes do not compress files. */
function precompress(): Plugin {
  return {
    name: 'precompress',
    writeBundle({ dir }, bundle) {
      for (const fileName of Object.keys(bundle).filter(name => !name.endsWith('.html'))) {
        const path = join(dir!, fileName)
        const content = readFileSync(path)
        const params = {
          // Higher levels add seconds to each build.
          [constants.BROTLI_PARAM_QUALITY]: 9,
          [constants.BROTLI_PARAM_SIZE_HINT]: content.length,
        }
        writeFileSync(`${path}.br`, brotliCompressSync(content, { params }))
        writeFileSync(`${path}.gz`, gzipSync(content, { level: 9 }))
      }
    },
  }
}

export default defineConfig({
  plugins: [react(), precompress()],
  // Nodes replace this placeholder with a new nonce in each response.
  html: { cspNonce: '__CSP_NONCE__' },
  build: {
    target: 'es2022',
    // These are the first versions with light-dark(). For older ones, the build would replace it with rules that follow only the system's
    // theme, and ignore the one that the user has chosen.
    cssTarget: ['chrome123', 'firefox120', 'safari17.5'],
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    chunkSizeWarningLimit: 1000,
  },
  server: {
    // For `npm run dev`: forwards API requests to a node. It needs the original host, because it rejects pages of others.
    proxy: Object.fromEntries(
      '/query /databases /status /cluster /events /access /tokens /backup /restore /import /openapi'
        .split(' ')
        .map(path => [path, { target: process.env.DISTDB_URL ?? 'http://127.0.0.1:8080', changeOrigin: false }]),
    ),
  },
})
