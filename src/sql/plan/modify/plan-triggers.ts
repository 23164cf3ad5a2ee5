/** The triggers of a table, with their WHEN conditions compiled: OLD is entry 0 of those, NEW entry 1. */

import { relationEntry } from '../../bind/from.ts'
import { tableOidColumn } from '../../bind/scope.ts'
import { emptyQuery } from '../../bind/select.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { triggersFor } from '../../catalog/partitions.ts'
import { TableTriggers } from '../../execute/constraints/triggers.ts'
import type { Query } from '../../query.ts'
import type { CompositeType } from '../../types/container/record.ts'
import { compile } from '../expressions/compile.ts'
import { noteRowFunction } from '../expressions/setting-changes.ts'
import { type PlanBuilder, PlanScope } from '../scope.ts'

/** Undefined where there are none that fire. */
export function compileTriggers(builder: PlanBuilder, table: RelationDescriptor): TableTriggers | undefined {
  if (table.triggers === undefined && table.partitionOf === undefined) return undefined
  const { names, planning } = builder.context
  const role = planning?.replica ? 'R' : 'O'
  const enabled = triggersFor(names.catalog, table).filter((t) => t.enabled === role || t.enabled === 'A')
  if (enabled.length === 0) return undefined
  if (enabled.some((t) => t.oldTable !== undefined || t.newTable !== undefined)) builder.keepsTransitions = true
  for (const { perRow, timing, func } of enabled) if (perRow && timing !== 'after') noteRowFunction(builder, func)
  const query: Query = { ...emptyQuery(), entries: [relationEntry(table, 'old'), relationEntry(table, 'new')] }
  const scope = new PlanScope(builder, query, undefined)
  const conditional = enabled.some((t) => t.when !== undefined)
  const registers = (entry: number) => (conditional ? table.columns.map((c) => scope.register(entry, c.number)) : [])
  return new TableTriggers({
    table,
    rowType: builder.context.types.types.type(table.rowType) as CompositeType,
    triggers: enabled.map((trigger) => ({
      trigger,
      when: trigger.when === undefined ? undefined : compile(scope, trigger.when).eval,
    })),
    oldRegisters: registers(0),
    newRegisters: registers(1),
    tableOidRegisters: conditional ? [0, 1].map((entry) => scope.register(entry, tableOidColumn)) : [],
  })
}

/** The triggers of the table that a statement names, where they ask for the rows that it changes. */
export function keepingTriggers(builder: PlanBuilder, table: RelationDescriptor): TableTriggers | undefined {
  const triggers = compileTriggers(builder, table)
  return triggers?.keeps ? triggers : undefined
}
