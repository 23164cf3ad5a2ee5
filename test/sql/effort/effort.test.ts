/** Built-in functions return or are refused within the effort budget, whatever their arguments. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { closeSync, openSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { releaseTest, scaled } from '../../scale.ts'

/** Ends a loop that charges nothing. The whole sweep takes a small part of this. */
const timeout = 600_000
const seed = process.env.SEED ?? '1'
const outputPath = join(tmpdir(), `lattice-effort-${process.pid}.log`)
after(() => rmSync(outputPath, { force: true }))

/** Returns the bad calls, and the number of all calls. A process that dies is restarted at the next function. */
function callAll(pattern: string, planted = ''): { failures: string[]; calls: number } {
  const failures: string[] = []
  let calls = 0
  for (let first = 0; ;) {
    const args = [
      '--max-old-space-size=512',
      join(import.meta.dirname, 'call-all.ts'),
      seed,
      `${first}`,
      pattern,
      planted,
    ]
    // The process writes each line before its call, which a full pipe would refuse.
    const output = openSync(outputPath, 'w')
    const { stderr, status, error } = spawnSync(process.execPath, args, {
      encoding: 'utf8',
      stdio: ['ignore', output, 'pipe'],
      timeout,
    })
    closeSync(output)
    const stdout = readFileSync(outputPath, 'utf8')
    let call: string | undefined
    for (const line of stdout.split('\n')) {
      if (line === 'done') return { failures, calls }
      if (line.startsWith('fail')) failures.push(`${call}: ${line.slice(5)}`)
      if (!line.startsWith('call')) continue
      call = line
      calls++
    }
    assert.ok(call !== undefined, stderr)
    assert.equal(error, undefined, `${call} does not end`)
    if (status !== 0)
      failures.push(`${call}: ${/out of memory/.test(stderr) ? 'exhausts the heap' : stderr.slice(0, 300)}`)
    first = Number(call.split(' ')[1]) + 1
  }
}

test('every function takes huge, deep and repetitive arguments under a 512 MiB heap', () => {
  const pattern = process.env.FUNCTIONS ?? scaled('^(rep|regexp_m|string_to|jsonb_[ab]|array_[cf]|percentile_d)', '')
  const { failures, calls } = callAll(pattern)
  assert.deepEqual(failures, [], `Replay: SEED=${seed} FUNCTIONS=name node --test test/sql/effort/effort.test.ts`)
  assert.ok(calls > (pattern === '' ? 20_000 : 0), `${calls} calls`)
})

test('a function that does not reserve its result is caught', () => {
  assert.match(callAll('^string_to_array$', 'unreserved-result').failures.join(), /returns \d+ bytes/)
})

releaseTest('a function that does not reserve its working memory is caught', () => {
  assert.match(callAll('^upper$', 'unreserved-allocation').failures.join(), /exhausts the heap/)
})

releaseTest('an aggregate that does not reserve its result is caught', () => {
  assert.match(callAll('^string_agg$', 'unreserved-aggregate').failures.join(), /returns \d+ bytes/)
})
