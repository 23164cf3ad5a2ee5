/**
 * information_schema's relations about tables: columns, constraints and their use, views, schemas, sequences.
 *
 * As the standard wants, they show what the current role owns or has a privilege on.
 *
 * Not here: routines, domains, grants and the constant relations (information-objects.ts).
 */

import { attributeName, attributesOf } from '../../bind/scope.ts'
import { quoteIdentifier } from '../../bind/type-name.ts'
import { changeBits, changesTo, checkOption, hasInstead, takesValues } from '../../bind/view-target.ts'
import { liveColumns } from '../../catalog/column-order.ts'
import type { Column, Constraint, RelationDescriptor } from '../../catalog/descriptors.ts'
import { schemaOfFact } from '../../catalog/extensions.ts'
import { declaredType } from '../../catalog/index-traits.ts'
import { pgToast, schemaName } from '../../catalog/names.ts'
import { rejectsNull } from '../../catalog/not-null.ts'
import { roleName, schemaSubject } from '../../catalog/privileges.ts'
import { systemRelations } from '../../catalog/system-schema.ts'
import { constraintText, deparserOver, viewDefinition } from '../../deparse/definitions.ts'
import { deparse } from '../../deparse/expression.ts'
import type { CatalogAccess, Planning } from '../../session/contexts.ts'
import { type Cells, define, defineIndexed } from './relation.ts'
import { everything, type Selection } from './search.ts'
import { collationCells, dataType, typedCells, typeMeasures, typeSchema } from './standard-types.ts'

/** Relations that rows are about, the system's included: tables, views and what looks like them. */
export function* visibleRelations(
  s: CatalogAccess,
  kinds = 'rv',
  from = everything(s.catalog),
): Iterable<RelationDescriptor> {
  for (const { descriptor } of from.builtins ? systemRelations() : [])
    if (kinds.includes(descriptor.relkind) && schemaOfFact(s.catalog, descriptor.oid) !== undefined) yield descriptor
  for (const r of from.of('relation')) {
    const foreignTemporary = r.persistence === 't' && r.schema !== s.temporarySchema
    if (kinds.includes(r.relkind) && r.schema !== pgToast && !foreignTemporary && s.rights.touches(r)) yield r
  }
}

export const yes = (value: boolean): string => (value ? 'YES' : 'NO')

/** The three columns that name a relation. */
export function named(s: CatalogAccess, r: RelationDescriptor, prefix = 'table'): Cells {
  return {
    [`${prefix}_catalog`]: s.databaseName,
    [`${prefix}_schema`]: schemaName(s.names, r.schema),
    [`${prefix}_name`]: r.name,
  }
}

function columnRow(s: Planning, r: RelationDescriptor, c: Column, number: number): Cells {
  const d = deparserOver(s, r, false)
  const sequence = c.identitySequence === undefined ? undefined : s.catalog.relation(c.identitySequence)?.sequence
  const domainNotNull = s.catalog.type(c.type)?.notNull === true
  return {
    ...named(s, r),
    column_name: c.name,
    ordinal_position: number,
    column_default: c.default === undefined || c.generated !== undefined ? null : deparse(d, c.default),
    is_nullable: yes(!(rejectsNull(c) || domainNotNull)),
    ...typedCells(s, c.type, c.typmod),
    ...collationCells(s, c.collation),
    dtd_identifier: String(c.number),
    is_self_referencing: 'NO',
    is_identity: yes(c.identity !== undefined),
    identity_generation: c.identity === 'a' ? 'ALWAYS' : c.identity === 'd' ? 'BY DEFAULT' : null,
    identity_start: sequence?.start ?? null,
    identity_increment: sequence?.increment ?? null,
    identity_maximum: sequence?.max ?? null,
    identity_minimum: sequence?.min ?? null,
    identity_cycle: yes(sequence?.cycle === true),
    is_generated: c.generated === undefined ? 'NEVER' : 'ALWAYS',
    generation_expression: c.generated === undefined ? null : deparse(d, c.generated),
    is_updatable: yes(takesValues(s.catalog, r, c, false)),
  }
}

type StandardConstraint = Constraint & { readonly type: keyof typeof types }

