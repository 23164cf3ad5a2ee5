/** Tells the engine about the next row keys of a scan a group at a time, so that their cache misses overlap. */
import { knobs, probe } from '../../../base/index.ts'
import type { Execution } from '../execution.ts'

/** Returns false if the engine had nothing to gain. */
export function prefetchGroup({ tx }: Execution, keys: readonly Uint8Array[], from: number, count: number): boolean {
  if (!knobs.keyGroups) return false
  if (count - from < knobs.minKeyGroupSize || tx.isRemote('read')) return false
  probe('keyGroups')
  return tx.store.engine.prefetch?.(keys, from, Math.min(count, from + knobs.keyGroupSize)) ?? false
}
