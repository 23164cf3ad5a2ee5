/** A node:test reporter: a line for each finished file, then the failures and the totals. */
import { readFileSync } from 'node:fs'
import { relative, resolve } from 'node:path'
import type { TestEvent } from 'node:test/reporters'
import { inspect } from 'node:util'

type Reporter = (events: AsyncIterable<TestEvent>) => AsyncIterable<string>

/** Returns the names in the first column of skips.txt. */
export function allowedSkips(): string[] {
  const lines = readFileSync(resolve(import.meta.dirname, 'skips.txt'), 'utf8').split('\n')
  return lines.filter((line) => /^\w/.test(line)).flatMap((line) => line.split('  ')[0].toLowerCase().split(', '))
}

/**
 * Sets the exit code to 1 after a skip whose reason names nothing in `allowed`.
 * @param files relative to `root`
 */
export function progress(root: string, files: readonly string[], allowed?: readonly string[]): Reporter {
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
      } else if (type === 'test:pass' && data.skip !== undefined) {
        const reason = String(data.skip)
        yield `skipped: ${data.name} (${reason})\n`
        if (allowed === undefined || allowed.some((name) => reason.toLowerCase().includes(name))) continue
        failures.push(
          `\nFAIL ${relative(root, data.file ?? root)}: ${data.name}\ntest/skips.txt does not list this skip\n`,
        )
        process.exitCode = 1
      } else if (type === 'test:summary' && data.file === undefined) {
        const { tests, passed, skipped } = data.counts
        yield `${failures.join('')}${passed} passed, ${tests - passed - skipped} failed, ${skipped} skipped\n`
      }
    }
  }
}
