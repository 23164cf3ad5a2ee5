/** Runs batches of test files, each batch in one process (batch.ts). */

import { join } from 'node:path'
import { run } from 'node:test'
import type { TestEvent } from 'node:test/reporters'
import { setTimeout } from 'node:timers/promises'
import { inspect } from 'node:util'
import { scaled } from '../scale.ts'
import { idleCoreMeter } from './idle-cores.ts'
import { testEnvironment, testFlags } from './process.ts'
import type { Report } from './report.ts'

export interface RunOptions {
  /** The files are relative to it. */
  readonly cwd: string
  readonly report: Report
  /** Receives the output of the tests, and each result as it arrives. */
  readonly log: (text: string) => void
  /** The number of batches that run at once. */
  readonly lanes: number
  /** Further batches that may start while the running ones leave a core idle, as tests that wait for timers do. */
  readonly spareLanes?: number
  readonly idleCores?: () => number
  /** No batch starts once this returns true. */
  readonly isLate: () => boolean
}

const batchFile = join(import.meta.dirname, 'batch.ts')
/** Makes a hanging test fail by name. It covers a whole file, and the longest takes five minutes in CI and far more at full size. */
const timeout = scaled(20, 120) * 60_000

const idleCheckMs = 2_000
const minIdleCores = 0.6

export async function runBatches(batches: readonly (readonly string[])[], options: RunOptions): Promise<void> {
  const { lanes, spareLanes = 0, idleCores = idleCoreMeter() } = options
  const running = new Set<Promise<unknown>>()
  for (const batch of batches) {
    while (running.size >= lanes) {
      idleCores()
      const event = await Promise.race([...running, setTimeout(idleCheckMs, 'check', { ref: false })])
      if (event === 'check' && running.size < lanes + spareLanes && idleCores() >= minIdleCores) break
    }
    const done: Promise<unknown> = runWhole(batch, options).then(() => running.delete(done))
    running.add(done)
  }
  await Promise.all(running)
}

async function runWhole(batch: readonly string[], options: RunOptions): Promise<void> {
  if (options.isLate()) options.report.late(batch)
  else for (let left = batch; left.length > 0;) left = await runBatch(left, options)
}

/** Returns the files that never started, because an earlier one ended the process. */
async function runBatch(files: readonly string[], { cwd, report, log }: RunOptions): Promise<readonly string[]> {
  const left = [...files]
  const current = (): string => left[0] ?? files.at(-1)!
  let started = performance.now()
  let errorOutput = ''
  let failures = 0
  let failuresBefore = 0
  let succeeded = false
  const fail = (name: string, text: string): void => {
    // A replay command names the process's main file.
    const cause = text.replace(/(node --test .*)test\/runner\/batch\.ts/g, `$1${current()}`)
    failures++
    report.failed(current(), name, cause)
    log(`FAIL ${current()}: ${name}\n${cause}\n`)
  }
  const finish = (): void => {
    report.finished(left.shift()!, failures === failuresBefore, performance.now() - started)
    started = performance.now()
    failuresBefore = failures
  }
  const events: AsyncIterable<TestEvent> = run({
    files: [batchFile],
    argv: files,
    execArgv: testFlags,
    env: testEnvironment(),
    cwd,
    timeout,
  })
  for await (const { type, data } of events) {
    if (type === 'test:stdout' || type === 'test:stderr' || type === 'test:diagnostic') {
      log(type === 'test:diagnostic' ? `${data.message}\n` : data.message)
      if (type !== 'test:stdout') errorOutput = (errorOutput + data.message).slice(-4000)
    } else if (type === 'test:summary') succeeded = data.success
    else if ((type === 'test:pass' || type === 'test:fail') && !batchFile.endsWith(data.name)) {
      if (type === 'test:fail') {
        const { error } = data.details
        const inherited = (error as { failureType?: string }).failureType === 'subtestsFailed'
        if (!data.todo && !inherited) fail(data.name, inspect(error.cause ?? error))
      } else if (data.skip !== undefined) report.skipped(current(), data.name, String(data.skip))
      else if (data.details.type !== 'suite') report.passed()
      log(
        `${type === 'test:pass' ? 'ok' : 'not ok'} ${data.details.duration_ms.toFixed()} ms ${current()}: ${data.name}\n`,
      )
      if (data.nesting === 0 && data.name === left[0]) finish()
    }
  }
  if (left.length > 0) {
    fail('the process ended before its tests', errorOutput)
    finish()
  } else if (!succeeded && failures === 0) fail(`an error outside the tests of ${files.join(' ')}`, errorOutput)
  return left
}
