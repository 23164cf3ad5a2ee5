/**
 * Runs the test files on its command line one after another, each as a suite. They share this process, so the engine is
 * loaded and compiled once. A file that leaves global state behind belongs in `alone` (groups.ts).
 */
import { type AsyncHook, createHook } from 'node:async_hooks'
import { resolve } from 'node:path'
import { after, describe } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'

// node:test finds a test's parent with an async hook, which slows promise-heavy tests by a fifth. The hook is needed only
// while a file declares its tests.
const hooks: AsyncHook = Object.getPrototypeOf(createHook({}))
const { enable } = hooks
let parentTracking: AsyncHook | undefined
hooks.enable = function () {
  hooks.enable = enable
  parentTracking = this
  return enable.call(this)
}

const uncaught: unknown[] = []
process.on('uncaughtExceptionMonitor', (error) => uncaught.push(error))
process.on('unhandledRejection', (error) => uncaught.push(error))

const files = process.argv.splice(2)
// node:test gives this name to tests as their `filePath`.
if (files.length === 1) process.argv[1] = resolve(files[0])
// node:test ends its report once the event loop has run empty, which would hide the later files.
const keepAlive = setInterval(() => {}, 2 ** 30)
for (const file of files) {
  parentTracking?.enable()
  await describe(file, async () => {
    await import(pathToFileURL(resolve(file)).href)
    after(() => {
      if (uncaught.length > 0) throw uncaught.splice(0)[0]
    })
    parentTracking?.disable()
  })
  // Lets the reporter write this file's result before the next file blocks the event loop.
  await setImmediate()
}
clearInterval(keepAlive)
