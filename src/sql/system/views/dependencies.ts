/**
 * pg_depend: what must not go before what, derived from the descriptors.
 *
 *   'n' normal: refuses to be dropped under the dependent one · 'a' automatic: the dependent goes with it · 'i' internal: a part
 *
 * Objects inside expressions are found by walking the stored trees: tables, functions, sequences (nextval's argument),
 * types, operators and functions of users and extensions.
 *
 * Not here: DROP … CASCADE, which follows the descriptors themselves (ddl/drop.ts).
 */

import { groupedByKey, usesOf } from '../../bind/dependencies.ts'
import { isConstructor, type RelationDescriptor, type TypeDescriptor } from '../../catalog/descriptors.ts'
import { extensionOfFact, factsOf } from '../../catalog/facts.ts'
import { declaredType } from '../../catalog/index-traits.ts'
import { searchClasses, searchPartsOf } from '../../catalog/search-objects.ts'
import { readByKey } from '../../execute/modify/partition-router.ts'
import type { CatalogAccess } from '../../session/contexts.ts'
import { firstUserOid, isCoreOid } from '../../types/oids.ts'
import { type Cells, defineIndexed } from './relation.ts'
import { derivedOid } from './relations.ts'

const classes = {
  relation: 1259,
  type: 1247,
  namespace: 2615,
  proc: 1255,
  operator: 2617,
  constraint: 2606,
  attrdef: 2604,
  rewrite: 2618,
  trigger: 2620,
  policy: 3256,
  statistics: 3381,
  searchTemplate: 3764,
  ...searchClasses,
}
type Class = keyof typeof classes

function row(from: [Class, number, number?], to: [Class, number, number?], type: 'n' | 'a' | 'i'): Cells {
  return {
    classid: classes[from[0]],
    objid: from[1],
    objsubid: from[2] ?? 0,
    refclassid: classes[to[0]],
    refobjid: to[1],
    refobjsubid: to[2] ?? 0,
    deptype: type,
  }
}

function* ofTree(
  s: CatalogAccess,
  from: [Class, number, number?],
  tree: unknown,
  self: number | undefined,
  onSelf: 'n' | 'a',
): Iterable<Cells> {
  const uses = usesOf(tree, self)
  for (const [oid, columns] of uses.relations) {
    if (s.catalog.relation(oid) === undefined) continue
    const real = [...columns].filter((c) => c !== 0)
    for (const c of real.length > 0 ? real : [0]) yield row(from, ['relation', oid, c], oid === self ? onSelf : 'n')
  }
  for (const f of uses.functions) yield row(from, ['proc', f], 'n')
  for (const o of uses.searchObjects)
    yield row(from, [s.catalog.searchDictionary(o) ? 'searchDictionary' : 'searchConfiguration', o], 'n')
  for (const o of uses.operators) yield row(from, ['operator', o], 'n')
  for (const t of uses.types) if (t < firstUserOid || s.catalog.type(t) !== undefined) yield row(from, ['type', t], 'n')
}

function* ofRelation(s: CatalogAccess, r: RelationDescriptor): Iterable<Cells> {
  yield row(['relation', r.oid], ['namespace', r.schema], 'n')
  if (r.rowType !== 0)
    yield r.relkind === 'c'
      ? row(['relation', r.oid], ['type', r.rowType], 'i')
      : row(['type', r.rowType], ['relation', r.oid], 'i')
  for (const c of r.relkind === 'i' ? [] : r.columns) {
    if (c.dropped) continue
    if (!isCoreOid(c.type) && r.view === undefined) yield row(['relation', r.oid, c.number], ['type', c.type], 'n')
    const value = c.generated ?? c.default
    if (value === undefined) continue
    const own: [Class, number] = ['attrdef', derivedOid(r.oid, c.number)]
    yield row(own, ['relation', r.oid, c.number], 'a')
    yield* ofTree(s, own, value, r.oid, 'n')
  }
  const q = r.sequence
  if (q?.ownedTable !== undefined && q.ownedColumn !== undefined)
    yield row(['relation', r.oid], ['relation', q.ownedTable, q.ownedColumn], q.identity === true ? 'i' : 'a')
  if (r.view !== undefined) {
    const rule: [Class, number] = ['rewrite', derivedOid(r.oid, 0)]
    yield row(rule, ['relation', r.oid], 'i')
    yield* ofTree(s, rule, r.view, undefined, 'n')
    for (const table of groupedByKey(r.view))
      for (const c of s.catalog.relation(table)?.constraints ?? [])
        if (declaredType(s.catalog, c) === 'p') yield row(rule, ['constraint', c.oid], 'n')
  }
  yield* ofIndex(s, r)
  yield* ofConstraints(s, r)
  if (r.ofType !== undefined) yield row(['relation', r.oid], ['type', r.ofType], 'n')
  if (r.partitioning !== undefined) {
    for (const n of readByKey(r)) yield row(['relation', r.oid, n], ['relation', r.oid], 'i')
    yield* ofTree(s, ['relation', r.oid], r.partitioning.exprs, undefined, 'n')
  }
  for (const parent of r.parents ?? []) yield row(['relation', r.oid], ['relation', parent], 'n')
  for (const rule of r.rules ?? []) {
    yield row(['rewrite', rule.oid], ['relation', r.oid], 'a')
    yield* ofTree(s, ['rewrite', rule.oid], rule.query, undefined, 'n')
  }
  for (const x of r.statisticsObjects ?? []) {
    yield row(['statistics', x.oid], ['namespace', x.schema], 'n')
    for (const n of x.columns) yield row(['statistics', x.oid], ['relation', r.oid, n], 'a')
  }
  for (const p of r.policies ?? []) {
    yield row(['policy', p.oid], ['relation', r.oid], 'a')
    yield* ofTree(s, ['policy', p.oid], [p.using, p.check], r.oid, 'n')
  }
}

