/** Exactly-once writes: a table has the values that a successful operation returned, and none of a failed one. */
import type { Operation, Violation } from '../history.ts'

export interface Entry extends Operation {
  readonly id: number
  /** The counter, as each of its statements returned it. */
  readonly seen: readonly number[]
}

export function checkEntries(entries: readonly Entry[], rows: readonly Pick<Entry, 'id' | 'seen'>[]): Violation[] {
  const violations: Violation[] = []
  const stored = new Map(rows.map(({ id, seen }) => [id, seen]))
  for (const { id, seen, status, index } of entries) {
    const found = stored.get(id) ?? []
    if (status === 'unknown' || `${found}` === (status === 'ok' ? `${seen}` : '')) continue
    const byLength = ['lost-write', 'wrong-value', 'applied-twice'][1 + Math.sign(found.length - seen.length)]
    const message = `entry ${id} (${status}) returned [${seen}], and the table has [${found}]`
    violations.push({ kind: status === 'ok' ? byLength : 'failed-write-visible', message, operations: [index] })
  }
  return violations
}
