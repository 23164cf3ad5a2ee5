/**
 * The views of pg_catalog over tables, indexes, views, sequences, statistics and settings, made straight from descriptors.
 *
 * Not here: sessions, locks and counters (activity.ts), information_schema.
 */

import type { ColumnStatistics, RelationDescriptor } from '../../catalog/descriptors.ts'
import { maxElementLength } from '../../catalog/elements.ts'
import { factsOf } from '../../catalog/facts.ts'
import { schemaName } from '../../catalog/names.ts'
import { isSecured } from '../../catalog/privileges.ts'
import { sampledValue } from '../../catalog/sampled-value.ts'
import { TreeStatistics } from '../../catalog/tree-statistics.ts'
import { deparserOver, indexDefinition, ruleDefinition, viewDefinition } from '../../deparse/definitions.ts'
import { deparse } from '../../deparse/expression.ts'
import type { Expr } from '../../query.ts'
import type { CatalogAccess, NodeAccess, Planning, SettingsAccess } from '../../session/contexts.ts'
import { arrayOf } from '../../types/container/array.ts'
import { Interval } from '../../types/datetime/interval.ts'
import { findZone, zoneNames } from '../../types/datetime/time-zone.ts'
import { textOid, tsvectorOid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import { compareText } from '../../types/string/code-points.ts'
import { type Cells, define, defineIndexed } from './relation.ts'
import { hasTriggers } from './relations.ts'
import { everything, type Selection } from './search.ts'

/** Users' relations of some kinds with their schema's and owner's names. */
export function* relationsOf(
  s: CatalogAccess,
  kinds: string,
  from = everything(s.catalog),
): Iterable<{ r: RelationDescriptor; schema: string; owner: string }> {
  for (const r of from.of('relation')) {
    if (kinds.includes(r.relkind))
      yield { r, schema: schemaName(s.names, r.schema), owner: s.catalog.role(r.owner)?.name ?? '' }
  }
}

function* tables(s: CatalogAccess, from: Selection): Iterable<Cells> {
  const indexed = new Set(factsOf('pg_index').map((f) => f.indrelid))
  for (const f of from.builtins ? factsOf('pg_class') : []) {
    if (f.relkind !== 'r') continue
    yield {
      schemaname: schemaName(s.names, Number(f.relnamespace)),
      tablename: f.relname,
      tableowner: s.roleOf(10).name,
      tablespace: f.relisshared === 't' ? 'pg_global' : null,
      hasindexes: indexed.has(f.oid),
      hasrules: false,
      hastriggers: false,
      rowsecurity: false,
    }
  }
  for (const { r, schema, owner } of relationsOf(s, 'r', from)) {
    yield {
      schemaname: schema,
      tablename: r.name,
      tableowner: owner,
      hasindexes: r.indexes.length > 0,
      hasrules: false,
      hastriggers: hasTriggers(s, r),
      rowsecurity: r.rowSecurity === true,
    }
  }
}

function* indexes(s: Planning, from: Selection): Iterable<Cells> {
  const names = new Map(factsOf('pg_class').map((f) => [f.oid, f.relname]))
  for (const f of from.builtins ? factsOf('pg_index') : []) {
    const table = names.get(f.indrelid)
    const columns = factsOf('pg_attribute').filter((a) => a.attrelid === f.indrelid)
    const keys = f.indkey!.split(' ').map((k) => columns.find((a) => a.attnum === k)?.attname ?? '')
    yield {
      schemaname: 'pg_catalog',
      tablename: table,
      indexname: f.relname,
      indexdef: `CREATE ${f.indisunique === 't' ? 'UNIQUE ' : ''}INDEX ${f.relname} ON pg_catalog.${table} USING btree (${keys.join(', ')})`,
    }
  }
  for (const { r, schema } of relationsOf(s, 'i', from)) {
    const table = s.catalog.relationOf(r.index!.table)
    yield {
      schemaname: schema,
      tablename: table.name,
      indexname: r.name,
      indexdef: indexDefinition(s, r.oid, 0, false),
    }
  }
}

function* sequences(s: CatalogAccess & NodeAccess): Iterable<Cells> {
  const int8 = builtinType(20)
  for (const { r, schema, owner } of relationsOf(s, 'S')) {
    const q = r.sequence!
    const n = (text: string) => int8.parse(text, -1, s.types)
    const { last, called } = s.sequences.current(r)
    yield {
      schemaname: schema,
      sequencename: r.name,
      sequenceowner: owner,
      data_type: q.type,
      start_value: n(q.start),
      min_value: n(q.min),
      max_value: n(q.max),
      increment_by: n(q.increment),
      cycle: q.cycle,
      cache_size: n(q.cache),
      last_value: called && s.rights.mayWith(r, 'rU') ? last : null,
    }
  }
}

function* statistics(s: CatalogAccess, from: Selection): Iterable<Cells> {
  for (const { r, schema } of relationsOf(s, 'rm', from)) {
    if (isSecured(s.rights, r)) continue
    const [own, tree] = [r.partitioning ? undefined : s.catalog.statistics(r.oid), TreeStatistics.of(s.names, r)]
    for (const inherited of [false, true])
      for (const column of (inherited ? tree : own) === undefined ? [] : r.columns) {
        // Common values are values.
        if (column.dropped || !s.rights.mayWithColumn(r, column.number, 'r')) continue
        const c = inherited ? tree!.column(column.number, s.types) : own!.columns[column.number]
        if (c === undefined) continue
        yield {
          schemaname: schema,
          tablename: r.name,
          attname: column.name,
          inherited,
          ...distribution(s, column.type, c),
        }
      }
  }
}

function distribution({ types }: CatalogAccess, oid: number, c: ColumnStatistics): Cells {
  const values = (of: number, texts: readonly string[]) =>
    texts.length === 0
      ? null
      : arrayOf(
          of,
          texts.map((text) => sampledValue(types.types.type(of), text, types)),
        )
  // As in PostgreSQL, only arrays and tsvectors show their elements, and the least and greatest frequency follow the list.
  const element = oid === tsvectorOid ? textOid : types.types.type(oid).element
  const { values: texts = [], frequencies = [] } = (element === 0 ? undefined : c.elements) ?? {}
  const whole = [...texts.keys()]
    .filter((i) => texts[i].length < maxElementLength)
    .sort((a, b) => compareText(texts[a], texts[b]))
  const shown = whole.map((i) => frequencies[i])
  return {
    null_frac: c.nullFraction,
    avg_width: c.averageWidth,
    n_distinct: c.distinct,
    most_common_vals: values(oid, c.commonValues),
    most_common_freqs: c.commonFrequencies.length === 0 ? null : arrayOf(700, c.commonFrequencies),
    histogram_bounds: values(oid, c.histogram),
    correlation: c.correlation,
    most_common_elems: values(
      element,
      whole.map((i) => texts[i]),
    ),
    most_common_elem_freqs:
      shown.length === 0 ? null : arrayOf(700, [...shown, Math.min(...shown), Math.max(...shown)]),
    elem_count_histogram: null,
  }
}

function* settings(s: SettingsAccess): Iterable<Cells> {
  for (const { facts: f, value } of s.settings.all()) {
    const same = value === f.boot
    yield {
      name: f.name,
      setting: value,
      unit: f.unit,
      category: f.category,
      short_desc: f.description,
      context: f.context,
      vartype: f.type,
      source: s.settings.isSet(f.name)
        ? 'session'
        : s.settings.isFromSystem(f.name)
          ? 'configuration file'
          : same
            ? 'default'
            : 'override',
      min_val: f.min,
      max_val: f.max,
      enumvals: f.type === 'enum' ? arrayOf(25, f.values) : null,
      boot_val: f.boot,
      reset_val: value,
      pending_restart: false,
    }
  }
}

function* timeZones(s: NodeAccess): Iterable<Cells> {
  const now = s.clock.wallMicros() / 1e6
  for (const name of zoneNames()) {
    const zone = findZone(name)
    // Newer than the runtime's data.
    if (zone === undefined) continue
    const offset = new Interval(0, 0, zone.offsetAt(now) * 1e6)
    yield { name, abbrev: zone.abbreviation(now), utc_offset: offset, is_dst: zone.isDst(now) }
  }
}

export function defineViews(): void {
  defineIndexed('pg_tables', tables)
  defineIndexed('pg_indexes', indexes)
  define('pg_sequences', sequences, 'live')
  defineIndexed('pg_stats', statistics)
  define('pg_settings', settings, 'live')
  defineIndexed('pg_views', function* (s, from) {
    for (const { r, schema, owner } of relationsOf(s, 'v', from))
      yield { schemaname: schema, viewname: r.name, viewowner: owner, definition: viewDefinition(s, r.oid, false) }
  })
  defineIndexed('pg_policies', function* (s, from) {
    const commands = { '*': 'ALL', r: 'SELECT', a: 'INSERT', w: 'UPDATE', d: 'DELETE' }
    for (const { r, schema } of relationsOf(s, 'r', from))
      for (const p of r.policies ?? []) {
        const text = (e: Expr | undefined) => (e === undefined ? null : deparse(deparserOver(s, r, false), e))
        yield {
          schemaname: schema,
          tablename: r.name,
          policyname: p.name,
          permissive: p.permissive ? 'PERMISSIVE' : 'RESTRICTIVE',
          roles: arrayOf(19, p.roles.length === 0 ? ['public'] : p.roles.map((oid) => s.roleOf(oid).name).sort()),
          cmd: commands[p.command],
          qual: text(p.using),
          with_check: text(p.check),
        }
      }
  })
  defineIndexed('pg_matviews', function* (s, from) {
    for (const { r, schema, owner } of relationsOf(s, 'm', from)) {
      yield {
        schemaname: schema,
        matviewname: r.name,
        matviewowner: owner,
        hasindexes: r.indexes.length > 0,
        ispopulated: true,
        definition: viewDefinition(s, r.oid, false),
      }
    }
  })
  defineIndexed('pg_rules', function* (s, from) {
    for (const { r, schema } of relationsOf(s, 'rvm', from)) {
      const common = { schemaname: schema, tablename: r.name }
      if (r.relkind === 'm') yield { ...common, rulename: '_RETURN', definition: ruleDefinition(s, r, false) }
      for (const rule of r.rules ?? [])
        yield { ...common, rulename: rule.name, definition: ruleDefinition(s, r, false, rule) }
    }
  })
  define('pg_timezone_names', timeZones, 'live')
  define('pg_timezone_abbrevs', () =>
    factsOf('pg_timezone_abbrevs').map((f) => ({
      abbrev: f.abbrev,
      utc_offset: new Interval(0, 0, Number(f.seconds) * 1_000_000),
      is_dst: f.is_dst === 't',
    })),
  )
}
