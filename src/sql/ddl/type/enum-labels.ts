/**
 * ALTER TYPE … RENAME VALUE. Rows and definitions hold labels as texts, so those with the old one are written anew. Meanwhile
 * the enum has both labels at one place, and either can be read.
 *
 * Nobody uses the tables from before they are read until the new label is known; on nodes that cannot be told, the tables'
 * fences see to it.
 *
 * Not here: new labels (types.ts).
 */

import { DbError, type Step } from '../../../base/index.ts'
import { accessExclusive } from '../../../transaction/index.ts'
import type { PartitionBound, RelationDescriptor, TypeDescriptor } from '../../catalog/descriptors.ts'
import { partitionKeyOf } from '../../catalog/partitions.ts'
import { requireCapability } from '../../catalog/table-traits.ts'
import type { Value } from '../../types/type.ts'
import { type DdlContext, lockRelation } from '../context.ts'
import { saved } from '../table/constraints.ts'
import { forgetStatisticsOf } from '../table/statistics.ts'
import { rewriteWith } from '../table/table-rewrite.ts'
import { convertDefinitions, convertedText, converting, holding, typesHolding } from './stored-values.ts'

export function* renameLabel(
  session: DdlContext,
  type: TypeDescriptor,
  from: string,
  to: string,
): Generator<Step, void, void> {
  const labels = type.labels!
  const old = labels.find((l) => l.label === from)
  if (old === undefined) throw new DbError('invalid_parameter_value', `"${from}" is not an existing enum label`)
  if (labels.some((l) => l.label === to)) throw new DbError('duplicate_object', `enum label "${to}" already exists`)
  const holds = holding(session, type.oid)
  const held = (r: RelationDescriptor) => r.columns.filter((c) => !c.dropped && holds(c.type))
  const tables = session.catalog
    .mentioning('relation', typesHolding(session, type.oid))
    .filter((r) => 'rm'.includes(r.relkind) && held(r).length > 0)
  const { catalog } = session
  for (const table of tables) {
    requireCapability(table, 'rewrite', 'renaming a label of its enum')
    yield* lockRelation(session, table.oid, accessExclusive, catalog)
  }
  const renamed = { ...old, label: to }
  session.change('type', type.oid, { ...type, labels: [...labels, renamed] })
  const convert = converting(session, type.oid, (label) => (label === from ? to : label))
  const text = (oid: number, value: string) => (holds(oid) ? convertedText(session, convert, oid, value) : value)
  convertDefinitions(session, type.oid, convert, (node) =>
    typeof node?.missing === 'string' ? { ...node, missing: text(node.type, node.missing) } : node,
  )
  for (const r of session.catalog.mentioning('relation', typesHolding(session, type.oid)))
    if (r.partitioning !== undefined && partitionKeyOf(r).some((k) => holds(k.expr.type)))
      convertBounds(session, r, text)
  for (const { oid } of tables) {
    const table = saved(session, { ...session.catalog.relationOf(oid) })
    const row = (values: Value[]) => values.map((v, i) => convert(table.columns[i].type, v))
    // Even if no row has the label, an older snapshot's rows may.
    yield* rewriteWith(session, table, table, row)
    for (const c of held(table)) forgetStatisticsOf(session, table, c.number)
  }
  session.change('type', type.oid, { ...type, labels: labels.map((l) => (l === old ? renamed : l)) })
}

function convertBounds(
  session: DdlContext,
  parent: RelationDescriptor,
  text: (type: number, value: string) => string,
): void {
  const key = partitionKeyOf(parent)
  const one = <T>(value: T | string, i: number) => (typeof value === 'string' ? text(key[i].expr.type, value) : value)
  const converted = (b: PartitionBound): PartitionBound => {
    if (b.kind === 'list') return { ...b, values: b.values.map((v) => one(v, 0)) }
    return b.kind === 'range' ? { ...b, from: b.from.map(one), to: b.to.map(one) } : b
  }
  for (const part of parent.partitioning!.parts.map((oid) => session.catalog.relationOf(oid)))
    saved(session, { ...part, partitionOf: { parent: parent.oid, bound: converted(part.partitionOf!.bound) } })
}
