/** Table methods: one for each replication mode. The rest of the SQL layer asks the method and never tests for a mode. */

import { DbError } from '../../base/index.ts'
import { tableTraits } from '../catalog/table-traits.ts'
import { type TableExplainer, tableExplainers } from '../commands/explain-consistency.ts'
import { type TableDefiner, tableDefiners } from '../ddl/table-hooks.ts'
import { type TablePlanner, tablePlanners } from '../plan/table-planner.ts'
import type { ServiceFactory } from '../session/modules.ts'
import { type MovableTables, tableMovers } from './table-mover.ts'
import { type TableRestorer, tableRestorers } from './table-restorer.ts'

export interface TableMethod extends TablePlanner, TableDefiner, TableExplainer, TableRestorer, MovableTables {
  /** Creates the method's state on a node. The service supplies each session's transaction participant. */
  readonly service?: ServiceFactory
}

const methods: TableMethod[] = []

/** Registers a method for the process. Call it before opening a database. A repeated call has no effect. */
export function registerTableMethod(method: TableMethod): void {
  if (methods.includes(method)) return
  if (methods.some(({ name }) => name === method.name))
    throw new DbError('duplicate_object', `table method "${method.name}" already exists`)
  methods.push(method)
  for (const layer of [tableTraits, tablePlanners, tableDefiners, tableExplainers, tableRestorers, tableMovers])
    layer.all.push(method)
}

export function tableMethodServices(): ServiceFactory[] {
  return methods.flatMap((method) => method.service ?? [])
}
