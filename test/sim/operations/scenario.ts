/** Runs a seeded operator scenario on a simulated cluster, and reports it like the other simulations. */
import { SimCluster, type SimClusterOptions } from '../../../src/testing/sim-cluster.ts'
import type { SimDisk } from '../../../src/testing/sim-disk.ts'
import type { Violation } from '../history.ts'

export interface Scenario {
  readonly cluster: SimCluster
  diskOf(node: number): SimDisk
  expect(holds: boolean, kind: string, message: string): void
  readonly counts: { committed: number; faults: number }
  readonly events: string[]
}

export async function runScenario(
  options: SimClusterOptions & { readonly seed: string; readonly prepare?: (disk: SimDisk) => void },
  play: (scenario: Scenario) => Promise<void>,
) {
  const disks = new Map<string, SimDisk>()
  await using cluster = new SimCluster({
    ...options,
    onWorld: (world) => {
      options.onWorld?.(world)
      const create = world.disk.bind(world)
      world.disk = (host) => {
        const disk = create(host)
        disks.set(disk.name, disk)
        options.prepare?.(disk)
        return disk
      }
    },
  })
  const violations: Violation[] = []
  const [counts, events, start] = [{ committed: 0, faults: 0 }, [] as string[], cluster.now]
  const expect = (holds: boolean, kind: string, message: string): void => {
    if (!holds) violations.push({ kind, message, operations: [] })
  }
  await play({ cluster, diskOf: (node) => disks.get(`node${node}`)!, expect, counts, events }).catch((error: Error) =>
    expect(false, 'scenario-failed', String(error.stack)),
  )
  const [summary, simulatedMs] = [events.join('; '), cluster.now - start]
  return { seed: options.seed, summary, violations, ...counts, simulatedMs, hash: cluster.traceHash, events }
}

/** Resolves to the error's message, or to 'succeeded'. */
export function outcomeOf(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => 'succeeded',
    (error: Error) => error.message,
  )
}
