/**
 * A few seeds of the stream table simulation. More: `npm run sim -- --workload stream`.
 *
 *   longer: SEED=<n> STREAM_RUNS=<count> node --test test/sim/stream/stream.test.ts
 */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { probeCounts, probesByLayer } from '../../../src/base/index.ts'
import { scaled } from '../../scale.ts'
import { describe } from '../history.ts'
import { runStreamSeed } from './run.ts'

const first = Number(process.env.SEED ?? 1)
const runs = Number(process.env.STREAM_RUNS ?? scaled(1, 3))

async function traceOf(seed: number): Promise<string> {
  const { violations, summary, hash } = await runStreamSeed({ seed: String(seed), seconds: 30 })
  const replay = `npm run sim -- --workload stream --seed ${seed}`
  assert.equal(violations.length, 0, `${replay}\n${summary}\n${describe(violations)}`)
  return hash
}

test('stream tables converge to the causal model under faults, and a seed repeats its trace', async () => {
  const trace = await traceOf(first)
  for (let seed = first + 1; seed < first + runs; seed++) await traceOf(seed)
  assert.equal(await traceOf(first), trace)
})

test('they converge with tiny knobs, although messages are dropped and requests time out', async () => {
  probeCounts.clear()
  await traceOf(2)
  for (const name of probesByLayer.sync) if (!name.startsWith('sync')) assert.ok(probeCounts.has(name), name)
})
