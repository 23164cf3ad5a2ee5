/** The view of a session that types and built-in functions get. */

import { CatalogTypes } from '../catalog/type-lookup.ts'
import { isoStyle } from '../types/datetime/date-styles.ts'
import type { TypeContext } from '../types/type.ts'
import type { QueryContext, StatementLifecycle } from './contexts.ts'
import { RegNames } from './reg-names.ts'
import { toldOnce } from './statements/notice-once.ts'

export const microsTo2000 = 946_684_800_000_000

export function typeContextOf(session: QueryContext & StatementLifecycle): TypeContext {
  return {
    timeZone: 'UTC',
    dates: isoStyle,
    dateOrder: 'MDY',
    intervalStyle: 'postgres',
    extraFloatDigits: 1,
    byteaOutput: 'hex',
    notice: toldOnce(session),
    checkDomain: (domain, value) => session.casts.checkDomain(domain, value),
    transactionMicros: 0,
    statementMicros: 0,
    clockMicros: () => session.clock.wallMicros() - microsTo2000,
    random: () => session.database.io.random.below(0x1_0000_0000) / 0x1_0000_0000,
    requireFinalized: (feature, version) => session.database.store.versionGate.check(feature, version),
    randomBytes: (n) => session.database.io.random.bytes(n),
    limits: {
      requireMemory: (bytes) => session.memory.requireForCall(bytes),
      checkInterrupt: () => session.timeout.check(),
      remainingMs: () => session.timeout.remainingMs(),
    },
    names: new RegNames(session),
    types: new CatalogTypes(() => session.catalog),
  }
}
