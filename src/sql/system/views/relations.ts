/**
 * pg_class, pg_attribute, pg_index and what hangs on them: defaults, sequences, view rules, triggers.
 *
 * Expressions are held as the JSON of the bound expression in columns of type pg_node_tree; pg_get_expr makes text of
 * them. Defaults and view rules have no object id of their own in the catalog, so theirs are made of their table's.
 *
 * Not here: constraints (constraints.ts), types (types.ts).
 */

import { functionRow } from '../../bind/calls.ts'
import { ParameterTypes } from '../../bind/context.ts'
import { attnumOf } from '../../catalog/column-order.ts'
import type { Column, IndexInfo, RelationDescriptor, TriggerDescriptor } from '../../catalog/descriptors.ts'
import { schemaOfFact } from '../../catalog/extensions.ts'
import { builtinLayout, factsOf, type TypeLayout } from '../../catalog/facts.ts'
import { columnParents } from '../../catalog/inheritance.ts'
import { isDumpedNotNull, notNullParents, rejectsNull } from '../../catalog/not-null.ts'
import {
  isValidIndex,
  overriddenTriggers,
  partitionKeyOf,
  type ShownTrigger,
  triggersFor,
} from '../../catalog/partitions.ts'
import { systemAcl } from '../../catalog/privileges.ts'
import { TreeStatistics } from '../../catalog/tree-statistics.ts'
import { findAccessMethod } from '../../ddl/index/index-definer.ts'
import { relationOptions } from '../../ddl/table-hooks.ts'
import { referencesTo } from '../../execute/constraints/foreign-keys.ts'
import { defaultOperatorClass } from '../../functions/registry.ts'
import type { Expr, Query } from '../../query.ts'
import type { CatalogAccess, DdlContext, Planning } from '../../session/contexts.ts'
import { arrayOf } from '../../types/container/array.ts'
import { aclArray, type Cells, defineIndexed, textArray, vector } from './relation.ts'
import type { Selection } from './search.ts'

const heap = 2
const storageCodes: Record<string, string> = { plain: 'p', external: 'e', extended: 'x', main: 'm' }
const compressionCodes: Record<string, string> = { pglz: 'p', lz4: 'l' }

/** An index method's object id. */
export function accessMethod(method: string): number {
  return findAccessMethod(method)!.oid
}

/** An object id for what has none in the catalog: a default (by column) or a view's rule (column 0). Above users' own. */
export function derivedOid(relation: number, sub: number): number {
  return (0x8000_0000 | ((relation * 2048 + sub) & 0x7fff_ffff)) >>> 0
}

export function nodeTree(value: unknown): string {
  return JSON.stringify(value)
}

/** The part of PostgreSQL's tree of a view that tools such as PostgREST read: the table column behind each output. */
function queryTree(targets: Query['targets']): string {
  const entries = targets.map(
    ({ table = 0, column = 0, junk }, i) =>
      `{TARGETENTRY :expr <> :resno ${i + 1} :ressortgroupref 0 :resorigtbl ${table} :resorigcol ${column} :resjunk ${junk === true}}`,
  )
  return `({QUERY :commandType 1 :targetList ${entries.length === 0 ? '<>' : `(${entries.join(' ')})`} :override 0})`
}

/** How PostgreSQL would lay the type out. */
export function layoutOf(s: CatalogAccess, type: number): TypeLayout {
  const builtin = builtinLayout(type)
  if (builtin !== undefined) return builtin
  const d = s.catalog.type(type)
  switch (d?.form) {
    case 'enum':
      return { length: 4, byValue: true, align: 'i', storage: 'p', collation: 0 }
    case 'domain':
      return { ...layoutOf(s, d.base!), ...(d.collation && { collation: d.collation }) }
    case 'composite':
      return { length: -1, byValue: false, align: 'd', storage: 'x', collation: 0 }
    default: {
      const element = d?.element === undefined ? undefined : layoutOf(s, d.element)
      return {
        length: -1,
        byValue: false,
        align: element?.align === 'd' ? 'd' : 'i',
        storage: 'x',
        collation: element?.collation ?? 0,
      }
    }
  }
}

/** Foreign keys count as triggers on both of their tables. */
export function hasTriggers({ catalog }: CatalogAccess, r: RelationDescriptor): boolean {
  return (
    triggersFor(catalog, r).length > 0 ||
    r.constraints.some((c) => c.type === 'f') ||
    referencesTo(catalog, r.oid).length > 0
  )
}

