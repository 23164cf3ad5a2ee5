/**
 * Group prefetching for the index lookups that are made once per outer row, where the data is on this node. The keys of a
 * group of outer rows go to the engine together, so that the cache misses of their lookups overlap (scan/key-group.ts).
 */
import { DbError } from '../../base/index.ts'
import type { Execution, KeyLookup, Operator } from './execution.ts'
import { prefetchGroup } from './scan/key-group.ts'

export interface RepeatedPlans {
  /** Each runs once per outer row. */
  readonly plans: readonly Operator[]
  /** The statement has no side effects that reading its outer rows early could reorder. Known once the plan is complete. */
  isPure(): boolean
}

export class LookupGroups {
  readonly #lookups: readonly KeyLookup[]
  readonly #keys: Uint8Array[][]

  /** @param outer the registers of an outer row */
  constructor({ plans, isPure }: RepeatedPlans, outer: ReadonlySet<number>) {
    this.#lookups = isPure() ? plans.flatMap((plan) => plan.leadingLookup(outer) ?? []) : []
    this.#keys = this.#lookups.map(() => [])
  }

  get isEmpty(): boolean {
    return this.#lookups.length === 0
  }

  /** Adds the keys of the outer row in the registers. */
  add(x: Execution): void {
    try {
      for (let i = 0; i < this.#lookups.length; i++) {
        const key = this.#lookups[i](x)
        if (key !== undefined) this.#keys[i].push(key)
      }
    } catch (error) {
      // The lookup itself raises the error, if it is ever made.
      if (!(error instanceof DbError)) throw error
    }
  }

  /** Prefetches the keys and forgets them. Returns false if the engine had nothing to gain. */
  prefetch(x: Execution): boolean {
    let gained = false
    for (const keys of this.#keys) {
      gained = prefetchGroup(x, keys, 0, keys.length) || gained
      keys.length = 0
    }
    return gained
  }
}
