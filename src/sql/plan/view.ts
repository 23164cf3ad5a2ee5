/** The query behind a view: a user's, or a built-in one of information_schema. */

import { DbError } from '../../base/index.ts'
import { refuseCycle } from '../bind/view-cycles.ts'
import { systemRelation } from '../catalog/system-schema.ts'
import type { Expansion, Query } from '../query.ts'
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

/** Returns undefined except in a remote query. That runs as a superuser, so it must resolve no view or policy itself. */
export function expansionOf({ builder, query }: PlanScope, index: number): Expansion | undefined {
  if (!builder.isRemoteQuery) return undefined
  const entry = query.entries[index]
  const expansion = entry.kind === 'relation' ? builder.expansions?.[entry.expansion ?? -1] : undefined
  if (expansion !== undefined) return expansion
  throw new DbError('feature_not_supported', 'the fragment lacks a view or a policy')
}
