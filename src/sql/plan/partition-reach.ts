/**
 * Partition pruning before a statement takes its locks. It does not lock the table partitions that its constants and parameters
 * rule out, so DDL on those does not block it. A statement that routes rows locks all but the default partition, and that one
 * when a row reaches it (execute/modify/partition-targets.ts).
 */
import { DbError } from '../../base/index.ts'
import { functionRow } from '../bind/calls.ts'
import type { BindContext } from '../bind/context.ts'
import { ancestorsOf } from '../catalog/partitions.ts'
import { Execution, suspended } from '../execute/execution.ts'
import type { Expr } from '../query.ts'
import { firstUserOid, timestamptzOid } from '../types/oids.ts'
import type { Value } from '../types/type.ts'
import type { Plan } from './plan.ts'

/** Returns the table partitions that one scan of a plan may use. It reads only parameters, and may throw a DbError. */
export type PartitionReach = (x: Execution) => readonly { readonly oid: number }[]

/** Whether the value is known before the statement starts, and nothing that the statement does can change it. */
export function isFixed(context: BindContext, e: Expr): boolean {
  if (e.kind === 'const' || e.kind === 'param') return true
  if (e.kind === 'sqlvalue') return e.type === timestamptzOid
  if (e.kind === 'relabel') return isFixed(context, e.arg)
  if (e.kind === 'array') return e.items.every((item) => isFixed(context, item))
  const row = e.kind === 'func' && e.func < firstUserOid ? functionRow(context, e.func) : undefined
  if (e.kind !== 'func' || (row?.volatility !== 'i' && row?.name !== 'now')) return false
  return e.args.every((arg) => isFixed(context, arg))
}

/** Returns the plan's locks, without those of the table partitions that no scan can reach with these parameters. */
export function locksFor(
  session: Execution['session'],
  tx: Execution['tx'],
  { locks, prunable, builder }: Pick<Plan, 'locks' | 'prunable' | 'builder'>,
  values: readonly Value[],
): Plan['locks'] {
  if (prunable.size === 0) return locks
  const { catalog } = builder.context.names
  const x = new Execution(builder.registers, values, tx, session)
  const { running } = builder
  builder.running = x
  try {
    for (const reset of builder.resets) reset(x)
    const spared = new Set(prunable)
    for (const reach of builder.partitionReaches)
      for (const { oid } of reach(x))
        if (spared.delete(oid))
          for (const above of ancestorsOf(catalog, catalog.relationOf(oid))) spared.delete(above.oid)
    return locks.filter(({ key }) => !spared.has(Number(key)))
  } catch (error) {
    // The execution raises it in its turn.
    if (error instanceof DbError || error === suspended) return locks
    throw error
  } finally {
    builder.running = running
    x.release()
  }
}
