// Builds the console: node build.mjs <output folder>. Installs the packages first if package-lock.json has changed.
// Called by the build of DistDb.csproj. A lock file prevents concurrent builds. Types are checked separately: npm run check.
import { createHash } from 'node:crypto'
import { execFile } from 'node:child_process'
import { closeSync, existsSync, openSync, readFileSync, rmSync, writeFileSync, writeSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { promisify } from 'node:util'

// With an older version, npm may silently omit the bundler's native part, and the whole build would fail.
if (parseInt(process.versions.node, 10) < 26) {
  console.log(`Skipping the web console: building it requires Node.js 26 or newer, but this is ${process.versions.node}.`)
  process.exit(3)
}

const here = import.meta.dirname
const outDir = resolve(process.argv[2] ?? join(here, '../../obj/console/dist'))
const lock = join(here, '.build-lock')
const modules = join(here, 'node_modules')
const stamp = join(modules, '.installed-from')

await takeLock()
try {
  await install()
  const vite = join(modules, 'vite', 'bin', 'vite.js')
  await exec(process.execPath, [vite, 'build', '--outDir', outDir, '--emptyOutDir', '--logLevel', 'warn'])
} finally {
  rmSync(lock, { force: true })
}

async function install() {
  const wanted = createHash('sha256').update(readFileSync(join(here, 'package-lock.json'))).digest('hex')
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted) {
    return
  }

  // On Windows, npm is a batch file, which only a shell can start.
  await exec('npm ci --prefer-offline --no-fund --no-audit --loglevel=error', [], { shell: true })
  writeFileSync(stamp, wanted)
}

async function exec(command, args, options) {
  try {
    await promisify(execFile)(command, args, { cwd: here, maxBuffer: 64 << 20, ...options })
  } catch (error) {
    console.error(`${error.stdout ?? ''}${error.stderr ?? ''}`.trim())
    throw new Error(`${command} failed`, { cause: error })
  }
}

/** Waits for the lock file, which contains its owner's process id. Removes it if that process no longer runs. */
async function takeLock() {
  for (;;) {
    try {
      const file = openSync(lock, 'wx')
      writeSync(file, String(process.pid))
      closeSync(file)
      return
    } catch (error) {
      if (error.code !== 'EEXIST') {
        throw error
      }
    }

    const owner = existsSync(lock) ? Number(readFileSync(lock, 'utf8')) : NaN
    if (owner && !isRunning(owner)) {
      rmSync(lock, { force: true })
    } else {
      await setTimeout(200)
    }
  }
}

function isRunning(pid) {
  try {
    process.kill(pid, 0)
    return true
  } catch (error) {
    return error.code === 'EPERM'
  }
}
