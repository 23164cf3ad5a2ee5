/** One step of a traversal as joins: from a vertex to its edges, and on to their other ends. */
import type { EdgeLabel, Endpoint, Label, VertexLabel } from '../definition.ts'
import type { Direction } from '../pattern/syntax.ts'
import { type Columns, Select, type SqlBuilder } from './sql-builder.ts'
import type { Element } from './values.ts'

/** An edge label, followed in one direction. */
export interface Arc {
  readonly label: EdgeLabel
  readonly near: Endpoint
  readonly far: Endpoint
  /** Set on the second arc of an undirected edge, so that a self-loop is matched once. */
  readonly skipsLoops: boolean
}

/** Returns the SQL for a vertex's key if the vertex has that label, and for NULL otherwise. */
export type Position = (label: VertexLabel) => string

export function reversed(direction: Direction): Direction {
  return direction === 'both' ? 'both' : direction === 'out' ? 'in' : 'out'
}

export function arcsOf(labels: readonly EdgeLabel[], direction: Direction): Arc[] {
  return labels.flatMap((label) => {
    const { source, target } = label
    const out = { label, near: source, far: target, skipsLoops: false }
    const back = { label, near: target, far: source, skipsLoops: direction === 'both' && source.label === target.label }
    return direction === 'both' ? [out, back] : [direction === 'out' ? out : back]
  })
}

/** Prunes alternatives that cannot match. One always stays, to give the empty result its column types. */
export function pruned<T>(all: readonly T[], possible: (item: T) => boolean): T[] {
  const kept = all.filter(possible)
  return kept.length > 0 ? kept : [all[0]]
}

/**
 * Joins the rows of one of several tables, and returns the reader of their fields. A single table is a plain join, which
 * the planner may reorder. Several become a lateral UNION ALL, in which each branch uses its own index.
 */
function joinBranches<B>(
  builder: SqlBuilder,
  select: Select,
  branches: readonly B[],
  labelOf: (branch: B) => Label,
  conditions: (branch: B, columns: Columns) => string[],
): (field: (branch: B, columns: Columns) => string) => string {
  const selects = branches.length === 1 ? [select] : branches.map(() => new Select(builder))
  const columns = branches.map((branch, i) => builder.scan(selects[i], labelOf(branch).table))
  for (const [i, branch] of branches.entries()) selects[i].where.push(...conditions(branch, columns[i]))
  if (branches.length === 1) return (field) => field(branches[0], columns[0])
  const alias = builder.alias()
  const outputs: string[][] = []
  const branchSql = (own: Select, i: number): string => own.render(outputs.map((output, n) => `${output[i]} as _o${n}`))
  select.join(() => `lateral (${selects.map(branchSql).join(' union all ')}) as ${alias}`)
  return (field) => {
    const output = branches.map((branch, i) => field(branch, columns[i]))
    const found = outputs.findIndex((other) => other.every((sql, i) => sql === output[i]))
    return `${alias}._o${found >= 0 ? found : outputs.push(output) - 1}`
  }
}

/** Joins the vertex at a position, or every vertex. */
export function joinVertex(
  builder: SqlBuilder,
  select: Select,
  labels: readonly VertexLabel[],
  at?: Position,
): Element {
  const located = (label: VertexLabel, columns: Columns): string[] =>
    at ? [`${columns(label.key)} = ${at(label)}`] : []
  return { kind: 'vertex', labels, read: joinBranches(builder, select, labels, (label) => label, located) }
}

/** Like joinVertex, for a vertex that is known to exist. Its table is joined only if more than its key is read. */
export function foundVertex(
  builder: SqlBuilder,
  select: Select,
  labels: readonly VertexLabel[],
  at?: Position,
): Element {
  if (labels.length > 1) return joinVertex(builder, select, labels, at)
  const [label] = labels
  const key = at!(label)
  const table = select.reserve()
  let columns: Columns | undefined
  select.where.push(`${key} is not null`)
  const read: Columns = (column) => {
    if (column === label.key) return key
    if (columns === undefined) {
      columns = builder.scan(table, label.table)
      select.where.push(`${columns(label.key)} = ${key}`)
    }
    return columns(column)
  }
  return { kind: 'vertex', labels, read: (field) => field(label, read) }
}

/** Joins the edges that leave a position. */
export function joinEdge(
  builder: SqlBuilder,
  select: Select,
  arcs: readonly Arc[],
  from: Position,
): { edge: Element; far: Position } {
  const leaving = ({ near, far, skipsLoops }: Arc, columns: Columns): string[] => [
    `${columns(near.column)} = ${from(near.label)}`,
    ...(skipsLoops ? [`${columns(near.column)} <> ${columns(far.column)}`] : []),
  ]
  const read = joinBranches(builder, select, arcs, (arc) => arc.label, leaving)
  const labels = [...new Set(arcs.map((arc) => arc.label))]
  return {
    edge: { kind: 'edge', labels, read: (field) => read((arc, columns) => field(arc.label, columns)) },
    far: (label) =>
      read(({ far }, columns) => (far.label === label ? columns(far.column) : `null::${builder.typeOf(label.key)}`)),
  }
}
