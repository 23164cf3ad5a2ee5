/** Binary equality, which tells whether an update changed a value. Equal values may differ: 1.0 and 1.00, 0 and -0, citext. */

import { sameBytes } from '../../base/index.ts'
import { scratch, takeBytes } from './scratch.ts'
import type { Type, Value } from './type.ts'

export function isIdentical(type: Type, a: Value, b: Value): boolean {
  // Only floats have a negative zero, although integer arithmetic may produce JavaScript's.
  if (a === 0 && type.storage !== 'f32' && type.storage !== 'f64') return b === 0
  if (Object.is(a, b)) return true
  if (a === null || b === null || typeof a !== 'object' || typeof b !== 'object') return false
  return sameBytes(bytesOf(type, a), bytesOf(type, b))
}

function bytesOf(type: Type, value: Value): Uint8Array {
  const out = scratch()
  type.encode(value, out)
  return takeBytes(out)
}
