/** How far a node's replicas of one ring are from being repaired, for views and metrics. */
import type { Timestamp } from '../../base/index.ts'
import { rangeCount } from './keys.ts'
import type { QuorumNode } from './quorum-node.ts'
import { active } from './range-states.ts'
import type { Ring } from './ring.ts'

export interface RepairStatus {
  readonly ranges: number
  /** The ranges that may have a write above their floor. */
  readonly unrepaired: number
  readonly streaming: number
  /** The lowest floor of the unrepaired ranges. */
  readonly repairedUntil: Timestamp | undefined
}

export function repairStatus({ replica, streaming }: QuorumNode, ring: Ring): RepairStatus {
  const states = replica.statesAt(ring)
  const held = states.withStatus(active)
  const tables = [...replica.tables.values()]
    .filter(({ span }) => replica.ringOf(span.start) === ring)
    .map((table) => table.unrepaired(held, states))
  const floors: Timestamp[] = []
  for (let range = 0; range < rangeCount; range++)
    if (tables.some((ranges) => ranges[range])) floors.push(states.floor[range])
  const count = (ranges: Uint8Array): number => ranges.reduce((sum, flag) => sum + flag, 0)
  return {
    ranges: count(held),
    unrepaired: floors.length,
    streaming: streaming.pending(ring).reduce((sum, { ranges }) => sum + count(ranges), 0),
    repairedUntil: floors.length === 0 ? undefined : Math.min(...floors),
  }
}
