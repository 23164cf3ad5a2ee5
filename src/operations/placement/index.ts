/** SQL's side of the self-managing pool: placement parameters, the pool's views and global ids. */
import { sharedTableHooks } from '../../sql/ddl/table-hooks.ts'
import { registerGlobalIds } from './global-ids.ts'
import { placementHooks } from './parameters.ts'
import { registerPoolViews } from './pool-views.ts'

export { tablePlacement } from './table-rules.ts'

export function registerPlacement(): void {
  if (sharedTableHooks.has(placementHooks)) return
  sharedTableHooks.add(placementHooks)
  registerPoolViews()
  registerGlobalIds()
}
