/** Planted bugs of live queries. */
import type { Plant } from '../plant.ts'
import { plantOf } from './repair.ts'

function simulated(name: string, breaks: string, guards: RegExp, file: string, find: string, replace: string): Plant {
  return { name, breaks, guards, edits: [{ file, find, replace }], wishes: {}, simulation: 'live' }
}
const tested = plantOf('test/clients/live.test.ts')
const wrong = /^live-(differs|behind)/

export const livePlants: readonly Plant[] = [
  simulated(
    'live-old-row-unrouted',
    'a row that leaves a filter on a key is not routed to its query',
    wrong,
    'operations/live/change-router.ts',
    'routes?.collect(change, change.old, this.#deliver)',
    '',
  ),
  simulated(
    'live-join-reads-past',
    "a join reads its changed keys at an earlier snapshot than the result's position",
    wrong,
    'operations/live/select-views.ts',
    'beginAt(new LockOwner(0), at)',
    'beginAt(new LockOwner(0), at - 3000)',
  ),
  simulated(
    'live-window-not-refilled',
    'a LIMIT whose spare rows are used up is not read again',
    wrong,
    'operations/live/ordered-rows.ts',
    'return this.#boundary === undefined || rows.length >= this.#end',
    'return true',
  ),
  simulated(
    'live-not-resumed',
    'a client does not subscribe again after it has lost its node',
    /^live-behind/,
    'client/session/live-session.ts',
    'for (const request of this.#ids.keys()) this.add(request)',
    '',
  ),
  tested(
    'live-policy-skipped',
    'changed rows bypass row-level security',
    /present privileges/,
    'operations/live/row-filter.ts',
    '...rowConditions(this.scope, 0, table), ',
    '',
  ),
  tested(
    'live-silence-unnoticed',
    'an idle client never asks a node that hangs',
    /node that hangs/,
    'client/session/live-session.ts',
    'if (this.#wake !== undefined) this.#notified = true',
    '',
  ),
  tested(
    'live-sum-keeps-scale',
    'a sum keeps the scale of values that are gone',
    /scale of the values/,
    'operations/live/accumulators.ts',
    'if (count + rows === 0) this.#byScale.delete(scale)',
    'if (false) this.#byScale.delete(scale)',
  ),
]