function classRow(s: DdlContext, r: RelationDescriptor): Cells {
  const table = r.relkind === 'r' || r.relkind === 'm'
  const statistics = s.catalog.statistics(r.oid)
  return {
    oid: r.oid,
    relname: r.name,
    relnamespace: r.schema,
    reltype: r.rowType,
    reloftype: r.ofType ?? 0,
    relowner: r.owner,
    relam: r.partitioning !== undefined ? 0 : table ? heap : r.index === undefined ? 0 : accessMethod(r.index.method),
    relfilenode: r.storage,
    relpages: statistics === undefined ? (table || r.view !== undefined ? 0 : 1) : Math.ceil(statistics.bytes / 16384),
    reltuples:
      (r.partitioning === undefined ? statistics : TreeStatistics.of(s.names, r))?.rows ??
      (table ? -1 : r.relkind === 'S' ? 1 : 0),
    relhasindex: r.indexes.length > 0,
    relpersistence: r.persistence,
    relkind: r.partitioning !== undefined ? 'p' : isPartitionedIndex(s, r) ? 'I' : r.relkind,
    relispartition: r.partitionOf !== undefined || r.index?.partOf !== undefined,
    relpartbound: r.partitionOf === undefined ? null : nodeTree({ partition: r.oid }),
    relnatts:
      r.relkind === 'i' ? r.index!.columns.length + r.index!.include.length : r.relkind === 'S' ? 3 : r.columns.length,
    relchecks:
      r.constraints.filter((c) => c.type === 'c').length +
      (s.cachedSettings.isDump ? r.columns.filter((c) => c.notNullConstraint).length : 0),
    relhasrules: r.view !== undefined || r.rules !== undefined,
    relhassubclass: r.heirs !== undefined || (r.partitioning?.parts.length ?? 0) > 0,
    relhastriggers: hasTriggers(s, r),
    relrowsecurity: r.rowSecurity === true,
    relforcerowsecurity: r.forceRowSecurity === true,
    relispopulated: r.unpopulated !== true,
    relreplident: r.replicaIdentity ?? (table ? 'd' : 'n'),
    relfrozenxid: table ? 3 : 0,
    relminmxid: table ? 1 : 0,
    relacl: aclArray(s, r.acl),
    reloptions: textArray(relationOptions(r)),
  }
}

function isPartitionedIndex(s: CatalogAccess, { index }: RelationDescriptor): boolean {
  return index !== undefined && s.catalog.relation(index.table)?.partitioning !== undefined
}

function* builtinClasses(s: DdlContext): Iterable<Cells> {
  const indexed = new Set(factsOf('pg_index').map((f) => f.indrelid))
  for (const f of factsOf('pg_class')) {
    const schema = schemaOfFact(s.catalog, Number(f.oid), Number(f.relnamespace))
    if (schema === undefined) continue
    const view = f.relkind === 'v'
    yield {
      oid: Number(f.oid),
      relname: f.relname,
      relnamespace: schema,
      reltype: Number(f.reltype),
      relowner: 10,
      relam: Number(f.relam),
      relfilenode: 0,
      reltuples: view ? 0 : -1,
      relhasindex: indexed.has(f.oid),
      relisshared: f.relisshared === 't',
      relpersistence: 'p',
      relkind: f.relkind,
      relnatts: Number(f.relnatts),
      relhasrules: view,
      relispopulated: true,
      relreplident: f.relreplident,
      reltablespace: f.relisshared === 't' ? 1664 : 0,
      relfrozenxid: view ? 0 : 3,
      relminmxid: view ? 0 : 1,
      relacl: aclArray(s, s.catalog.relation(Number(f.oid))?.acl ?? systemAcl(f.relname!)),
    }
  }
  for (const f of factsOf('pg_index')) {
    yield {
      oid: Number(f.indexrelid),
      relname: f.relname,
      relnamespace: 11,
      relowner: 10,
      relam: 403,
      relpersistence: 'p',
      relkind: 'i',
      relnatts: f.indkey!.split(' ').length,
      relispopulated: true,
      relreplident: 'n',
    }
  }
}

function* classes(s: DdlContext, from: Selection): Iterable<Cells> {
  if (from.builtins) yield* builtinClasses(s)
  for (const r of from.of('relation')) yield classRow(s, r)
}

