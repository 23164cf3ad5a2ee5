/**
 * The knob registry: thresholds, retention counts, timeouts and fast-path switches that must not change results, like
 * FoundationDB's knobs and CockroachDB's metamorphic constants. Only tests and benchmarks change them.
 */

import { executorKnobs } from './executor.ts'
import type { Knob } from './knob.ts'
import { plannerKnobs } from './planner.ts'
import { replicationKnobs } from './replication.ts'
import { resourceKnobs } from './resources.ts'
import { serviceKnobs } from './service.ts'
import { sqlKnobs } from './sql.ts'
import { storageKnobs } from './storage.ts'
import { syncKnobs } from './sync.ts'
import { transactionKnobs } from './transaction.ts'

const registry = {
  ...storageKnobs,
  ...replicationKnobs,
  ...syncKnobs,
  ...transactionKnobs,
  ...sqlKnobs,
  ...plannerKnobs,
  ...executorKnobs,
  ...serviceKnobs,
  ...resourceKnobs,
}

export type Knobs = { readonly [Name in keyof typeof registry]: (typeof registry)[Name]['default'] }

/** Returns a value for every knob. */
export function chooseKnobs(choose: (knob: Knob<number | boolean>, name: string) => number | boolean): Knobs {
  const entries = Object.entries<Knob<number | boolean>>(registry)
  return Object.fromEntries(entries.map(([name, knob]) => [name, choose(knob, name)])) as Knobs
}

const defaults = chooseKnobs((knob) => knob.default)

/** The values of this thread, shared by all its nodes. Read a knob where it is used, never while a module loads. */
export const knobs: Knobs = { ...defaults }

/** Sets the given knobs, and resets the others to their defaults. Call it while no database is open. */
export function setKnobs(values: Partial<Knobs> = {}): void {
  Object.assign(knobs, defaults, values)
}
