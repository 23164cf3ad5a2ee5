/** The dependency graph above a column, for DROP COLUMN. */

import type { Step } from '../../../base/index.ts'
import { groupedByKey, type Uses, usesOf } from '../../bind/dependencies.ts'
import { columnsOf } from '../../bind/scope.ts'
import type { Column, Constraint, RelationDescriptor } from '../../catalog/descriptors.ts'
import { declaredType } from '../../catalog/index-traits.ts'
import { columnParents, liveColumn } from '../../catalog/inheritance.ts'
import { referencesToRows } from '../../execute/constraints/foreign-keys.ts'
import { policiesReading, policyWords, removePolicy } from '../access/policies.ts'
import { type DdlContext, lockRelation } from '../context.ts'
import { type DependencyNode, findDependents } from '../dependency-walk.ts'
import {
  describeRelation,
  dropRelation,
  removeDefault,
  requireCascade,
  sequencesOf,
  usesRelation,
  viewsOver,
  viewsReading,
} from '../drop.ts'
import { publicationsUsing, removeFromPublication } from '../publication/publication-dependents.ts'
import { type DirectUser, directUsers, functionWords } from '../routine/function-dependents.ts'
import { removeRule, rulesUsing, ruleWords } from '../routine/rules.ts'
import { removeTrigger } from '../routine/triggers.ts'
import { dropColumn, removeConstraint } from './alter-table.ts'
import { readsColumn } from './column-type.ts'
import { viewsOfField } from './stored-rows.ts'

type Steps<T = void> = Generator<Step, T, void>

interface Node extends DependencyNode {
  /** Absent if the object goes with its owner. */
  drop?(): Iterable<Step>
}

/** Adapts a removal that never waits. */
function atOnce(remove: () => void): () => Steps {
  return function* () {
    remove()
  }
}

export interface TableColumn {
  readonly table: RelationDescriptor
  readonly column: Column
}

/** The columns of the index that enforces a constraint, or that a foreign key refers to. */
export function columnsOfKey(session: DdlContext, { index }: Constraint): number[] {
  const { columns, include } = session.catalog.relationOf(index!).index!
  return [...columns.map((c) => c.column), ...include]
}

/** Whether an index reads the column in an expression or in its predicate. */
export function computesWith({ index }: RelationDescriptor, column: number): boolean {
  return [index!.predicate, ...index!.columns.map((c) => c.expr)].some(
    (e) => e !== undefined && columnsOf(e).includes(column),
  )
}

/** Locks the descendants that lose a column together with the table, and returns their columns, children before parents. */
export function* inheritedColumns(session: DdlContext, root: RelationDescriptor, name: string): Steps<TableColumn[]> {
  const found: TableColumn[] = []
  const lostParents = new Map<number, number>()
  function* visit({ heirs, partitioning }: RelationDescriptor): Steps {
    for (const oid of (partitioning?.parts ?? heirs ?? []).toSorted((a, b) => a - b)) {
      yield* lockRelation(session, oid)
      const table = session.catalog.relationOf(oid)
      const column = liveColumn(table, name)
      const lost = (lostParents.get(oid) ?? 0) + 1
      lostParents.set(oid, lost)
      const isOrphaned = column?.onlyInherited && lost === columnParents(session.catalog, table, name)
      if (column === undefined || (partitioning === undefined && !isOrphaned)) continue
      yield* visit(table)
      found.push({ table, column })
    }
  }
  yield* visit(root)
  return found
}

/** Reports and drops everything that depends on the columns. Throws dependent_objects_still_exist without CASCADE. */
export function* dropColumnDependents(session: DdlContext, columns: readonly TableColumn[], cascade: boolean): Steps {
  const graph = new DependencyGraph(session)
  const roots = columns.map(({ table, column }) => graph.column(table, column))
  const found = findDependents(roots)
  const reported = found.filter(({ isAutomatic }) => !isAutomatic)
  requireCascade(session, roots.length === 1 ? roots[0].name : undefined, reported, cascade)
  for (const { node } of found.reverse()) yield* node.drop?.() ?? []
}

class DependencyGraph {
  readonly #session: DdlContext
  /** The views that were reached. Views may read each other in a circle. */
  readonly #views = new Set<number>()

