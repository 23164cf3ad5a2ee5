/** Index methods: one for each index structure. The rest of the SQL layer asks the method and never tests for a kind. */

import { assert, DbError } from '../../base/index.ts'
import { indexTraits } from '../catalog/index-traits.ts'
import { type IndexDefiner, indexDefiners } from '../ddl/index/index-definer.ts'
import { type IndexPlanner, indexPlanners } from '../plan/index-planner.ts'
import type { ServiceFactory } from '../session/modules.ts'

export interface IndexMethod extends IndexPlanner, IndexDefiner {
  /** Creates the method's state on a node. */
  readonly service?: ServiceFactory
}

const methods: IndexMethod[] = []

/** Registers a method for the process. Call it before opening a database. A repeated call has no effect. */
export function registerIndexMethod(method: IndexMethod): void {
  if (methods.includes(method)) return
  if (methods.some(({ name }) => name === method.name))
    throw new DbError('duplicate_object', `index method "${method.name}" already exists`)
  assert((method.writer === undefined) === (method.ordered === true), 'an index method is ordered or has a writer')
  methods.push(method)
  for (const layer of [indexTraits, indexPlanners, indexDefiners]) layer.all.push(method)
}

export function indexMethodServices(): ServiceFactory[] {
  return methods.flatMap((method) => method.service ?? [])
}
