/** Keys that stand for another table's row in a storage's lock table (sql/execute/constraints/reference-guards.ts). */
import { rowsEnd } from '../../transaction.ts'

/** It lies after the storage's rows, where no other key is ever locked. */
export function guardKey(storage: number, row: Uint8Array): Uint8Array {
  return Uint8Array.from([...rowsEnd(storage), 0xff, ...row])
}

export function isGuardKey(key: Uint8Array): boolean {
  return key[4] === 0xff && key[5] === 0xff
}
