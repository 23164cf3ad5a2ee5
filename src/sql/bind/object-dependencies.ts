/** The edges of the dependency graph, derived from descriptors. DROP, ALTER, DDL locks and pg_depend all read them here. */

import type { Catalog } from '../catalog/catalog.ts'
import { fieldsOfType, relationOfType } from '../catalog/derived-parts.ts'
import {
  type Constraint,
  type Descriptor,
  type FunctionDescriptor,
  type IndexInfo,
  isConstructor,
  type Kind,
  type RelationDescriptor,
  type TypeDescriptor,
} from '../catalog/descriptors.ts'
import { declaredType } from '../catalog/index-traits.ts'
import { searchPartsOf } from '../catalog/search-objects.ts'
import { firstUserOid, isCoreOid } from '../types/oids.ts'
import { usesOf } from './dependencies.ts'
import { attributesOf, columnsOf } from './scope.ts'

/** Objects that live in another's descriptor. A default and a view's query have the OID of their relation. */
type PartKind = 'constraint' | 'default' | 'query' | 'rule' | 'policy' | 'statisticsObject' | 'publishedTable'

export interface ObjectAddress {
  readonly kind: Kind | PartKind | 'operatorClass' | 'searchTemplate'
  readonly oid: number
  /** Of a column or its default. */
  readonly column?: number | undefined
}

export interface Dependency {
  readonly dependent: ObjectAddress
  readonly on: ObjectAddress
  /** As pg_depend.deptype. Only a normal dependency needs CASCADE: automatic, internal and partition ones go silently. */
  readonly type: 'n' | 'a' | 'i' | 'P'
}

export const columnAddress = (oid: number, column = 0): ObjectAddress => ({
  kind: 'relation',
  oid,
  column: column || undefined,
})

/** Returns the dependencies of an object and of its parts on the objects of users and extensions. */
export function dependenciesOf(catalog: Catalog, descriptor: Descriptor): Dependency[] {
  return new DependencyList(catalog).of(descriptor)
}

class DependencyList {
  readonly #catalog: Catalog
  readonly #found: Dependency[] = []

  constructor(catalog: Catalog) {
    this.#catalog = catalog
  }

  of(d: Descriptor): Dependency[] {
    const isPart =
      d.kind === 'type' && (d.form === 'array' || (this.#catalog.relation(d.relation ?? 0)?.relkind ?? 'c') !== 'c')
    if ('schema' in d && !isPart) this.#add(d, 'schema', d.schema)
    if (d.kind === 'relation') this.#relation(d)
    if (d.kind === 'type') this.#type(d)
    if (d.kind === 'function') this.#function(d)
    if (d.kind === 'cast' || d.kind === 'operator') {
      const types = d.kind === 'cast' ? [d.sourceType, d.targetType] : [d.leftType, d.rightType, d.result]
      for (const type of new Set(types)) this.#add(d, 'type', type)
      this.#add(d, 'function', d.func)
    }
    if (d.kind === 'trigger') {
      this.#add(d, 'relation', d.table, 'a')
      this.#add(d, 'relation', d.deferral?.from, 'a')
      this.#add(d, 'function', d.func)
      this.#columns(d, d.table, d.columns, 'n')
      this.#tree(d, d.when, d.table)
    }
    if (d.kind === 'searchConfiguration' || d.kind === 'searchDictionary')
      for (const part of searchPartsOf(d))
        this.#add(d, d.kind === 'searchDictionary' ? 'searchTemplate' : 'searchDictionary', part)
    for (const { oid, table, columns = [], where } of d.kind === 'publication' ? d.tables : []) {
      if (this.#catalog.relation(table) === undefined) continue
      const own: ObjectAddress = { kind: 'publishedTable', oid }
      this.#add(own, 'relation', table, 'a')
      this.#columns(own, table, columns, 'n')
      this.#tree(own, where, table)
    }
    return this.#found
  }

  #add(dependent: ObjectAddress, kind: ObjectAddress['kind'], oid = 0, type: Dependency['type'] = 'n'): void {
    const isDroppable = kind === 'schema' || (kind === 'collation' ? oid >= firstUserOid : !isCoreOid(oid))
    if (isDroppable) this.#found.push({ dependent, on: { kind, oid }, type })
  }

  #columns(dependent: ObjectAddress, table: number, columns: readonly number[], type: Dependency['type']): void {
    if (!isCoreOid(table)) for (const n of columns) this.#found.push({ dependent, on: columnAddress(table, n), type })
  }

  /** @param onSelf the type of the dependencies on the table whose row the tree reads */
  #tree(dependent: ObjectAddress, tree: unknown, self?: number, onSelf: Dependency['type'] = 'n'): void {
    if (tree === undefined) return
    const catalog = this.#catalog
    const uses = usesOf(tree, self, 'written')
    for (const [oid, read] of uses.relations) {
      const columns = [...read].filter((n) => n !== 0)
      this.#columns(dependent, oid, columns.length > 0 ? columns : [0], oid === self ? onSelf : 'n')
    }
    for (const { type, field } of uses.fields) {
      const column = fieldsOfType(catalog, type)?.[field]
      if (column !== undefined) this.#columns(dependent, relationOfType(catalog, type)!.oid, [column.number], 'n')
    }
    for (const oid of uses.functions) this.#add(dependent, 'function', oid)
    for (const oid of uses.searchObjects)
      this.#add(dependent, catalog.searchDictionary(oid) ? 'searchDictionary' : 'searchConfiguration', oid)
    for (const oid of uses.operators) this.#add(dependent, 'operator', oid)
    for (const oid of uses.types) this.#add(dependent, 'type', oid)
    for (const oid of uses.collations) this.#add(dependent, 'collation', oid)
    for (const oid of uses.schemas) this.#add(dependent, 'schema', oid)
    for (const oid of uses.constraints) this.#add(dependent, 'constraint', oid)
    for (const table of uses.groupedByKey)
      for (const c of catalog.relation(table)?.constraints ?? [])
        if (declaredType(catalog, c) === 'p') this.#add(dependent, 'constraint', c.oid)
  }