/** All but exclusion constraints, which the standard does not know. */
function* constraints(
  s: CatalogAccess,
  from: Selection,
): Iterable<{ r: RelationDescriptor; c: StandardConstraint; own: Cells }> {
  for (const r of visibleRelations(s, 'r', from)) {
    const schema = schemaName(s.names, r.schema)
    for (const c of r.constraints
      .map((x) => ({ ...x, type: declaredType(s.catalog, x) }))
      .filter((x): x is StandardConstraint => x.type !== 'x'))
      yield { r, c, own: { constraint_catalog: s.databaseName, constraint_schema: schema, constraint_name: c.name } }
  }
}

/** A NOT NULL column has a check in the standard's eyes, named by object ids. */
function* notNulls(s: CatalogAccess, from: Selection): Iterable<{ r: RelationDescriptor; column: Column; own: Cells }> {
  for (const r of visibleRelations(s, 'r', from)) {
    for (const column of r.columns) {
      if (!rejectsNull(column) || column.dropped) continue
      yield {
        r,
        column,
        own: {
          constraint_catalog: s.databaseName,
          constraint_schema: schemaName(s.names, r.schema),
          constraint_name: column.notNullConstraint?.name ?? `${r.schema}_${r.oid}_${column.number}_not_null`,
        },
      }
    }
  }
}

const types = { p: 'PRIMARY KEY', u: 'UNIQUE', c: 'CHECK', f: 'FOREIGN KEY' }

function* tableConstraints(s: CatalogAccess, from: Selection): Iterable<Cells> {
  for (const { r, c, own } of constraints(s, from)) {
    const nulls = c.type === 'u' ? yes(s.catalog.relation(c.index ?? 0)?.index?.nullsNotDistinct !== true) : null
    yield {
      ...own,
      ...named(s, r),
      constraint_type: types[c.type],
      is_deferrable: yes(c.deferrable),
      initially_deferred: yes(c.deferred),
      enforced: yes(!c.notEnforced),
      nulls_distinct: nulls,
    }
  }
  for (const { r, own } of notNulls(s, from))
    yield {
      ...own,
      ...named(s, r),
      constraint_type: 'CHECK',
      is_deferrable: 'NO',
      initially_deferred: 'NO',
      enforced: 'YES',
    }
}

function* keyColumns(s: CatalogAccess, from: Selection): Iterable<Cells> {
  for (const { r, c, own } of constraints(s, from)) {
    if (c.type === 'c') continue
    const unique =
      c.foreign === undefined ? undefined : s.catalog.relation(c.index ?? 0)?.index?.columns.map((x) => x.column)
    for (const [i, n] of c.columns.entries()) {
      const position = unique === undefined ? null : unique.indexOf(c.foreign!.columns[i]) + 1
      yield {
        ...own,
        ...named(s, r),
        column_name: r.columns[n - 1].name,
        ordinal_position: i + 1,
        position_in_unique_constraint: position,
      }
    }
  }
}

function* constraintColumns(s: CatalogAccess, from: Selection): Iterable<Cells> {
  for (const { r, c, own } of constraints(s, from)) {
    const table = c.foreign === undefined ? r : s.catalog.relationOf(c.foreign.table)
    const columns = c.foreign?.columns ?? (c.type === 'c' ? attributesOf(c.check!).sort((a, b) => a - b) : c.columns)
    for (const n of columns) yield { ...named(s, table), column_name: attributeName(table, n), ...own }
  }
}

const rules = { a: 'NO ACTION', r: 'RESTRICT', c: 'CASCADE', n: 'SET NULL', d: 'SET DEFAULT' }

function* references(s: CatalogAccess, from: Selection): Iterable<Cells> {
  for (const { c, own } of constraints(s, from)) {
    if (c.foreign === undefined) continue
    const target = s.catalog.relationOf(c.foreign.table)
    const unique = target.constraints.find((x) => x.type !== 'f' && x.index === c.index && c.index !== undefined)
    yield {
      ...own,
      unique_constraint_catalog: unique === undefined ? null : s.databaseName,
      unique_constraint_schema: unique === undefined ? null : schemaName(s.names, target.schema),
      unique_constraint_name: unique?.name ?? null,
      match_option: c.foreign.match === 'f' ? 'FULL' : 'NONE',
      update_rule: rules[c.foreign.onUpdate],
      delete_rule: rules[c.foreign.onDelete],
    }
  }
}