const systemColumns: readonly [string, number, number, number][] = [
  ['tableoid', 26, -6, 4],
  ['cmax', 29, -5, 4],
  ['xmax', 28, -4, 4],
  ['cmin', 29, -3, 4],
  ['xmin', 28, -2, 4],
  ['ctid', 27, -1, 6],
]

function* systemAttributes(relation: number): Iterable<Cells> {
  for (const [name, type, number, length] of systemColumns) {
    yield {
      attrelid: relation,
      attname: name,
      atttypid: type,
      attstattarget: 0,
      attlen: length,
      attnum: number,
      attcacheoff: -1,
      atttypmod: -1,
      attbyval: length === 4,
      attalign: name === 'ctid' ? 's' : 'i',
      attstorage: 'p',
      attnotnull: true,
      attislocal: true,
    }
  }
}

/** pg_dump omits the NOT NULL that a parent's `attnotnull` implies, but does not see a parent's named one there. */
function dumpsPlainNotNull({ catalog }: DdlContext, table: RelationDescriptor | undefined, c: Column): boolean {
  if (!c.notNull || c.notNullConstraint !== undefined) return false
  const hasNamedParent = table !== undefined && notNullParents(catalog, table, c).some((p) => p.notNullConstraint)
  return !hasNamedParent || isDumpedNotNull(catalog, table, c)
}

function attribute(s: DdlContext, relation: number, c: Column, named: string): Cells {
  const layout = c.dropped ? layoutOf(s, 23) : layoutOf(s, c.type)
  const table = s.catalog.relation(relation)
  const part = table?.partitionOf !== undefined
  const isArray = !c.dropped && s.types.types.type(c.type).category === 'A'
  return {
    attrelid: relation,
    attname: named,
    atttypid: c.dropped ? 0 : c.type,
    attstattarget: c.dropped ? 0 : (c.statisticsTarget ?? -1),
    attlen: layout.length,
    attnum: c.position ?? c.number,
    attndims: isArray ? 1 : 0,
    attcacheoff: -1,
    atttypmod: c.typmod,
    attbyval: layout.byValue,
    attalign: layout.align,
    attstorage: storageCodes[c.storage ?? ''] ?? layout.storage,
    attcompression: compressionCodes[c.compression ?? ''] ?? '',
    attnotnull: !c.dropped && (s.cachedSettings.isDump ? dumpsPlainNotNull(s, table, c) : rejectsNull(c)),
    atthasdef: !c.dropped && (c.default !== undefined || c.generated !== undefined),
    atthasmissing: c.missing !== undefined,
    attidentity: c.identity ?? '',
    attgenerated: c.generated === undefined ? '' : c.virtual ? 'v' : 's',
    attisdropped: c.dropped,
    attislocal: !part && !c.onlyInherited,
    attinhcount: part ? 1 : table?.parents === undefined ? 0 : columnParents(s.catalog, table, c.name),
    attcollation: c.dropped ? 0 : c.collation,
    attacl: aclArray(s, c.acl),
    attoptions: textArray(c.options),
  }
}

const sequenceColumns: readonly Column[] = [
  ['last_value', 20],
  ['log_cnt', 20],
  ['is_called', 16],
].map(([name, type], i) => ({
  number: i + 1,
  name: name as string,
  type: type as number,
  typmod: -1,
  notNull: true,
  dropped: false,
  collation: 0,
}))

function functionNameOf(s: Planning, func: number): string | undefined {
  return functionRow(s.bindContext('', new ParameterTypes([], false)), func)?.name
}

/** What an index column over an expression is called: after the function or the column in it, a cast after its type. */
function expressionName(s: Planning, table: RelationDescriptor, e: Expr): string {
  const cast =
    (e.kind === 'func' && (e.form === 'cast' || e.form === 'implicit')) || e.kind === 'relabel' || e.kind === 'viatext'
  if (cast) {
    const inner = expressionName(s, table, e.kind === 'func' ? e.args[0] : e.arg)
    return inner === 'expr' ? s.types.types.type(e.type).name : inner
  }
  if (e.kind === 'var' && e.column > 0) return table.columns[e.column - 1].name
  if (e.kind === 'func' && e.operator === undefined) return functionNameOf(s, e.func) ?? 'expr'
  return e.kind === 'coalesce' || e.kind === 'case' || e.kind === 'nullif'
    ? e.kind
    : e.kind === 'minmax'
      ? e.greatest
        ? 'greatest'
        : 'least'
      : 'expr'
}

