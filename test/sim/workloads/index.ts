/**
 * All workloads by name.
 */
import { Advisory } from './advisory.ts'
import { Appends } from './appends.ts'
import { Backfills } from './backfills.ts'
import { Bank } from './bank.ts'
import { Bookings } from './bookings.ts'
import { Cursors } from './cursors.ts'
import { Definitions } from './definitions.ts'
import { Fragments } from './fragments.ts'
import { Large } from './large.ts'
import { Lists } from './lists.ts'
import { Long } from './long.ts'
import { Models } from './models.ts'
import { Notify } from './notify.ts'
import { Orders } from './orders.ts'
import { Past } from './past.ts'
import { Payments } from './payments.ts'
import { Readers } from './readers.ts'
import { Registers } from './registers.ts'
import { Renames } from './renames.ts'
import { Replays } from './replays.ts'
import { Schema } from './schema.ts'
import { Sequences } from './sequences.ts'
import { Sessions } from './sessions.ts'
import { Snapshots } from './snapshots.ts'
import { Swaps } from './swaps.ts'
import type { Bench, Workload } from './workload.ts'

export { Bench, type Shape, type Turn, type Workload } from './workload.ts'

const classes = {
  lists: Lists,
  registers: Registers,
  bank: Bank,
  orders: Orders,
  sequences: Sequences,
  sessions: Sessions,
  schema: Schema,
  large: Large,
  notify: Notify,
  advisory: Advisory,
  snapshots: Snapshots,
  past: Past,
  definitions: Definitions,
  renames: Renames,
  models: Models,
  payments: Payments,
  readers: Readers,
  cursors: Cursors,
  fragments: Fragments,
  long: Long,
  swaps: Swaps,
  bookings: Bookings,
  appends: Appends,
  replays: Replays,
  backfills: Backfills,
} as const

export type WorkloadName = keyof typeof classes

export const workloadNames = Object.keys(classes) as WorkloadName[]

export function makeWorkload(name: WorkloadName, bench: Bench): Workload {
  return new classes[name](bench)
}
