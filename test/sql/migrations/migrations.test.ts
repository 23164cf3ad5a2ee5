/** A few generated migration histories on each target. main.ts runs more. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { needsPostgres, startSource } from '../../recovery/postgres-source.ts'
import { releaseTest, scaled } from '../../scale.ts'
import { Histories } from './history.ts'
import { shrink } from './shrink.ts'
import { targets } from './targets.ts'

const first = Number(process.env.SEED ?? 1)
const counts = { standalone: scaled(6, 12), cluster: 1, upgrade: 1 }

async function compare(name: keyof typeof targets, from: number, count: number): Promise<void> {
  using postgres = await startSource()
  await using target = await targets[name]()
  await using histories = new Histories(target, postgres)
  for (let seed = from; seed < from + count; seed++) {
    const failure = await histories.check(seed, 100)
    if (failure)
      assert.fail(
        `${failure.difference.message}\nReplay and shrink: node test/sql/migrations/main.ts --target ${name} --seed ${seed}`,
      )
  }
  assert.ok(histories.counts.succeeded > 50 * count, 'most steps succeed')
}

for (const name of ['standalone', 'cluster', 'upgrade'] as const) {
  test(`${name}: migration histories equal PostgreSQL`, needsPostgres, () => compare(name, first, counts[name]))
  // A test of its own, because planted bugs run the one above at release scale.
  releaseTest(`further histories (${name})`, needsPostgres, () =>
    compare(name, first + counts[name], 10 * counts[name]),
  )
}

test('a failing script shrinks to the steps that it needs', async () => {
  const needed = [3, 41, 42, 99]
  const steps = Array.from({ length: 100 }, (_, i) => i)
  assert.deepEqual(await shrink(steps, async (some) => needed.every((step) => some.includes(step))), needed)
})