function* ofIndex(s: CatalogAccess, r: RelationDescriptor): Iterable<Cells> {
  const { index } = r
  if (index === undefined) return
  const constraint = s.catalog.relation(index.table)?.constraints.find((c) => c.index === r.oid && c.type !== 'f')
  if (constraint !== undefined) {
    yield row(['relation', r.oid], ['constraint', constraint.oid], 'i')
    return
  }
  const plain = [...index.columns.map((c) => c.column), ...index.include].filter((n) => n > 0)
  // Of expressions alone the index belongs to the table as a whole.
  for (const n of plain.length > 0 ? plain : [0]) yield row(['relation', r.oid], ['relation', index.table, n], 'a')
  for (const tree of [...index.columns.map((c) => c.expr), index.predicate])
    if (tree !== undefined) yield* ofTree(s, ['relation', r.oid], tree, index.table, 'a')
}

function* ofConstraints(s: CatalogAccess, r: RelationDescriptor): Iterable<Cells> {
  for (const c of r.constraints) {
    for (const n of c.columns) yield row(['constraint', c.oid], ['relation', r.oid, n], 'a')
    if (c.check !== undefined) yield* ofTree(s, ['constraint', c.oid], c.check, r.oid, 'a')
    if (c.foreign === undefined) continue
    for (const n of c.foreign.columns) yield row(['constraint', c.oid], ['relation', c.foreign.table, n], 'n')
    if (c.index !== undefined) yield row(['constraint', c.oid], ['relation', c.index], 'n')
  }
}

function* ofType(s: CatalogAccess, t: TypeDescriptor): Iterable<Cells> {
  if (t.form === 'array') {
    yield row(['type', t.oid], ['type', t.element!], 'i')
    return
  }
  if (t.relation === undefined || s.catalog.relation(t.relation)?.relkind === 'c')
    yield row(['type', t.oid], ['namespace', t.schema], 'n')
  const inner = t.base ?? t.subtype ?? t.range ?? 0
  if (!isCoreOid(inner)) yield row(['type', t.oid], ['type', inner], t.form === 'multirange' ? 'i' : 'n')
  if (t.default !== undefined) yield* ofTree(s, ['type', t.oid], t.default, undefined, 'n')
  for (const c of t.checks ?? []) {
    yield row(['constraint', c.oid], ['type', t.oid], 'a')
    yield* ofTree(s, ['constraint', c.oid], c.check, undefined, 'n')
  }
}

const memberClasses = {
  pg_am: 2601,
  pg_type: 1247,
  pg_proc: 1255,
  pg_operator: 2617,
  pg_cast: 2605,
  pg_opclass: 2616,
  pg_opfamily: 2753,
  pg_class: 1259,
  pg_ts_dict: 3600,
  pg_ts_template: 3764,
}

/** What belongs to extensions: array types belong to their element's, row types to their relation. */
function* ofExtensions(s: CatalogAccess): Iterable<Cells> {
  for (const e of s.catalog.extensions())
    for (const objid of e.members ?? []) {
      const classid = s.catalog.relation(objid) ? 1259 : s.catalog.function(objid) && 1255
      if (classid !== undefined) yield { classid, objid, refclassid: 3079, refobjid: e.oid, deptype: 'e' }
    }
  for (const e of s.catalog.extensions())
    for (const [file, classid] of Object.entries(memberClasses))
      for (const fact of factsOf(file))
        if (extensionOfFact(fact) === e.name && (fact.typelem ?? '0') === '0' && (fact.typrelid ?? '0') === '0')
          yield { classid, objid: Number(fact.oid), refclassid: 3079, refobjid: e.oid, deptype: 'e' }
}

export function defineDependencies(): void {
  defineIndexed('pg_depend', function* (s, from) {
    for (const r of from.of('relation')) yield* ofRelation(s, r)
    for (const t of from.of('type')) yield* ofType(s, t)
    for (const f of from.of('function')) {
      yield row(['proc', f.oid], ['namespace', f.schema], 'n')
      if (isConstructor(f)) yield row(['proc', f.oid], ['type', f.result], 'i')
      for (const type of new Set([f.result, ...f.args.map((a) => a.type)]))
        if (!isCoreOid(type)) yield row(['proc', f.oid], ['type', type], 'n')
      yield* ofTree(
        s,
        ['proc', f.oid],
        f.args.map((a) => a.default),
        undefined,
        'n',
      )
      for (const part of [f.aggregate?.step ?? 0, f.aggregate?.final ?? 0])
        if (!isCoreOid(part)) yield row(['proc', f.oid], ['proc', part], 'n')
      if (f.sqlBody !== undefined) yield* ofTree(s, ['proc', f.oid], f.sqlBody.statements, undefined, 'n')
    }
    for (const t of from.of('trigger')) {
      yield row(['trigger', t.oid], ['relation', t.table], 'a')
      if (t.func >= firstUserOid) yield row(['trigger', t.oid], ['proc', t.func], 'n')
    }
    if (!from.builtins) return
    for (const o of s.catalog.searchObjects()) {
      yield row([o.kind, o.oid], ['namespace', o.schema], 'n')
      for (const part of searchPartsOf(o))
        if (!isCoreOid(part))
          yield row([o.kind, o.oid], [o.kind === 'searchDictionary' ? 'searchTemplate' : 'searchDictionary', part], 'n')
    }
    yield* ofExtensions(s)
    for (const e of s.catalog.extensions())
      yield { classid: 3079, objid: e.oid, refclassid: 2615, refobjid: e.schema, deptype: 'n' }
  })
}
