/**
 * CREATE TABLE (LIKE …): another table's columns, and as INCLUDING says their defaults, and its constraints, indexes and
 * comments.
 */

import type { Step } from '../../../base/index.ts'
import { lookUpRelation } from '../../bind/from.ts'
import { mapVars } from '../../bind/scope.ts'
import { liveColumns } from '../../catalog/column-order.ts'
import type { Column, IndexInfo, RelationDescriptor } from '../../catalog/descriptors.ts'
import { declaredType } from '../../catalog/index-traits.ts'
import type { Expr } from '../../query.ts'
import { requireRight, requireTypeUsage } from '../access/privileges.ts'
import { contextOf, type DdlContext, freeName } from '../context.ts'
import { createExclusion } from '../index/exclusion.ts'
import { createIndex, originalNames } from '../index/indexes.ts'
import { identityColumn, type Place } from './columns.ts'
import { keyLike, saved } from './constraints.ts'
import type { NewColumns } from './inheritance.ts'
import { copiedNotNull } from './not-null.ts'
import { likeStatistics } from './statistics.ts'
import { addConstraints } from './tables.ts'

/** Bits that the grammar gives INCLUDING. */
const including = {
  comments: 1,
  constraints: 4,
  defaults: 8,
  generated: 16,
  identity: 32,
  indexes: 64,
  statistics: 128,
  storage: 256,
}

export interface Like {
  readonly source: RelationDescriptor
  readonly options: number
  /** New columns' numbers by those of the source. */
  readonly numbers: ReadonlyMap<number, number>
}

function moved({ numbers }: Like, expr: Expr): Expr {
  return mapVars(expr, (v) => ({ ...v, column: numbers.get(v.column) ?? v.column }))
}

/** Adds the columns to those of the new table. */
export function likeColumns(session: DdlContext, place: Place, clause: any, columns: NewColumns): Like {
  const source = lookUpRelation(contextOf(session), clause.relation)
  requireRight(session, source, 'r')
  const options: number = clause.options ?? 0
  const has = (bit: number) => (options & bit) !== 0
  const live = liveColumns(source.columns)
  const numbers = new Map(live.map((c) => [c.number, columns.declare(c.name)]))
  const like = { source, options, numbers }
  for (const c of live) {
    const column: Column = {
      number: numbers.get(c.number)!,
      name: c.name,
      type: requireTypeUsage(session, c.type),
      typmod: c.typmod,
      ...copiedNotNull(session, c, source),
      virtual: has(including.generated) ? c.virtual : undefined,
      dropped: false,
      collation: c.collation,
      default: has(including.defaults) ? c.default : undefined,
      generated: has(including.generated) && c.generated !== undefined ? moved(like, c.generated) : undefined,
      storage: has(including.storage) ? c.storage : undefined,
    }
    columns.add(
      has(including.identity) && c.identity !== undefined
        ? identityColumn(
            session,
            place,
            column,
            { generated_when: c.identity },
            session.catalog.relation(c.identitySequence ?? 0)?.sequence,
          )
        : column,
    )
  }
  return like
}

/** The table with the source's CHECK constraints; comments on columns are copied with them. */
export function likeChecks(session: DdlContext, table: RelationDescriptor, like: Like): RelationDescriptor {
  const { source, options, numbers } = like
  if (options & including.comments)
    for (const [from, to] of numbers) {
      const comment = session.catalog.comment(source.oid, from)
      if (comment !== undefined) session.change('comment', table.oid, { ...comment, oid: table.oid, sub: to }, to)
    }
  if (!(options & including.constraints)) return table
  const checks = source.constraints
    .filter((c) => c.type === 'c')
    .map((c) => ({
      ...c,
      oid: withComment(session, like, c.oid, session.newOid()),
      columns: c.columns.map((n) => numbers.get(n)!),
      check: moved(like, c.check!),
      validated: !c.notEnforced,
      partOf: undefined,
      onlyInherited: undefined,
    }))
  return saved(session, { ...table, constraints: [...table.constraints, ...checks] })
}

/** Copies the comment of a constraint or an index if the clause includes comments. Returns `oid`. */
function withComment(session: DdlContext, { options }: Like, from: number, oid: number): number {
  const comment = session.catalog.comment(from)
  if (comment !== undefined && options & including.comments) session.change('comment', oid, { ...comment, oid })
  return oid
}

/** Keys, indexes and statistics objects get names of their own. */
export function* likeIndexes(session: DdlContext, oid: number, like: Like): Generator<Step, void, void> {
  const { source, options, numbers } = like
  if (options & including.statistics) likeStatistics(session, session.catalog.relationOf(oid), source, numbers)
  if (!(options & including.indexes)) return
  for (const original of source.indexes.map((i) => session.catalog.relationOf(i))) {
    const index = original.index!
    const copyComment = (): number =>
      withComment(session, like, original.oid, session.catalog.relationOf(oid).indexes.at(-1)!)
    const table = session.catalog.relationOf(oid)
    const constraint = source.constraints.find((c) => c.oid === index.constraint)
    if (constraint !== undefined && declaredType(session.catalog, constraint) !== 'x') {
      yield* addConstraints(session, table, [keyLike(session, source, constraint)])
      copyComment()
      continue
    }
    const info: IndexInfo = {
      ...index,
      table: oid,
      columns: index.columns.map((c) =>
        c.column > 0 ? { ...c, column: numbers.get(c.column)! } : { ...c, expr: moved(like, c.expr!) },
      ),
      include: index.include.map((n) => numbers.get(n)!),
      predicate: index.predicate === undefined ? undefined : moved(like, index.predicate),
      partOf: undefined,
    }
    const names = originalNames(source, original)
    if (constraint !== undefined) {
      const name = freeName(session, table.schema, [table.name, ...names], 'excl')
      yield* createExclusion(session, table, name, info, constraint)
    } else yield* createIndex(session, table, freeName(session, table.schema, [table.name, ...names], 'idx'), info)
    copyComment()
  }
}
