/** A node:test reporter: a line for each finished file, then the failures and the totals. */
import { relative, resolve } from 'node:path'
import type { TestEvent } from 'node:test/reporters'
import { inspect } from 'node:util'

type Reporter = (events: AsyncIterable<TestEvent>) => AsyncIterable<string>

/** `files` are relative to `root`. */
export function progress(root: string, files: readonly string[]): Reporter {
  return async function* (events) {
    const pending = new Set(files.map((file) => resolve(root, file)))
    const total = String(pending.size)
    const errorOutput = new Map<string, string>()
    const failures: string[] = []
    for await (const { type, data } of events) {
      if (type === 'test:complete' && pending.delete(resolve(root, data.name))) {
        const done = String(Number(total) - pending.size).padStart(total.length)
        const seconds = (data.details.duration_ms / 1000).toFixed(1).padStart(6)
        const name = relative(root, resolve(root, data.name))
        yield `[${done}/${total}] ${data.details.passed ? 'ok  ' : 'FAIL'} ${seconds} s  ${name}\n`
      } else if (type === 'test:stderr') {
        const file = resolve(root, data.file)
        errorOutput.set(file, ((errorOutput.get(file) ?? '') + data.message).slice(-4000))
      } else if (type === 'test:fail' && !data.todo) {
        const { error } = data.details
        // A file that crashed is reported as a test named after it, and only its standard error says why.
        const cause = errorOutput.get(resolve(root, data.name)) ?? inspect(error.cause ?? error)
        failures.push(`\nFAIL ${relative(root, data.file ?? root)}: ${data.name}\n${cause}\n`)
      } else if (type === 'test:summary' && data.file === undefined) {
        const { tests, passed, skipped } = data.counts
        yield `${failures.join('')}${passed} passed, ${tests - passed - skipped} failed, ${skipped} skipped\n`
      }
    }
  }
}