  #relation(r: RelationDescriptor): void {
    const { oid, sequence, partitioning } = r
    if (r.index !== undefined) return this.#index(r, r.index)
    if (r.relkind === 'c') this.#add(r, 'type', r.rowType, 'i')
    else if (r.rowType !== 0) this.#add({ kind: 'type', oid: r.rowType }, 'relation', oid, 'i')
    for (const c of r.columns) {
      if (c.dropped) continue
      this.#add(columnAddress(oid, c.number), 'type', c.type)
      this.#add(columnAddress(oid, c.number), 'collation', c.collation)
      const value = c.generated ?? c.default
      if (value === undefined) continue
      const own: ObjectAddress = { kind: 'default', oid, column: c.number }
      this.#columns(own, oid, [c.number], 'a')
      this.#tree(own, value, oid)
    }
    if (sequence?.ownedTable !== undefined)
      this.#columns(r, sequence.ownedTable, [sequence.ownedColumn ?? 0], sequence.identity ? 'i' : 'a')
    if (r.view !== undefined) this.#part({ kind: 'query', oid }, r, r.view, 'i')
    for (const c of r.constraints) this.#constraint(r, c)
    this.#add(r, 'type', r.ofType)
    this.#add(r, 'relation', r.partitionOf?.parent, 'a')
    for (const parent of r.parents ?? []) this.#add(r, 'relation', parent)
    for (const n of [...(partitioning?.columns ?? []), ...(partitioning?.exprs ?? []).flatMap(columnsOf)])
      if (n !== 0) this.#add(columnAddress(oid, n), 'relation', oid, 'i')
    this.#tree(r, partitioning?.exprs)
    for (const collation of partitioning?.collations ?? []) this.#add(r, 'collation', collation)
    for (const rule of r.rules ?? []) this.#part({ kind: 'rule', oid: rule.oid }, r, rule.query, 'a')
    for (const p of r.policies ?? []) this.#part({ kind: 'policy', oid: p.oid }, r, [p.using, p.check], 'a')
    for (const object of r.statisticsObjects ?? []) {
      const own: ObjectAddress = { kind: 'statisticsObject', oid: object.oid }
      this.#add(own, 'schema', object.schema)
      this.#columns(own, oid, object.columns, 'a')
    }
  }

  #part(part: ObjectAddress, { oid }: RelationDescriptor, tree: unknown, type: Dependency['type']): void {
    this.#add(part, 'relation', oid, type)
    this.#tree(part, tree, oid)
  }

  #index(r: RelationDescriptor, index: IndexInfo): void {
    const { table, columns, predicate, partOf } = index
    const constraint = constraintOfIndex(this.#catalog, r)
    const plain = plainColumnsOf(index)
    if (constraint !== undefined) this.#add(r, 'constraint', constraint.oid, 'i')
    else this.#columns(r, table, plain.length > 0 ? plain : [0], 'a')
    for (const tree of [...columns.map((c) => c.expr), predicate]) this.#tree(r, tree, table, constraint ? 'n' : 'a')
    for (const c of columns) {
      this.#add(r, 'operatorClass', c.opclass)
      this.#add(r, 'collation', c.collation)
    }
    this.#add(r, 'relation', partOf, 'P')
  }

  #constraint(table: RelationDescriptor, c: Constraint): void {
    const own: ObjectAddress = { kind: 'constraint', oid: c.oid }
    const index = c.foreign ? undefined : this.#catalog.relation(c.index ?? 0)?.index
    const columns = index ? plainColumnsOf(index) : c.check ? attributesOf(c.check) : c.columns
    this.#columns(own, table.oid, columns.length > 0 ? columns : [0], 'a')
    this.#tree(own, c.check, table.oid, 'a')
    if (c.type !== 'c') this.#add(own, 'constraint', c.partOf, 'P')
    if (c.foreign === undefined) return
    this.#columns(own, c.foreign.table, c.foreign.columns, 'n')
    this.#add(own, 'relation', c.index)
  }

  #type(t: TypeDescriptor): void {
    this.#add(t, 'type', t.element ?? t.range, 'i')
    this.#add(t, 'type', t.base ?? t.subtype)
    this.#add(t, 'collation', t.collation)
    this.#tree(t, t.default)
    for (const { oid, check } of t.checks ?? []) {
      this.#add({ kind: 'constraint', oid }, 'type', t.oid, 'a')
      this.#tree({ kind: 'constraint', oid }, check)
    }
  }

  #function(f: FunctionDescriptor): void {
    if (isConstructor(f)) this.#add(f, 'type', f.result, 'i')
    for (const type of new Set([f.result, ...f.args.map((a) => a.type)])) this.#add(f, 'type', type)
    this.#tree(
      f,
      f.args.map((a) => a.default),
    )
    this.#add(f, 'function', f.aggregate?.step)
    this.#add(f, 'function', f.aggregate?.final)
    this.#tree(f, f.sqlBody?.statements)
  }
}

export function constraintOfIndex(catalog: Catalog, { oid, index }: RelationDescriptor): Constraint | undefined {
  return index && catalog.relation(index.table)?.constraints.find((c) => c.index === oid && c.type !== 'f')
}

export const plainColumnsOf = ({ columns, include }: IndexInfo): number[] =>
  [...columns.map((c) => c.column), ...include].filter((n) => n > 0)
