/** One run of the storage torture: a node works, loses power and recovers, several times over. */
import { strict as assert } from 'node:assert'
import type { Io } from '../../src/io/index.ts'
import { type SimIo, SimRandom, SimWorld } from '../../src/testing/index.ts'
import type { SimDisk } from '../../src/testing/sim-disk.ts'
import type { AtRest } from './at-rest.ts'
import { Ledger, type NodeBugs, StorageNode } from './storage-node.ts'

export interface Plan {
  readonly seed: string
  readonly rounds: number
  readonly lives: number
  /** Later incarnations lose power within this many operations. Default 60. */
  readonly laterCuts?: number
  readonly bugs?: NodeBugs
  /** Syncs report success and do nothing. */
  readonly lyingSync?: boolean
  readonly io?: (io: SimIo) => Io
  /** Between a crash and the recovery. */
  readonly afterCrash?: (io: SimIo) => Promise<unknown>
  /** Returns the encryption and cold tier of one run. */
  readonly atRest?: (world: SimWorld, disk: SimDisk) => AtRest
}

/** Runs the plan with the power cut at an operation of the first life; answers with the operations of a whole life. */
export async function torture(plan: Plan, cutAt: number | undefined): Promise<number> {
  const world = new SimWorld(`${plan.seed} ${cutAt ?? 'whole'}`)
  const disk = world.disk()
  const ledger = new Ledger()
  const atRest = plan.atRest?.(world, disk)
  // The work of the first life does not depend on where it is cut.
  let random = new SimRandom(`work ${plan.seed}`)
  let total = 0
  for (let life = 0; life < plan.lives; life++) {
    const last = cutAt !== undefined && life === plan.lives - 1
    const io = world.node(disk)
    if (life > 0 && plan.afterCrash) await world.run(() => plan.afterCrash!(io))
    const cut =
      cutAt === undefined || last
        ? undefined
        : disk.operations + (life === 0 ? cutAt : random.between(1, plan.laterCuts ?? 60))
    disk.onOperation = ({ number, kind }) => {
      if (number === cut) return 'crash'
      return plan.lyingSync && (kind === 'sync' || kind === 'syncDirectory') ? 'skip' : undefined
    }
    const node = new StorageNode(plan.io ? plan.io(io) : io, random, ledger, plan.bugs ?? {}, atRest)
    await world.run(
      async () => {
        await node.open()
        await node.recover()
        await node.work(last ? 5 : plan.rounds)
        if (last) await atRest?.finish()
        if (last || cut === undefined) await node.close()
      },
      () => io.dead,
    )
    assert.equal(
      io.fatalReason,
      undefined,
      `the node ended itself: ${io.fatalReason} ${(io.fatalCause as Error)?.stack}`,
    )
    disk.onOperation = undefined
    total = disk.operations
    if (cutAt === undefined) return total
    if (!io.dead) io.crash()
    random = new SimRandom(`life ${plan.seed} ${cutAt} ${life}`)
  }
  return total
}
