/**
 * Lets a commit's validation finish although its blocks do not fit the cache together. Validation starts over after each wait.
 * A check that has waited therefore keeps its blocks until it passes, and afterwards looks only for newer versions.
 */
import { probe, type Timestamp } from '../../../base/index.ts'
import type { Engine, Found } from '../../../storage/index.ts'

export interface ColdCheck {
  readonly found: Found
  /** It holds up to this timestamp, and every later commit is above it. 0 until it has passed. */
  passed: Timestamp
  /** Of a tail: the written keys in it whose reads have waited. */
  readonly keys: Map<string, ColdCheck>
}

export function newColdCheck(engine: Engine): ColdCheck {
  probe('validationWaitsForBlock')
  return { found: engine.found(), passed: 0, keys: new Map() }
}
