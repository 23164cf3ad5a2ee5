/** The query behind a view: a user's, or a built-in one of information_schema. */

import { refuseCycle } from '../bind/view-cycles.ts'
import { systemRelation } from '../catalog/system-schema.ts'
import type { Query } from '../query.ts'
import type { PlanScope } from './scope.ts'
import { withVirtualValues } from './virtual-columns.ts'

export function viewQuery(scope: PlanScope, relation: number): Query | undefined {
  const system = systemRelation(relation)
  if (system !== undefined) return system.descriptor.view
  const { catalog } = scope.builder.context.names
  const descriptor = catalog.relation(relation)
  if (descriptor?.relkind !== 'v') return undefined
  refuseCycle(catalog, descriptor)
  return withVirtualValues(catalog, descriptor.view!)
}
