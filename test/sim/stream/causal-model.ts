/**
 * The causal model of stream tables. It knows nothing of version vectors: each write records the values that it saw under
 * its row lock, and a value must survive exactly if no write saw it.
 */
import type { Violation } from '../history.ts'

export interface Write {
  readonly table: string
  readonly key: number
  /** Unique. Undefined for a delete. */
  readonly value: string | undefined
  readonly peer: string
  readonly supersedes: readonly string[]
  /** False if its commit was not acknowledged, or its peer lost the disk before another peer was seen to have it. */
  certain: boolean
  /** Writes that its peer had lost in a restore. A peer's later write may supersede its own earlier ones. */
  readonly maySupersede: readonly string[]
}

export const violation = (kind: string, message: string): Violation => ({ kind, message, operations: [] })

/**
 * Compares the live versions of a row with the model.
 * @param deletesCanWin under `lww`, a version that lost to a later, concurrent delete is purged with the tombstone
 */
export function checkRow(writes: readonly Write[], found: readonly string[], deletesCanWin: boolean): Violation[] {
  const violations: Violation[] = []
  const row = `${writes[0]?.table} ${writes[0]?.key}`
  for (const value of found) {
    const later = writes.find(
      (write) => (write.certain || found.includes(write.value!)) && write.supersedes.includes(value),
    )
    if (!writes.some((write) => write.value === value))
      violations.push(violation('stream-invented', `${row} has ${value}`))
    else if (later !== undefined)
      violations.push(
        violation('stream-false-conflict', `${row} keeps ${value}, which ${later.value ?? 'a delete'} saw`),
      )
  }
  for (const [i, { value, certain }] of writes.entries()) {
    if (value === undefined || !certain || found.includes(value)) continue
    const seen = writes.some((write) => write.supersedes.includes(value) || write.maySupersede.includes(value))
    const afterTombstone = deletesCanWin && writes.slice(i).some((write) => write.value === undefined)
    if (!seen && !afterTombstone)
      violations.push(violation('stream-lost', `${row} lacks ${value}, which no write saw; it has [${found}]`))
  }
  return violations
}
