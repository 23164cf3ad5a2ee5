/** Planted bugs of the isolation between roles. */
import type { Plant } from '../plant.ts'
import { plantOf } from './repair.ts'

export const accessPlants: readonly Plant[] = [
  plantOf('test/sql/tenants.test.ts')(
    'view-reads-past-members',
    'a view checks its reader against past rows',
    /a view does not admit/,
    'sql/plan/row-security.ts',
    'asksRole && sources > 1',
    'false',
  ),
  plantOf('test/recovery/standby.test.ts')(
    'standby-keeps-privileges',
    'a lasting snapshot on a standby keeps past privileges',
    /obeys/,
    'sql/session/transaction/catalog-overlay.ts',
    'this.#privileges.over(this.#pinned, present)',
    'this.#pinned',
  ),
  plantOf('test/sql/stream/owners.test.ts')(
    'slow-owner-forgotten',
    "each of a slow owner's rows delays the other owners",
    /only once/,
    'modes/stream/apply-batch.ts',
    'isSlow ? slowOwnerLimitMs',
    'false ? slowOwnerLimitMs',
  ),
  plantOf('test/sql/long-calls.test.ts')(
    'aggregate-unmetered',
    'an aggregate runs outside the effort budget',
    /an aggregate runs/,
    'sql/functions/registry.ts',
    'code && meterAggregate(row, context, code)',
    'code',
  ),
]
