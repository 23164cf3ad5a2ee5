/**
 * Power cuts at every I/O of a run of writes, flushes and compactions, and at I/Os of the recoveries after them. The
 * planted faults below must be noticed, or the torture proves nothing.
 *
 * Longer: TORTURE_ROUNDS=<rounds>, default 60. Replay one case: [TORTURE_BUSY=1] TORTURE_SEED=<seed> TORTURE_CUT=<operation> node --test test/torture/storage.test.ts
 *
 * Not here: the node and its bookkeeping (storage-node.ts).
 */
import { strict as assert } from 'node:assert'
import { test } from 'node:test'
import type { Io } from '../../src/io/index.ts'
import type { SimIo } from '../../src/testing/index.ts'
import { scaled } from '../scale.ts'
import { droppingCheckpoints, raiseGhost, withPorts } from './faulty-log.ts'
import { type Plan, torture } from './torture.ts'

/** Returns whether one of `cuts` runs fails. */
async function someFails(plan: Plan, cuts: number): Promise<boolean> {
  const total = await torture({ ...plan, lives: 1 }, undefined)
  let failed = false
  for (let i = 0; i < cuts && !failed; i++) {
    const cut = 1 + Math.floor((total * (i + 1)) / (cuts + 1))
    await torture({ ...plan, seed: `${plan.seed} ${i}` }, cut).catch(() => (failed = true))
  }
  return failed
}

const seeds = (process.env.TORTURE_SEED ?? 'storage 1,storage 2').split(',')

/** Time passes between any two looks at the clock, as in a node whose loop is busy: its log writes groups differently. */
function busy(io: SimIo): Io {
  let looks = 0
  const monotonicMicros = () => io.clock.monotonicMicros() + ++looks * 1000
  return withPorts(io, { clock: { wallMicros: () => io.clock.wallMicros(), monotonicMicros } })
}

for (const [i, seed] of seeds.entries()) {
  test(`power cut at every I/O, seed ${seed}`, async () => {
    const rounds = Number(process.env.TORTURE_ROUNDS ?? 60)
    const plan: Plan = { seed, rounds, lives: 4, io: i % 2 === 1 || process.env.TORTURE_BUSY ? busy : undefined }
    const only = process.env.TORTURE_CUT
    if (only !== undefined) {
      await torture(plan, Number(only))
      return
    }
    const total = await torture({ ...plan, lives: 1 }, undefined)
    assert.ok(total > 200, `${total} operations make a run worth torturing`)
    for (let cut = 1; cut <= total; cut += scaled(13, 1)) {
      try {
        await torture(plan, cut)
      } catch (error) {
        const replay = `${plan.io ? 'TORTURE_BUSY=1 ' : ''}TORTURE_SEED='${seed}' TORTURE_CUT=${cut} node --test test/torture/storage.test.ts`
        throw new Error(`power cut at operation ${cut} of ${total}; replay: ${replay}`, { cause: error })
      }
    }
  })
}

/** A planted fault makes runs fail that pass without it. */
async function noticed(plan: Plan, fault: Partial<Plan>): Promise<void> {
  assert.equal(await someFails(plan, scaled(2, 20)), false, 'without the fault nothing fails')
  assert.ok(await someFails({ ...plan, ...fault }, 20), 'with it something does')
}

test('the torture notices a disk that does not sync', async () => {
  await noticed({ seed: 'lying', rounds: 150, lives: 3 }, { lyingSync: true })
})

test('the torture notices acknowledgement before the sync', async () => {
  await noticed({ seed: 'early', rounds: 150, lives: 3 }, { bugs: { ackBeforeSync: true } })
})

test('the torture notices ghosts out of recycled segments', async () => {
  let raised = 0
  const afterCrash = async (io: SimIo) => {
    if (await raiseGhost(io, '/data/log')) raised++
  }
  await noticed({ seed: 'ghost', rounds: 400, lives: 3 }, { afterCrash })
  assert.ok(raised > 0, 'there were ghosts to raise')
})

test('the torture notices dropped checkpoints', async () => {
  await noticed({ seed: 'checkpoint', rounds: 400, lives: 3 }, { io: droppingCheckpoints })
})
