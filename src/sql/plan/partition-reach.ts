/**
 * Partition pruning before a statement takes its locks. ATTACH PARTITION locks the default partition, so a statement whose constants
 * and parameters rule that partition out does not lock it.
 */
import { functionRow } from '../bind/calls.ts'
import type { BindContext } from '../bind/context.ts'
import type { Execution } from '../execute/execution.ts'
import type { Expr } from '../query.ts'
import { firstUserOid, timestamptzOid } from '../types/oids.ts'

/** Returns the table partitions that one scan or write of a plan may use. It reads only parameters, and may throw a DbError. */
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
