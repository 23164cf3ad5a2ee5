/**
 * pg_constraint: keys, foreign keys and checks of tables, checks of domains, and the keys of the catalogs themselves.
 *
 * Not here: their definitions as text (deparse/definitions.ts).
 */

import { chooseOperator, equalityOperator, withBuiltinOperators } from '../../bind/calls.ts'
import { ParameterTypes } from '../../bind/context.ts'
import { attributesOf } from '../../bind/scope.ts'
import { attnumOf } from '../../catalog/column-order.ts'
import type { Column, Constraint, IndexInfo, RelationDescriptor } from '../../catalog/descriptors.ts'
import { factsOf } from '../../catalog/facts.ts'
import { declaredType } from '../../catalog/index-traits.ts'
import { constraintParents } from '../../catalog/inheritance.ts'
import { isDumpedNotNull, isLocalNotNull, notNullCheck, notNullParents } from '../../catalog/not-null.ts'
import { systemRelations } from '../../catalog/system-schema.ts'
import type { DdlContext } from '../../ddl/context.ts'
import type { Planning } from '../../session/contexts.ts'
import { arrayOf } from '../../types/container/array.ts'
import { type Cells, defineIndexed } from './relation.ts'
import { nodeTree } from './relations.ts'
import { firstKey } from './search.ts'

/** Equality of the referenced and the referencing column, per column; 0 where there is none. */
function equalities(s: Planning, left: readonly number[], right: readonly number[]): number[] {
  const context = s.bindContext('', new ParameterTypes([], false))
  return left.map((type, i) => {
    try {
      return equalityOperator(context, type, right[i]).oid
    } catch {
      return 0
    }
  })
}

/** What the index of an exclusion constraint says of it: 0 stands for expressions. */
function exclusionCells(s: Planning, { table, columns, exclusion }: IndexInfo): Cells {
  const context = s.bindContext('', new ParameterTypes([], false))
  const operators = columns.map(
    (c, i) => chooseOperator(withBuiltinOperators(context), [exclusion![i]], c.type, c.type).row.oid,
  )
  const conkey = columns.map((key) => attnumOf(s.catalog.relation(table), key.column))
  return { conkey: arrayOf(21, conkey), conexclop: arrayOf(26, operators) }
}

function notNullRow(s: DdlContext, r: RelationDescriptor, column: Column): Cells {
  const parents = notNullParents(s.catalog, r, column)
  const check = notNullCheck(column)
  return {
    ...constraintRow(s, r, check),
    contype: s.cachedSettings.isDump ? 'c' : 'n',
    conbin: null,
    conislocal: (s.cachedSettings.isDump ? isDumpedNotNull : isLocalNotNull)(s.catalog, r, column),
    coninhcount: parents.length,
  }
}

function constraintRow(s: DdlContext, r: RelationDescriptor, c: Constraint): Cells {
  const foreign = c.foreign
  const base: Cells = {
    oid: c.oid,
    conname: c.name,
    connamespace: r.schema,
    contype: s.cachedSettings.isDump ? c.type : declaredType(s.catalog, c),
    conenforced: !c.notEnforced,
    conperiod: c.period === true || declaredType(s.catalog, c) !== c.type,
    condeferrable: c.deferrable,
    condeferred: c.deferred,
    convalidated: c.validated,
    conrelid: r.oid,
    conindid: c.index ?? 0,
    confupdtype: ' ',
    confdeltype: ' ',
    confmatchtype: ' ',
    conparentid: c.type === 'c' ? 0 : (c.partOf ?? 0),
    conislocal: !c.onlyInherited && c.partOf === undefined,
    coninhcount: c.partOf === undefined ? constraintParents(s.catalog, r, c) : 1,
    connoinherit: c.type !== 'c' || c.noInherit === true,
    conkey: arrayOf(
      21,
      (c.check === undefined ? c.columns : attributesOf(c.check)).map((n) => attnumOf(r, n)),
    ),
    conbin: c.check === undefined ? null : nodeTree(c.check),
  }
  if (c.type === 'x') return { ...base, ...exclusionCells(s, s.catalog.relationOf(c.index!).index!) }
  if (foreign === undefined) return base
  const target = s.catalog.relationOf(foreign.table)
  const own = c.columns.map((n) => r.columns[n - 1].type)
  const others = foreign.columns.map((n) => target.columns[n - 1].type)
  return {
    ...base,
    confrelid: foreign.table,
    confupdtype: foreign.onUpdate,
    confdeltype: foreign.onDelete,
    confmatchtype: foreign.match,
    confkey: arrayOf(
      21,
      foreign.columns.map((n) => attnumOf(target, n)),
    ),
    conpfeqop: arrayOf(26, equalities(s, others, own)),
    conppeqop: arrayOf(26, equalities(s, others, others)),
    conffeqop: arrayOf(26, equalities(s, own, own)),
    confdelsetcols:
      foreign.setColumns === undefined
        ? null
        : arrayOf(
            21,
            foreign.setColumns.map((n) => attnumOf(r, n)),
          ),
  }
}

/** pg_get_constraintdef of a catalog's own key. */
export function systemKeyDefinition(oid: number): string | undefined {
  const f = oid < firstKey ? undefined : factsOf('pg_index').find((x) => Number(x.indexrelid) === oid - firstKey)
  if (f === undefined) return undefined
  const columns = factsOf('pg_attribute').filter((a) => a.attrelid === f.indrelid)
  const names = f.indkey!.split(' ').map((n) => columns.find((a) => a.attnum === n)?.attname)
  return `${f.indisprimary === 't' ? 'PRIMARY KEY' : 'UNIQUE'} (${names.join(', ')})`
}

export function defineConstraints(): void {
  defineIndexed('pg_constraint', function* (s, from) {
    for (const { descriptor } of from.builtins ? systemRelations() : [])
      for (const c of descriptor.constraints) yield constraintRow(s, descriptor, c)
    for (const r of from.of('relation')) for (const c of r.constraints) yield constraintRow(s, r, c)
    for (const r of from.of('relation')) for (const c of r.columns) if (c.notNullConstraint) yield notNullRow(s, r, c)
    for (const t of from.of('trigger')) {
      if (t.deferral === undefined) continue
      const table = s.catalog.relationOf(t.table)
      const { deferrable, deferred } = t.deferral
      const c: Constraint = {
        oid: t.oid,
        name: t.name,
        type: 't' as never,
        columns: [],
        deferrable,
        deferred,
        validated: true,
      }
      yield { ...constraintRow(s, table, c), conkey: null }
    }
    for (const t of from.of('type')) {
      const notNull = t.notNullConstraint ? [{ ...t.notNullConstraint, validated: true, check: undefined }] : []
      for (const c of [...(t.checks ?? []), ...notNull]) {
        yield {
          oid: c.oid,
          conname: c.name,
          connamespace: t.schema,
          contype: c.check || s.cachedSettings.isDump ? 'c' : 'n',
          convalidated: c.validated,
          contypid: t.oid,
          conenforced: true,
          confupdtype: ' ',
          confdeltype: ' ',
          confmatchtype: ' ',
          conislocal: true,
          conbin: c.check ? nodeTree(c.check) : null,
        }
      }
    }
  })
}
