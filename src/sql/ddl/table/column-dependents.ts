/** Finds the objects that depend on a column, for DROP COLUMN. */

import type { Step } from '../../../base/index.ts'
import { columnsOf } from '../../bind/scope.ts'
import type { Column, Constraint, RelationDescriptor } from '../../catalog/descriptors.ts'
import { inheritsFrom } from '../../catalog/inheritance.ts'
import { referencesTo } from '../../execute/constraints/foreign-keys.ts'
import { policiesReading, policyWords } from '../access/policies.ts'
import type { DdlContext } from '../context.ts'
import {
  type Dependent,
  describeRelation,
  relationsAbove,
  sequencesOf,
  usersOfSequences,
  viewsReading,
} from '../drop.ts'
import { publicationsUsing } from '../publication/publication-dependents.ts'
import { bodiesUsing } from '../routine/function-dependents.ts'
import { rulesUsing, ruleWords } from '../routine/rules.ts'
import { readsColumn } from './column-type.ts'
import { viewsOfField } from './stored-rows.ts'

/** The direct dependents by kind. `dependents` and `allViews` also follow generated columns and views. */
interface ColumnDependents {
  /** The column, as messages name it. */
  readonly what: string
  readonly dependents: readonly Dependent[]
  readonly allViews: ReadonlySet<number>
  readonly views: readonly RelationDescriptor[]
  readonly foreign: ReturnType<typeof referencesTo>
  readonly generated: readonly Column[]
  readonly triggers: ReturnType<DdlContext['catalog']['triggersOf']>
  readonly policies: ReturnType<typeof policiesReading>
  readonly rules: ReturnType<typeof rulesUsing>
  readonly excluding: readonly Constraint[]
  readonly sequences: readonly RelationDescriptor[]
  readonly users: readonly (Dependent & { drop(): Iterable<Step> })[]
  readonly publications: ReturnType<typeof publicationsUsing>
}

/** Whether an exclusion constraint reads the column in an expression. */
function computesWith(session: DdlContext, { index }: Constraint, column: number): boolean {
  const { columns, predicate } = session.catalog.relationOf(index!).index!
  return [predicate, ...columns.map((c) => c.expr)].some((e) => e !== undefined && columnsOf(e).includes(column))
}

/** The columns of the index that enforces a constraint, or that a foreign key refers to. */
export function columnsOfKey(session: DdlContext, { index }: Constraint): number[] {
  const { columns, include } = session.catalog.relationOf(index!).index!
  return [...columns.map((c) => c.column), ...include]
}

export function columnDependents(session: DdlContext, table: RelationDescriptor, column: Column): ColumnDependents {
  const { name } = column
  const views = [
    ...new Set([...viewsReading(session, table.oid, column.number), ...viewsOfField(session, table, column)]),
  ]
  const foreign = referencesTo(session.catalog, table.oid).filter((r) =>
    columnsOfKey(session, r.constraint).includes(column.number),
  )
  const generated = table.columns.filter(
    (c) =>
      !c.dropped &&
      c.generated !== undefined &&
      c.number !== column.number &&
      columnsOf(c.generated).includes(column.number),
  )
  const triggers = session.catalog.triggersOf(table.oid).filter((t) => readsColumn(t, column.number))
  const policies = policiesReading(session, table.oid, column.number)
  const rules = rulesUsing(session, table.oid, column.number).filter(
    (r) => !views.some((v) => v.oid === r.relation.oid),
  )
  const excluding = table.constraints.filter((c) => c.type === 'x' && computesWith(session, c, column.number))
  const what = `column ${name} of ${describeRelation(session, table)}`
  const bodies = [
    ...bodiesUsing(session, [table.oid], (uses) => uses.relations.get(table.oid)?.has(column.number) === true, what),
  ]
  const sequences = sequencesOf(session, table.oid).filter((r) => r.sequence!.ownedColumn === column.number)
  const goes = (r: RelationDescriptor, c?: Column) =>
    views.includes(r) || (c?.name === name && (r.oid === table.oid || inheritsFrom(session.catalog, r.oid, table.oid)))
  const users = [...bodies, ...usersOfSequences(session, sequences, goes)]
  const publications = publicationsUsing(session, table.oid, column.number)
  const on = (name: string) => ({ name, needs: what })
  const allViews = new Set(views.map((v) => v.oid))
  const dependents: Dependent[] = []
  for (const g of generated) {
    const indirect = columnDependents(session, table, g)
    dependents.push(on(indirect.what), ...indirect.dependents)
    for (const oid of indirect.allViews) allViews.add(oid)
  }
  dependents.push(...excluding.map((c) => on(`constraint ${c.name} on ${describeRelation(session, table)}`)))
  for (const view of views) {
    const above = relationsAbove(session, view)
    dependents.push(on(describeRelation(session, view)), ...above.values())
    for (const oid of above.keys()) allViews.add(oid)
  }
  dependents.push(
    ...triggers.map((t) => on(`trigger ${t.name} on ${describeRelation(session, table)}`)),
    ...policies.map((p) => on(policyWords(session, p))),
    ...rules.map((r) => on(ruleWords(session, r))),
    ...foreign.map(({ constraint: c, child }) => ({
      name: `constraint ${c.name} on ${describeRelation(session, child)}`,
      needs: c.foreign!.columns.includes(column.number)
        ? what
        : describeRelation(session, session.catalog.relationOf(c.index!)),
    })),
    ...publications.map((p) => on(`publication of ${describeRelation(session, table)} in publication ${p.name}`)),
    ...users,
  )
  const distinct = [...new Map(dependents.map((d) => [d.name, d])).values()]
  return {
    what,
    dependents: distinct,
    allViews,
    views,
    foreign,
    generated,
    triggers,
    policies,
    rules,
    excluding,
    sequences,
    users,
    publications,
  }
}