  constructor(session: DdlContext) {
    this.#session = session
  }

  column(table: RelationDescriptor, column: Column): Node {
    const session = this.#session
    return {
      name: `column ${column.name} of ${table.relkind === 'c' ? 'composite ' : ''}${describeRelation(session, table)}`,
      oid: table.oid,
      dependents: () => this.#ofColumn(table, column),
      *drop() {
        yield* lockRelation(session, table.oid)
        yield* dropColumn(session, session.catalog.relationOf(table.oid), column.name, true)
      },
    }
  }

  *#ofColumn(table: RelationDescriptor, column: Column): Iterable<Node> {
    const session = this.#session
    const { catalog } = session
    const { number } = column
    const words = describeRelation(session, table)
    for (const view of [...viewsReading(session, table.oid, number), ...viewsOfField(session, table, column)])
      yield this.#view(view)
    for (const c of table.columns.toReversed())
      if (c.generated !== undefined && columnsOf(c.generated).includes(number)) yield this.column(table, c)
    yield { ...this.#default(table, column), isAutomatic: true }
    for (const t of catalog.triggersOf(table.oid))
      if (readsColumn(t, number))
        yield { name: `trigger ${t.name} on ${words}`, oid: t.oid, drop: atOnce(() => removeTrigger(session, t)) }
    for (const p of publicationsUsing(session, table.oid, number))
      yield {
        name: `publication of ${words} in publication ${p.name}`,
        oid: p.tables.find((entry) => entry.table === table.oid)!.oid,
        drop: atOnce(() => {
          const now = [...session.catalog.publications()].find(({ oid }) => oid === p.oid)!
          removeFromPublication(session, now, table.oid)
        }),
      }
    for (const sequence of sequencesOf(session, table.oid))
      if (sequence.sequence!.ownedColumn === number) yield this.#sequence(sequence)
    yield* this.#readers(table, number)
    yield* this.#constraintsAndIndexes(table, number)
  }