/** Names of an index's columns: the table's, or the function's, or "expr"; numbered where they would repeat. */
export function indexColumnNames(s: Planning, index: IndexInfo): string[] {
  const table = s.catalog.relationOf(index.table)
  const taken = new Set<string>()
  const all = [
    ...index.columns.map((c) => ({ column: c.column, expr: c.expr })),
    ...index.include.map((column) => ({ column, expr: undefined })),
  ]
  return all.map(({ column, expr }) => {
    const base = column > 0 ? table.columns[column - 1].name : expressionName(s, table, expr!)
    let name = base
    for (let n = 1; taken.has(name); n++) name = `${base}${n}`
    taken.add(name)
    return name
  })
}

function* userAttributes(s: DdlContext, from: Selection): Iterable<Cells> {
  for (const r of from.of('relation')) {
    if (r.relkind === 'r' || r.relkind === 'm' || r.relkind === 'S') yield* systemAttributes(r.oid)
    if (r.relkind === 'S') for (const c of sequenceColumns) yield attribute(s, r.oid, c, c.name)
    else if (r.relkind === 'i') {
      const names = indexColumnNames(s, r.index!)
      const table = s.catalog.relationOf(r.index!.table)
      const included = r.index!.include.map((n) => table.columns[n - 1])
      const keys = r.index!.columns.map((c) => (c.column > 0 ? table.columns[c.column - 1] : c))
      for (const [i, c] of [...keys, ...included].entries()) {
        yield attribute(
          s,
          r.oid,
          {
            number: i + 1,
            name: names[i],
            type: c.type,
            typmod: c.typmod,
            notNull: false,
            dropped: false,
            collation: c.collation,
            statisticsTarget: r.columns[i]?.statisticsTarget,
          },
          names[i],
        )
      }
    } else
      for (const c of r.columns)
        yield attribute(s, r.oid, c, c.dropped ? `........pg.dropped.${c.number}........` : c.name)
  }
}

let builtinAttributes: Cells[] | undefined

/** The columns of the built-in relations and of their indexes: the same for everybody. */
function systemCatalogAttributes(): readonly Cells[] {
  if (builtinAttributes !== undefined) return builtinAttributes
  const out: Cells[] = []
  const byRelation = new Map<string, Cells[]>()
  for (const f of factsOf('pg_attribute')) {
    const row: Cells = {
      attrelid: Number(f.attrelid),
      attname: f.attname,
      atttypid: Number(f.atttypid),
      attstattarget: -1,
      attlen: Number(f.attlen),
      attnum: Number(f.attnum),
      attndims: Number(f.attndims),
      attcacheoff: -1,
      atttypmod: Number(f.atttypmod),
      attbyval: f.attbyval === 't',
      attalign: f.attalign,
      attstorage: f.attstorage,
      attnotnull: f.attnotnull === 't',
      attislocal: true,
      attcollation: Number(f.attcollation),
    }
    out.push(row)
    const list = byRelation.get(f.attrelid!) ?? []
    list[Number(f.attnum)] = row
    byRelation.set(f.attrelid!, list)
  }
  for (const f of factsOf('pg_class')) if (f.relkind === 'r') out.push(...systemAttributes(Number(f.oid)))
  for (const f of factsOf('pg_index')) {
    for (const [i, key] of f.indkey!.split(' ').entries()) {
      out.push({
        ...byRelation.get(f.indrelid!)![Number(key)],
        attrelid: Number(f.indexrelid),
        attnum: i + 1,
        attnotnull: false,
      })
    }
  }
  builtinAttributes = out
  return out
}

function* attributes(s: DdlContext, from: Selection): Iterable<Cells> {
  for (const row of from.builtins ? systemCatalogAttributes() : []) {
    if (schemaOfFact(s.catalog, row.attrelid) === undefined) continue
    const acl = s.catalog.relation(row.attrelid)?.columns[row.attnum - 1]?.acl
    yield acl === undefined ? row : { ...row, attacl: aclArray(s, acl) }
  }
  yield* userAttributes(s, from)
}

