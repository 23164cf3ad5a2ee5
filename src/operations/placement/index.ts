/** SQL's side of the self-managing pool: placement parameters, the pool's views and global ids. */

import { sharedTableHooks, type TableHooks } from '../../sql/ddl/table-hooks.ts'
import { sessionFunction } from '../../sql/system/functions/session-functions.ts'
import { registerGlobalIds } from './global-ids.ts'
import { keyRoutes } from './key-routes.ts'
import { parameterHooks } from './parameters.ts'
import { registerPoolViews } from './pool-views.ts'
import { scrubNow } from './scrub.ts'
import { TablePlacement } from './table-rules.ts'

export { tablePlacement } from './table-rules.ts'

const placementHooks: TableHooks = {
  ...parameterHooks,
  *storageReplaced(session, tables) {
    if (session.database.cluster !== undefined) yield* session.database.service(TablePlacement).place(session, tables)
  },
}

export function registerPlacement(): void {
  sharedTableHooks.add(placementHooks)
  registerPoolViews()
  registerGlobalIds()
  sessionFunction('lattice_key_routes', keyRoutes)
  sessionFunction('lattice_scrub', scrubNow)
}