  *#constraintsAndIndexes(table: RelationDescriptor, column: number): Iterable<Node> {
    const session = this.#session
    const references = referencesToRows(session.catalog, table)
    const keysOn = (index: number): Node[] =>
      references.filter((r) => r.constraint.index === index).map((r) => this.#constraint(r.child, r.constraint))
    for (const { child, constraint } of references)
      if (constraint.foreign!.columns.includes(column)) yield this.#constraint(child, constraint)
    for (const c of table.constraints)
      if ((c.type === 'c' || c.type === 'f') && c.columns.includes(column))
        yield { ...this.#constraint(table, c), isAutomatic: true }
    for (const oid of table.indexes) {
      const index = session.catalog.relationOf(oid)
      const isKey = index.index!.columns.some((c) => c.column === column) || index.index!.include.includes(column)
      if (!isKey && !computesWith(index, column)) continue
      const node: Node = {
        name: describeRelation(session, index),
        oid,
        isAutomatic: true,
        dependents: () => keysOn(oid),
      }
      const owner = table.constraints.find((c) => c.type !== 'f' && c.index === oid)
      if (owner === undefined) yield node
      else
        yield {
          name: this.#constraint(table, owner).name,
          oid: owner.oid,
          isAutomatic: isKey || owner.partOf !== undefined,
          dependents: () => [node, ...this.#groupedBy(table, owner)],
        }
    }
  }

  /** The views that rely on a primary key to read ungrouped columns. */
  #groupedBy(table: RelationDescriptor, key: Constraint): Node[] {
    const views = declaredType(this.#session.catalog, key) === 'p' ? viewsOver(this.#session, table.oid) : []
    return views.filter((v) => groupedByKey(v.view).has(table.oid)).map((v) => this.#view(v))
  }

  /** A check or a foreign key. A table partition's copy goes silently with the parent's. */
  #constraint(table: RelationDescriptor, { name, oid, partOf }: Constraint): Node {
    const session = this.#session
    return {
      name: `constraint ${name} on ${describeRelation(session, table)}`,
      oid,
      isAutomatic: partOf !== undefined,
      *drop() {
        yield* lockRelation(session, table.oid)
        removeConstraint(session, table.oid, oid)
      },
    }
  }

  #default(table: RelationDescriptor, { name, number, default: value }: Column): Node {
    const session = this.#session
    return {
      name: `default value for column ${name} of ${describeRelation(session, table)}`,
      oid: table.oid,
      drop: value && atOnce(() => removeDefault(session, table.oid, number)),
    }
  }

  #sequence(sequence: RelationDescriptor): Node {
    const session = this.#session
    const defaults = (table: RelationDescriptor): Node[] =>
      table.columns
        .filter((c) => usesRelation(c.default, sequence.oid))
        .map((c) => this.#default(table, c))
        .reverse()
    return {
      name: describeRelation(session, sequence),
      oid: sequence.oid,
      isAutomatic: true,
      dependents: () => [
        ...session.catalog.mentioning('relation', sequence.oid).flatMap(defaults),
        ...viewsOver(session, sequence.oid).map((v) => this.#view(v)),
        ...this.#readers(sequence),
      ],
    }
  }

  #view(view: RelationDescriptor): Node {
    const session = this.#session
    const going = this.#views.add(view.oid)
    return {
      name: describeRelation(session, view),
      oid: view.oid,
      dependents: () => this.#ofView(view),
      *drop() {
        const now = session.catalog.relation(view.oid)
        if (now !== undefined) yield* dropRelation(session, now, true, going)
      },
    }
  }

  *#ofView(view: RelationDescriptor): Iterable<Node> {
    const session = this.#session
    const { catalog } = session
    for (const above of viewsOver(session, view.oid)) yield this.#view(above)
    yield* this.#readers(view)
    const words = describeRelation(session, view)
    const parts = [
      ...(view.rules ?? []).map((rule) => ({ name: ruleWords(session, { relation: view, rule }), oid: rule.oid })),
      ...catalog.triggersOf(view.oid).map(({ name, oid }) => ({ name: `trigger ${name} on ${words}`, oid })),
      ...view.indexes.map((oid) => ({ name: describeRelation(session, catalog.relationOf(oid)), oid })),
    ]
    for (const part of parts) yield { ...part, isAutomatic: true }
    if (view.rowType !== 0) yield { ...this.#type(view.rowType), isAutomatic: true }
  }

  /** The policies, rules and function bodies that read a relation, or one of its columns. */
  *#readers({ oid }: RelationDescriptor, column?: number): Iterable<Node> {
    const session = this.#session
    for (const p of policiesReading(session, oid, column))
      yield {
        name: policyWords(session, p),
        oid: p.policy.oid,
        drop: atOnce(() => removePolicy(session, p.table, p.policy)),
      }
    for (const r of rulesUsing(session, oid, column))
      yield { name: ruleWords(session, r), oid: r.rule.oid, drop: atOnce(() => removeRule(session, r)) }
    const reads = ({ relations }: Uses): boolean =>
      column === undefined ? relations.has(oid) : relations.get(oid)?.has(column) === true
    for (const f of session.catalog.mentioning('function', oid))
      if (f.sqlBody !== undefined && reads(usesOf(f.sqlBody.statements, undefined)))
        yield this.#user({
          name: functionWords(session, f),
          oid: f.oid,
          object: f,
          drop: atOnce(() => session.change('function', f.oid, undefined)),
        })
  }

  #type(oid: number): Node {
    const session = this.#session
    const type = session.catalog.type(oid)!
    const array = type.form === 'array' ? [] : [type.array]
    return {
      name: `type ${session.types.names.display('regtype', oid)}`,
      oid,
      dependents: () => [
        ...directUsers(session, type).map((user) => this.#user(user)),
        ...array.map((one) => ({ ...this.#type(one), isAutomatic: true })),
      ],
    }
  }

  #user({ name, oid, object, column, drop }: DirectUser): Node {
    if (object?.kind === 'relation') return column === undefined ? this.#view(object) : this.column(object, column)
    if (object?.kind === 'type') return { ...this.#type(oid), drop }
    const dependents = object && (() => directUsers(this.#session, object).map((user) => this.#user(user)))
    return { name, oid, drop, dependents }
  }
}