function* indexes(s: CatalogAccess, from: Selection): Iterable<Cells> {
  for (const f of from.builtins ? factsOf('pg_index') : []) {
    const keys = f.indkey!.split(' ').map(Number)
    yield {
      indexrelid: Number(f.indexrelid),
      indrelid: Number(f.indrelid),
      indnatts: keys.length,
      indnkeyatts: keys.length,
      indisunique: f.indisunique === 't',
      indisprimary: f.indisprimary === 't',
      indimmediate: true,
      indisvalid: true,
      indisready: true,
      indislive: true,
      indkey: vector(21, keys),
      indcollation: vector(26, f.indcollation!.split(' ').map(Number)),
      indclass: vector(26, f.indclass!.split(' ').map(Number)),
      indoption: vector(
        21,
        keys.map(() => 0),
      ),
    }
  }
  for (const r of from.of('relation')) {
    const { index } = r
    if (index === undefined) continue
    const table = s.catalog.relationOf(index.table)
    const constraint = table.constraints.find((c) => c.index === r.oid && c.type !== 'f')
    const exprs = index.columns.filter((c) => c.expr !== undefined).map((c) => c.expr)
    yield {
      indexrelid: r.oid,
      indrelid: index.table,
      indnatts: index.columns.length + index.include.length,
      indnkeyatts: index.columns.length,
      indisunique: index.unique || index.deferrable === true || index.withoutOverlaps !== undefined,
      indnullsnotdistinct: index.nullsNotDistinct,
      indisprimary: index.primary || index.withoutOverlaps === 'p',
      indisexclusion: index.exclusion !== undefined,
      indimmediate: constraint?.deferrable !== true,
      indisreplident: index.replicaIdentity === true,
      indisclustered: index.clustered === true,
      indisvalid: isValidIndex(s.catalog, r.oid),
      indisready: true,
      indislive: true,
      indkey: vector(
        21,
        [...index.columns.map((c) => c.column), ...index.include].map((n) =>
          attnumOf(s.catalog.relation(index.table), n),
        ),
      ),
      indcollation: vector(
        26,
        index.columns.map((c) => c.collation),
      ),
      indclass: vector(
        26,
        index.columns.map((c) => c.opclass),
      ),
      indoption: vector(
        21,
        index.columns.map((c) => (c.descending ? 1 : 0) | (c.nullsFirst ? 2 : 0)),
      ),
      indexprs: exprs.length === 0 ? null : nodeTree(exprs),
      indpred: index.predicate === undefined ? null : nodeTree(index.predicate),
    }
  }
}

function* defaults(_s: CatalogAccess, from: Selection): Iterable<Cells> {
  for (const r of from.of('relation')) {
    if (r.relkind === 'i') continue
    for (const c of r.columns) {
      const expr = c.dropped ? undefined : (c.generated ?? c.default)
      if (expr !== undefined)
        yield { oid: derivedOid(r.oid, c.number), adrelid: r.oid, adnum: c.position ?? c.number, adbin: nodeTree(expr) }
    }
  }
}

/** Bits of pg_trigger.tgtype. */
export function triggerType(t: TriggerDescriptor): number {
  const events = { insert: 4, delete: 8, update: 16, truncate: 32 }
  return (
    (t.perRow ? 1 : 0) |
    (t.timing === 'before' ? 2 : t.timing === 'instead' ? 64 : 0) |
    t.events.reduce((n, e) => n | events[e], 0)
  )
}

function* triggers(s: CatalogAccess, from: Selection): Iterable<Cells> {
  const inherited = from.of('relation').flatMap((r) => overriddenTriggers(s.catalog, r))
  const shown: ShownTrigger[] = [...from.of('trigger'), ...inherited]
  for (const t of shown) {
    yield {
      oid: t.oid,
      tgparentid: t.parent ?? 0,
      tgrelid: t.table,
      tgname: t.name,
      tgfoid: t.func,
      tgtype: triggerType(t),
      tgenabled: t.enabled,
      tgnargs: t.args.length,
      tgattr: vector(
        21,
        t.columns.map((n) => attnumOf(s.catalog.relation(t.table), n)),
      ),
      tgargs: Buffer.from(t.args.map((a) => `${a}\0`).join('')),
      tgoldtable: t.oldTable ?? null,
      tgnewtable: t.newTable ?? null,
      tgqual: t.when === undefined ? null : nodeTree(t.when),
      // A constraint trigger is its own constraint.
      tgconstraint: t.deferral === undefined ? 0 : t.oid,
      tgconstrrelid: t.deferral?.from ?? 0,
      tgdeferrable: t.deferral?.deferrable === true,
      tginitdeferred: t.deferral?.deferred === true,
    }
  }
}

