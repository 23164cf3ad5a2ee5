/**
 * The health check on the SQL port. It needs no login and no session, and reveals what /readyz does.
 *
 *   request    i32 8 │ i32 80890001, in place of a startup message, any number of times
 *   response   one letter
 */
import { ByteWriter } from '../../encoding/index.ts'
import { requestCode } from './protocol.ts'

/** A node that is shedding wants no new work. One that is unavailable cannot finish the work that it has. */
export type Condition = 'well' | 'shedding' | 'unavailable'

export const conditionCodes: Readonly<Record<Condition, number>> = { well: 0x57, shedding: 0x53, unavailable: 0x55 }

export function healthRequest(): Uint8Array {
  const out = new ByteWriter(8)
  out.u32(8)
  out.u32(requestCode.health)
  return out.copy()
}

/** Returns undefined for the error of a server without health checks. */
export function readCondition(code: number): Condition | undefined {
  return (Object.keys(conditionCodes) as Condition[]).find((condition) => conditionCodes[condition] === code)
}