function* checks(s: Planning): Iterable<Cells> {
  const from = everything(s.catalog)
  for (const { r, c, own } of constraints(s, from))
    if (c.type === 'c')
      yield { ...own, check_clause: /^CHECK \(([\s\S]*?)\)(?: NOT VALID)?$/.exec(constraintText(s, r, c, false))![1] }
  for (const t of s.catalog.types()) {
    for (const c of t.checks ?? []) {
      yield {
        constraint_catalog: s.databaseName,
        constraint_schema: schemaName(s.names, t.schema),
        constraint_name: c.name,
        check_clause: deparse(deparserOver(s, undefined, false), c.check),
      }
    }
  }
  for (const { column, own } of notNulls(s, from))
    yield { ...own, check_clause: `${quoteIdentifier(column.name)} IS NOT NULL` }
}

/** What a view reads, through its stored query: relation oid to columns (0: the relation is read, whatever the column). */
function viewUses(view: RelationDescriptor): Map<number, Set<number>> {
  const out = new Map<number, Set<number>>()
  JSON.stringify(view.view, (_key, value) => {
    if (value?.kind === 'relation' && typeof value.relation === 'number' && !out.has(value.relation))
      out.set(value.relation, new Set())
    if (value?.table !== undefined && value.column !== undefined && out.has(value.table))
      out.get(value.table)!.add(value.column)
    return value
  })
  return out
}

function defineUses(): void {
  define('information_schema.view_table_usage', function* (s) {
    for (const v of visibleRelations(s, 'v')) {
      for (const oid of v.view === undefined ? [] : viewUses(v).keys()) {
        const table = s.catalog.relation(oid)
        if (table !== undefined) yield { ...named(s, v, 'view'), ...named(s, table) }
      }
    }
  })
  define('information_schema.view_column_usage', function* (s) {
    for (const v of visibleRelations(s, 'v')) {
      for (const [oid, columns] of v.view === undefined ? [] : viewUses(v)) {
        const table = s.catalog.relation(oid)
        for (const n of columns)
          if (table?.columns[n - 1] !== undefined)
            yield { ...named(s, v, 'view'), ...named(s, table), column_name: table.columns[n - 1].name }
      }
    }
  })
}

/** Returns the OIDs of the functions that a stored tree calls. */
function functionsIn(tree: unknown): number[] {
  const out = new Set<number>()
  JSON.stringify(tree, (_key, value) => {
    if (typeof value?.func === 'number' && value.func > 0) out.add(value.func)
    return value
  })
  return [...out]
}

function defineColumnUses(): void {
  define('information_schema.column_column_usage', function* (s) {
    for (const r of visibleRelations(s, 'r')) {
      for (const c of r.columns) {
        if (c.dropped || c.generated === undefined) continue
        for (const n of attributesOf(c.generated))
          yield { ...named(s, r), column_name: attributeName(r, n), dependent_column: c.name }
      }
    }
  })
  define('information_schema.view_routine_usage', function* (s) {
    for (const v of visibleRelations(s, 'v')) {
      for (const oid of v.view === undefined ? [] : functionsIn(v.view)) {
        const f = s.catalog.function(oid)
        if (f === undefined) continue
        yield {
          ...named(s, v),
          specific_catalog: s.databaseName,
          specific_schema: schemaName(s.names, f.schema),
          specific_name: `${f.name}_${f.oid}`,
        }
      }
    }
  })
}

