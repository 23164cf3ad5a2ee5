#!/usr/bin/env node
/**
 * The `lattice` command of the package. Plain CommonJS, so that an old Node gets as far as the version check.
 *
 * `start` and `demo` restart Node with the flags in ./node-flags, because V8 sizes its heap before any script runs:
 *
 *   --max-semi-space-size          short-lived objects of busy sessions outlive a smaller nursery, on worker threads too
 *   --expose-gc                    idle nodes release memory (src/cli/server/idle-collection.ts)
 *   --fast-properties-soft-limit   see docs/decisions/runtime.md
 *   the second line                see src/cli/server/collector-flags.ts
 *
 * V8's compiler and collector threads leave one core to the main thread (--v8-pool-size).
 * The heap may take half of the memory, unless NODE_OPTIONS sets a limit: it holds large transactions.
 */
const { existsSync, readFileSync } = require('node:fs')
const { availableParallelism, tmpdir } = require('node:os')
const { join } = require('node:path')
const { pathToFileURL } = require('node:url')

const args = process.argv.slice(2)
const source = join(__dirname, '../src/cli/main.ts')
const main = existsSync(source) ? source : join(__dirname, '../lib/cli/main.js')

// Bun and Deno report a version of Node, but take none of its flags.
const isNode = !process.versions.bun && !process.versions.deno

if (Number.parseInt(process.versions.node, 10) < 26) {
  process.stderr.write(`LatticeDB needs Node 26 or later, but this is Node ${process.versions.node}.\n`)
  process.exit(1)
}

if (!existsSync(main)) {
  process.stderr.write('LatticeDB was installed without being built. Install it again, without --ignore-scripts.\n')
  process.exit(1)
}

if (!process.env.NODE_COMPILE_CACHE) {
  const user = process.getuid ? `-${process.getuid()}` : ''
  process.env.NODE_COMPILE_CACHE = join(process.env.XDG_CACHE_HOME || tmpdir(), `lattice-compile-cache${user}`)
}

if (isNode && (args[0] === 'start' || args[0] === 'demo')) {
  const command = [...serverFlags(), ...process.execArgv, main, ...args]
  // glibc would raise its thresholds up to 32 MiB, and keep freed buffers in eight arenas for each core.
  if (!process.env.MALLOC_MMAP_THRESHOLD_) process.env.MALLOC_MMAP_THRESHOLD_ = '1048576'
  if (!process.env.MALLOC_TRIM_THRESHOLD_) process.env.MALLOC_TRIM_THRESHOLD_ = '4194304'
  process.env.LATTICE_DEFAULT_ARENAS = String(availableParallelism())
  if (!process.env.MALLOC_ARENA_MAX) process.env.MALLOC_ARENA_MAX = process.env.LATTICE_DEFAULT_ARENAS
  // execve keeps the process id. Windows lacks it, and it would close an IPC channel to the parent.
  if (process.execve && process.platform !== 'win32' && !process.channel) {
    process.execve(process.execPath, [process.execPath, ...command], process.env)
  } else supervise(command)
} else {
  if (isNode) require('node:module').enableCompileCache(process.env.NODE_COMPILE_CACHE)
  import(pathToFileURL(main).href)
}

/** @returns {string[]} */
function serverFlags() {
  const flags = readFileSync(join(__dirname, 'node-flags'), 'utf8').trim().split(/\s+/)
  flags.push(`--v8-pool-size=${Math.max(1, Math.min(4, availableParallelism() - 1))}`)
  const limited = [process.env.NODE_OPTIONS, ...process.execArgv].join(' ').includes('max-old-space')
  return limited ? flags : [...flags, '--max-old-space-size-percentage=50']
}

/**
 * Runs Node as a child and passes its exit status on. The child drains when its IPC channel closes, so it also stops
 * when this process is killed.
 *
 * @param {string[]} command
 */
function supervise(command) {
  const stdio = ['inherit', 'inherit', 'inherit', 'ipc']
  const child = require('node:child_process').spawn(process.execPath, command, { stdio })
  const drain = () => child.connected && child.disconnect()
  process.on('SIGINT', drain).on('disconnect', drain)
  process.on('SIGTERM', () => child.kill('SIGTERM'))
  child.on('exit', (status, signal) => {
    if (signal === null) process.exit(status)
    process.removeAllListeners(signal).kill(process.pid, signal)
  })
}
