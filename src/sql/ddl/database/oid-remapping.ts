/**
 * Other numbers for a table's columns: a partition has those of the table above it. Its rows are written anew, and all that
 * names its columns by their numbers is told: indexes, constraints, triggers, policies, rules, views, bodies of functions,
 * foreign keys to it, comments. The columns keep their order (catalog/column-order.ts).
 *
 * Not here: when that is to be done (partitions.ts).
 */

import type { Step } from '../../../base/index.ts'
import { usesOf } from '../../bind/dependencies.ts'
import { isTargetVersion } from '../../bind/scope.ts'
import { liveColumns } from '../../catalog/column-order.ts'
import type { Column, RelationDescriptor } from '../../catalog/descriptors.ts'
import { renumbered, renumberedIndex } from '../../catalog/inheritance.ts'
import type { EntryColumn } from '../../query.ts'
import type { DdlContext } from '../context.ts'
import { requireUnpublished } from '../publication/publication-dependents.ts'
import { saved } from '../table/constraints.ts'
import { requireNoHolders } from '../table/stored-rows.ts'
import { rewriteWith } from '../table/table-rewrite.ts'

/** Gives a table, and its partitions, the numbers that columns of the same names have in another one. */
export function* renumberLike(
  session: DdlContext,
  model: RelationDescriptor,
  { oid }: RelationDescriptor,
): Generator<Step, void, void> {
  const table = session.catalog.relationOf(oid)
  const own = model.columns.map((m) =>
    m.dropped ? undefined : table.columns.find((c) => !c.dropped && c.name === m.name)!,
  )
  if (
    table.columns.length === own.length &&
    own.every((c, i) => (c === undefined ? table.columns[i].dropped : c.number === i + 1))
  )
    return
  requireNoHolders(session, table)
  requireUnpublished(session, 'reorder columns', table)
  const numbers = new Map(own.flatMap((c, i) => (c === undefined ? [] : [[c.number, i + 1] as const])))
  const to = (n: number) => numbers.get(n) ?? n
  const [order, places] = [liveColumns(table.columns), [...numbers.values()]]
  const columns = model.columns.map((m, i): Column => {
    const c = own[i]
    if (c === undefined) return { ...m, position: undefined }
    const place = places[order.indexOf(c)]
    const generated = c.generated === undefined ? undefined : renumbered(c.generated, to)
    return { ...c, number: i + 1, position: place === i + 1 ? undefined : place, generated, missing: undefined }
  })
  tellOthers(session, table, columns, to)
  for (const index of table.indexes.map((i) => session.catalog.relationOf(i)))
    session.change('relation', index.oid, { ...index, index: renumberedIndex(index.index!, to) })
  const { partitioning } = table
  const after: RelationDescriptor = {
    ...session.catalog.relationOf(oid),
    columns,
    layouts: [columns.filter((c) => !c.dropped).map((c) => c.number)],
    constraints: session.catalog.relationOf(oid).constraints.map((c) => ({
      ...c,
      columns: c.columns.map(to),
      check: c.check && renumbered(c.check, to),
      foreign: c.foreign?.setColumns ? { ...c.foreign, setColumns: c.foreign.setColumns.map(to) } : c.foreign,
    })),
    statisticsObjects: table.statisticsObjects?.map((s) => ({
      ...s,
      columns: s.columns.map(to).sort((a, b) => a - b),
    })),
    partitioning: partitioning && {
      ...partitioning,
      columns: partitioning.columns.map(to),
      exprs: partitioning.exprs && renumbered(partitioning.exprs, to),
    },
  }
  if (partitioning === undefined)
    yield* rewriteWith(session, table, after, {
      convert: (values) => own.map((c) => (c === undefined ? null : values[c.number - 1])),
    })
  else saved(session, after)
  for (const part of partitioning?.parts ?? []) yield* renumberLike(session, model, session.catalog.relationOf(part))
}