export function defineRelations(): void {
  defineIndexed('pg_class', classes)
  defineIndexed('pg_attribute', attributes)
  defineIndexed('pg_index', indexes)
  defineIndexed('pg_attrdef', defaults)
  defineIndexed('pg_trigger', triggers)
  defineIndexed('pg_rewrite', function* (_s, from) {
    for (const r of from.of('relation')) {
      for (const rule of r.rules ?? [])
        yield {
          oid: rule.oid,
          rulename: rule.name,
          ev_class: r.oid,
          ev_type: { update: '2', insert: '3', delete: '4' }[rule.event],
          ev_enabled: rule.enabled,
          is_instead: rule.instead,
          ev_qual: rule.query.where === undefined ? '<>' : nodeTree(rule.query.where),
          ev_action: queryTree([]),
        }
      if (r.view === undefined) continue
      yield {
        oid: derivedOid(r.oid, 0),
        rulename: '_RETURN',
        ev_class: r.oid,
        ev_type: '1',
        ev_enabled: 'O',
        is_instead: true,
        ev_qual: '<>',
        ev_action: queryTree(r.view.targets),
      }
    }
  })
  defineIndexed('pg_policy', function* (_s, from) {
    for (const r of from.of('relation'))
      for (const p of r.policies ?? [])
        yield {
          oid: p.oid,
          polname: p.name,
          polrelid: r.oid,
          polcmd: p.command,
          polpermissive: p.permissive,
          polroles: arrayOf(26, p.roles.length === 0 ? [0] : p.roles),
          polqual: p.using === undefined ? null : nodeTree(p.using),
          polwithcheck: p.check === undefined ? null : nodeTree(p.check),
        }
  })
  defineIndexed('pg_inherits', function* (_s, from) {
    for (const r of from.of('relation')) {
      const parent = r.partitionOf?.parent ?? r.index?.partOf
      const parents = parent === undefined ? (r.parents ?? []) : [parent]
      for (const [i, inhparent] of parents.entries())
        yield { inhrelid: r.oid, inhparent, inhseqno: i + 1, inhdetachpending: false }
    }
  })
  defineIndexed('pg_partitioned_table', function* (s, from) {
    for (const r of from.of('relation')) {
      if (r.partitioning === undefined) continue
      const { strategy, columns, exprs, parts } = r.partitioning
      const keys = partitionKeyOf(r)
      yield {
        partrelid: r.oid,
        partstrat: strategy[0],
        partnatts: columns.length,
        partdefid: parts.find((p) => s.catalog.relation(p)?.partitionOf?.bound.kind === 'default') ?? 0,
        partattrs: vector(
          21,
          columns.map((n) => attnumOf(r, n)),
        ),
        partclass: vector(
          26,
          keys.map(
            (k) => defaultOperatorClass(accessMethod(strategy === 'hash' ? 'hash' : 'btree'), k.expr.type)?.oid ?? 0,
          ),
        ),
        partcollation: vector(
          26,
          r.partitioning!.collations?.slice() ??
            keys.map((k) => (k.column > 0 ? r.columns[k.column - 1].collation : layoutOf(s, k.expr.type).collation)),
        ),
        partexprs: exprs === undefined ? null : nodeTree(exprs),
      }
    }
  })
  defineIndexed('pg_sequence', function* (_s, from) {
    for (const r of from.of('relation')) {
      const q = r.sequence
      if (q === undefined) continue
      const n = (text: string) => (Number.isSafeInteger(Number(text)) ? Number(text) : BigInt(text))
      yield {
        seqrelid: r.oid,
        seqtypid: q.type,
        seqstart: n(q.start),
        seqincrement: n(q.increment),
        seqmax: n(q.max),
        seqmin: n(q.min),
        seqcache: n(q.cache),
        seqcycle: q.cycle,
      }
    }
  })
  defineIndexed('pg_statistic', function* (s, from) {
    for (const r of from.of('relation')) {
      const statistics = s.catalog.statistics(r.oid)
      if (statistics === undefined) continue
      for (const [number, c] of Object.entries(statistics.columns)) {
        yield {
          starelid: r.oid,
          staattnum: Number(number),
          stanullfrac: c.nullFraction,
          stawidth: c.averageWidth,
          stadistinct: c.distinct,
          stakind1: c.commonFrequencies.length > 0 ? 1 : 0,
          stanumbers1: c.commonFrequencies.length > 0 ? arrayOf(700, c.commonFrequencies) : null,
          stanumbers2: null,
          stanumbers3: null,
          stanumbers4: null,
          stanumbers5: null,
          stavalues1: null,
          stavalues2: null,
          stavalues3: null,
          stavalues4: null,
          stavalues5: null,
        }
      }
    }
  })
}
