/**
 * Power cuts under transactions that are large, small or given up, on a node of its own: what was acknowledged is there, and
 * of every transaction all or nothing, after each restart and to readers in between.
 *
 * Replay one case: TORTURE_SEED=<seed> TORTURE_CUT=<operation> node --test test/torture/parts.test.ts
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { WAIT } from '../../src/base/index.ts'
import { type OpenedStore, openStore } from '../../src/node/store/store.ts'
import { visitAll } from '../../src/storage/index.ts'
import { type SimIo, SimRandom, SimWorld } from '../../src/testing/index.ts'
import { LockOwner } from '../../src/transaction/index.ts'
import { scaled } from '../scale.ts'

const writers = 3
const keys = 40
/** Sixteen keys or so are more than this. */
const largeBytes = 400
const partStream = 3

interface Plan {
  readonly seed: string
  readonly rounds: number
  readonly lyingSync?: boolean
  /** Lets the log forget parts before tables hold them. */
  readonly forgetful?: boolean
}

/** The newest number that each writer has tried to write, and the newest that was acknowledged. */
interface Ledger {
  readonly tried: number[]
  readonly acknowledged: number[]
}

function keyOf(writer: number, i: number): Buffer {
  return Buffer.from([0, 0, 0x40, writer, i])
}

/** The numbers that a writer's keys have, which are all the same. */
async function numbersOf({ engine, store }: OpenedStore, writer: number): Promise<Set<number>> {
  const numbers = new Set<number>()
  let count = 0
  const span = { start: keyOf(writer, 0), end: keyOf(writer + 1, 0) }
  await visitAll(engine.cursor(span, store.latest()), (_key, value) => {
    numbers.add(Number(Buffer.from(value).toString()))
    count++
  })
  assert.ok(count === 0 || count === keys, `${count} of ${keys} rows`)
  return numbers
}

async function write(opened: OpenedStore, writer: number, random: SimRandom, ledger: Ledger): Promise<void> {
  const { store } = opened
  const transaction = store.begin(new LockOwner(writer + 1), 'read committed')
  transaction.startStatement()
  const number = ledger.tried[writer] + 1
  // A short value makes the transaction a small one.
  const value = Buffer.from(`${number}`.padStart(random.chance(0.5) ? 1 : 20))
  for (let i = 0; i < keys; i++) {
    const key = keyOf(writer, i)
    while (transaction.lockRow(key, 2) === WAIT) await transaction.blocker!.ready()
    transaction.put(key, value)
  }
  const givenUp = random.chance(0.2) ? random.below(4) : -1
  ledger.tried[writer] = number
  for (let turn = 0; transaction.commit() === WAIT; turn++) {
    if (turn === givenUp && !transaction.committing) {
      transaction.rollback()
      return
    }
    await transaction.blocker!.ready()
  }
  ledger.acknowledged[writer] = number
}

async function work(opened: OpenedStore, random: SimRandom, ledger: Ledger, plan: Plan): Promise<void> {
  const { store, engine, log } = opened
  const sessions = Array.from({ length: writers }, async (_, writer) => {
    const own = random.fork(`writer ${writer}`)
    for (let round = 0; round < plan.rounds; round++) {
      await write(opened, writer, own, ledger)
      assert.ok(
        (await numbersOf(opened, own.below(writers))).size <= 1,
        'a reader sees all of a transaction or nothing',
      )
      if (own.chance(0.1)) await engine.flush()
      if (own.chance(0.3)) store.collect()
      if (plan.forgetful) log!.restart(partStream, log!.lastIndex(partStream), undefined)
    }
  })
  await Promise.all(sessions)
  assert.ok(log!.lastIndex(partStream) > plan.rounds, 'there were large transactions')
}

/** Runs the plan with the power cut at an operation; answers with the operations of a whole life. */
async function torture(plan: Plan, cutAt: number | undefined): Promise<number> {
  const world = new SimWorld(`${plan.seed} ${cutAt ?? 'whole'}`)
  const disk = world.disk()
  const ledger: Ledger = { tried: Array(writers).fill(0), acknowledged: Array(writers).fill(0) }
  const lives = cutAt === undefined ? 1 : 3
  for (let life = 0; life < lives; life++) {
    const io: SimIo = world.node(disk)
    const cut = cutAt === undefined || life === lives - 1 ? undefined : disk.operations + cutAt
    disk.onOperation = ({ number, kind }) => {
      if (number === cut) return 'crash'
      return plan.lyingSync && kind === 'sync' ? 'skip' : undefined
    }
    await world.run(
      async () => {
        const opened = await openStore({ io, directory: '/data' })
        opened.store.largeBytes = largeBytes
        for (let writer = 0; writer < writers; writer++) {
          const numbers = await numbersOf(opened, writer)
          assert.ok(numbers.size <= 1, `writer ${writer}: a transaction is there in part: ${[...numbers]}`)
          const [number = 0] = numbers
          const { tried, acknowledged } = ledger
          assert.ok(
            number >= acknowledged[writer],
            `writer ${writer}: ${number}, but ${acknowledged[writer]} was acknowledged`,
          )
          assert.ok(number <= tried[writer], `writer ${writer}: ${number} was never written`)
        }
        await work(opened, new SimRandom(`work ${plan.seed} ${life}`), ledger, plan)
        await opened.close()
      },
      () => io.dead,
    )
    assert.equal(io.fatalReason, undefined, `${io.fatalReason} ${(io.fatalCause as Error)?.stack}`)
    disk.onOperation = undefined
    if (!io.dead) io.crash()
  }
  return disk.operations
}

const seed = process.env.TORTURE_SEED ?? 'parts 1'

test(`power cuts under large transactions, seed ${seed}`, async () => {
  const plan: Plan = { seed, rounds: 12 }
  const only = process.env.TORTURE_CUT
  if (only !== undefined) {
    await torture(plan, Number(only))
    return
  }
  const total = await torture(plan, undefined)
  assert.ok(total > 60, `${total} operations make a run worth torturing`)
  for (let cut = 1; cut <= total; cut += scaled(7, 1)) {
    await torture(plan, cut).catch((cause) => {
      const replay = `TORTURE_SEED='${seed}' TORTURE_CUT=${cut} node --test test/torture/parts.test.ts`
      throw new Error(`power cut at operation ${cut} of ${total}; replay: ${replay}`, { cause })
    })
  }
})

for (const [name, fault] of [
  ['a disk that does not sync', { lyingSync: true }],
  ['a log that forgets parts too early', { forgetful: true }],
] as const)
  test(`it notices ${name}`, async () => {
    const plan: Plan = { seed: `planted ${name}`, rounds: 12, ...fault }
    let failures = 0
    for (let cut = 40; cut < 200 && failures === 0; cut += 8) await torture(plan, cut).catch(() => failures++)
    assert.ok(failures > 0)
  })