/** What other descriptors, and trees with queries in them, say about the table's columns. */
function tellOthers(
  session: DdlContext,
  table: RelationDescriptor,
  columns: readonly Column[],
  to: (column: number) => number,
): void {
  const { catalog } = session
  const { oid } = table
  const tree = <T>(value: T, own: readonly boolean[]): T =>
    usesOf(value, own.length > 0 ? oid : undefined).relations.has(oid)
      ? withNumbers(value, { table: oid, columns, to }, own)
      : value
  for (const r of [...catalog.relations()]) {
    const next = { ...r }
    if (r.view !== undefined) next.view = tree(r.view, [])
    if (r.rules !== undefined) next.rules = r.rules.map((x) => ({ ...x, query: tree(x.query, []) }))
    if (r.policies !== undefined) {
      const own = [r.oid === oid]
      next.policies = r.policies.map((p) => ({
        ...p,
        using: tree(p.using, own),
        check: tree(p.check, own),
      }))
    }
    if (r.constraints.some((c) => c.foreign?.table === oid))
      next.constraints = r.constraints.map((c) =>
        c.foreign?.table === oid ? { ...c, foreign: { ...c.foreign, columns: c.foreign.columns.map(to) } } : c,
      )
    if (r.sequence?.ownedTable === oid)
      next.sequence = { ...r.sequence, ownedColumn: r.sequence.ownedColumn && to(r.sequence.ownedColumn) }
    if (JSON.stringify(next) !== JSON.stringify(r)) session.change('relation', r.oid, next)
  }
  for (const f of [...catalog.functions()]) {
    const statements = f.sqlBody && tree(f.sqlBody.statements, [])
    if (f.sqlBody?.statements !== statements)
      session.change('function', f.oid, { ...f, sqlBody: { ...f.sqlBody!, statements: statements! } })
  }
  for (const t of catalog.triggersOf(oid))
    session.change('trigger', t.oid, { ...t, columns: t.columns.map(to), when: t.when && renumbered(t.when, to) })
  const comments = table.columns.flatMap((c) => catalog.comment(oid, c.number) ?? [])
  for (const c of comments) session.change('comment', oid, undefined, c.sub)
  for (const c of comments) session.change('comment', oid, { ...c, sub: to(c.sub) }, to(c.sub))
  const statistics = catalog.statistics(oid)
  if (statistics !== undefined) {
    const known = Object.entries(statistics.columns).map(([number, c]) => [to(Number(number)), c])
    session.change('statistics', oid, {
      ...statistics,
      columns: Object.fromEntries(known),
      joint: undefined,
      expressions: undefined,
    })
  }
}

interface Renumbering {
  readonly table: number
  /** As they are from now on. */
  readonly columns: readonly Column[]
  to(column: number): number
}

/** @param own which entries around the tree are the table */
function withNumbers<T>(tree: T, { table, columns, to }: Renumbering, own: readonly boolean[]): T {
  const places = (list: readonly EntryColumn[]): EntryColumn[] => {
    const out = columns.map(({ name, type, typmod }): EntryColumn => ({ name, type, typmod, dropped: true }))
    list.forEach((c, i) => {
      if (!c.dropped) out[to(i + 1) - 1] = c
    })
    return out
  }
  const visit = (value: any, levels: readonly (readonly boolean[])[]): any => {
    if (value === null || typeof value !== 'object') return value
    if (Array.isArray(value)) return value.map((v) => visit(v, levels))
    const isQuery = Array.isArray(value.entries) && value.command !== undefined
    const isTable = (e: any) => (isTargetVersion(e) ? value.modify?.relation : e.relation) === table
    const inner = isQuery ? [value.entries.map(isTable), ...levels] : levels
    const out: any = {}
    for (const key of Object.keys(value)) out[key] = visit(value[key], inner)
    if (isQuery) {
      out.entries = out.entries.map((e: any) => {
        if (!isTable(e)) return e
        const list = places(e.columns)
        return { ...e, columns: list, columnAliases: e.columnAliases && list.flatMap((c) => (c.dropped ? [] : c.name)) }
      })
      if (value.modify?.relation === table)
        for (const written of [out.modify, out.modify.conflict, ...(out.modify.merge ?? [])])
          for (const list of ['columns', 'given']) if (written?.[list]) written[list] = written[list].map(to)
    }
    if (value.kind === 'var' && value.column > 0 && levels[value.up]?.[value.entry]) out.column = to(value.column)
    // Where a column of a result comes from.
    if (value.table === table && value.column > 0 && value.expr !== undefined) out.column = to(value.column)
    return out
  }
  return visit(tree, own.length === 0 ? [] : [own])
}