function defineNames(): void {
  define('information_schema.information_schema_catalog_name', (s) => [{ catalog_name: s.databaseName }])
  defineIndexed('information_schema.schemata', function* (s, from) {
    const owner = (oid: number) => roleName(s.catalog, oid)
    for (const name of from.builtins ? ['pg_toast', 'pg_catalog', 'information_schema'] : [])
      yield { catalog_name: s.databaseName, schema_name: name, schema_owner: owner(10) }
    for (const n of from.of('schema'))
      if (s.rights.touches(n))
        yield { catalog_name: s.databaseName, schema_name: n.name, schema_owner: owner(schemaSubject(n).owner) }
  })
  defineIndexed('information_schema.sequences', function* (s, from) {
    for (const r of visibleRelations(s, 'S', from)) {
      const q = r.sequence!
      if (q.identity === true) continue
      const m = typeMeasures(s, q.type, -1)
      yield {
        ...named(s, r, 'sequence'),
        data_type: dataType(s, q.type),
        numeric_precision: m.numeric_precision,
        numeric_precision_radix: 2,
        numeric_scale: 0,
        start_value: q.start,
        minimum_value: q.min,
        maximum_value: q.max,
        increment: q.increment,
        cycle_option: yes(q.cycle),
      }
    }
  })
}

export function defineInformationSchema(): void {
  defineIndexed('information_schema.tables', function* (s, from) {
    for (const r of visibleRelations(s, 'rv', from)) {
      const temporary = r.persistence === 't'
      const type = r.ofType === undefined ? undefined : s.catalog.type(r.ofType)
      yield {
        ...named(s, r),
        table_type: temporary ? 'LOCAL TEMPORARY' : r.relkind === 'v' ? 'VIEW' : 'BASE TABLE',
        is_insertable_into: yes((changesTo(s.catalog, r, false) & changeBits.insert) !== 0),
        user_defined_type_catalog: type === undefined ? null : s.databaseName,
        user_defined_type_schema: type === undefined ? null : schemaName(s.names, type.schema),
        user_defined_type_name: type?.name ?? null,
        is_typed: yes(type !== undefined),
        commit_action: temporary ? 'PRESERVE' : null,
      }
    }
  })
  defineIndexed('information_schema.columns', function* (s, from) {
    for (const r of visibleRelations(s, 'rv', from))
      for (const c of liveColumns(r.columns)) yield columnRow(s, r, c, c.position ?? c.number)
  })
  defineIndexed('information_schema.views', function* (s, from) {
    for (const r of visibleRelations(s, 'v', from)) {
      yield {
        ...named(s, r),
        view_definition: viewDefinition(s, r.oid, false) ?? null,
        check_option: checkOption(r),
        is_updatable: yes((changesTo(s.catalog, r, false) & 20) === 20),
        is_insertable_into: yes((changesTo(s.catalog, r, false) & changeBits.insert) !== 0),
        is_trigger_updatable: yes(hasInstead(s.catalog, r, 'update')),
        is_trigger_deletable: yes(hasInstead(s.catalog, r, 'delete')),
        is_trigger_insertable_into: yes(hasInstead(s.catalog, r, 'insert')),
      }
    }
  })
  defineIndexed('information_schema.table_constraints', tableConstraints)
  defineIndexed('information_schema.key_column_usage', keyColumns)
  defineIndexed('information_schema.constraint_column_usage', constraintColumns)
  defineIndexed('information_schema.constraint_table_usage', function* (s, from) {
    for (const { r, c, own } of constraints(s, from))
      if (c.type !== 'c')
        yield { ...named(s, c.foreign === undefined ? r : s.catalog.relationOf(c.foreign.table)), ...own }
  })
  defineIndexed('information_schema.referential_constraints', references)
  define('information_schema.check_constraints', checks)
  define('information_schema.column_udt_usage', function* (s) {
    for (const r of s.catalog.relations()) {
      if (!'rv'.includes(r.relkind) || !s.rights.touches(r)) continue
      for (const c of r.columns) {
        if (c.dropped) continue
        const cells = typedCells(s, c.type, c.typmod)
        yield {
          udt_catalog: s.databaseName,
          udt_schema: cells.udt_schema,
          udt_name: cells.udt_name,
          ...named(s, r),
          column_name: c.name,
        }
      }
    }
  })
  define('information_schema.column_domain_usage', function* (s) {
    for (const r of s.catalog.relations()) {
      for (const c of r.columns) {
        const domain = c.dropped ? undefined : s.catalog.type(c.type)
        if (domain?.form === 'domain')
          yield {
            domain_catalog: s.databaseName,
            domain_schema: typeSchema(s, domain.oid),
            domain_name: domain.name,
            ...named(s, r),
            column_name: c.name,
          }
      }
    }
  })
  defineUses()
  defineColumnUses()
  defineNames()
}
