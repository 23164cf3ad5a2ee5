/**
 * pg_type, pg_enum and pg_proc: users' types with their array types, enum labels, functions and aggregates.
 *
 * Not here: the built-in rows (facts.ts), how values of the types behave (types/).
 */

import type { FunctionDescriptor, TypeDescriptor } from '../../catalog/descriptors.ts'
import { procNamed } from '../../catalog/facts.ts'
import { classInput } from '../../catalog/type-lookup.ts'
import { deparseAlone } from '../../deparse/definitions.ts'
import { defaultOperatorClass } from '../../functions/registry.ts'
import type { DdlContext } from '../../session/contexts.ts'
import { arrayOf } from '../../types/container/array.ts'
import { aclArray, type Cells, define, defineIndexed, textArray, vector } from './relation.ts'
import { layoutOf, nodeTree } from './relations.ts'

const inputs: Record<TypeDescriptor['form'], readonly [string, string, string, string]> = {
  enum: ['enum_in', 'enum_out', 'enum_recv', 'enum_send'],
  domain: ['domain_in', 'domain_out', 'domain_recv', 'domain_send'],
  composite: ['record_in', 'record_out', 'record_recv', 'record_send'],
  array: ['array_in', 'array_out', 'array_recv', 'array_send'],
  range: ['range_in', 'range_out', 'range_recv', 'range_send'],
  multirange: ['multirange_in', 'multirange_out', 'multirange_recv', 'multirange_send'],
}

function typeRow(s: DdlContext, t: TypeDescriptor): Cells {
  const type = s.types.types.type(t.oid)
  const layout = layoutOf(s, t.oid)
  const [input, output, receive, send] = inputs[t.form].map(procNamed)
  return {
    oid: t.oid,
    typname: t.name,
    typnamespace: t.schema,
    typowner: t.owner,
    typlen: layout.length,
    typbyval: layout.byValue,
    typtype: { enum: 'e', domain: 'd', composite: 'c', array: 'b', range: 'r', multirange: 'm' }[t.form],
    typcategory: type.category,
    typisdefined: true,
    typdelim: type.delimiter,
    typrelid: t.relation ?? 0,
    typsubscript: t.form === 'array' ? procNamed('array_subscript_handler') : 0,
    typelem: t.element ?? 0,
    typarray: t.array,
    typinput: input,
    typoutput: output,
    typreceive: receive,
    typsend: send,
    typanalyze: t.form === 'array' ? procNamed('array_typanalyze') : 0,
    typalign: layout.align,
    typstorage: layout.storage,
    // pg_dump writes a named one from pg_constraint.
    typnotnull: t.notNull === true && !(t.notNullConstraint && s.cachedSettings.isDump),
    typbasetype: t.base ?? 0,
    typtypmod: t.typmod ?? -1,
    typndims: t.form === 'domain' && type.category === 'A' ? 1 : 0,
    typcollation: t.form === 'domain' || t.form === 'array' ? layout.collation : 0,
    typacl: aclArray(s, t.acl),
    typdefaultbin: t.default === undefined ? null : nodeTree(t.default),
    typdefault: t.default === undefined ? null : deparseAlone(s, t.default),
  }
}

export const plpgsqlOid = 13563

/** The catalog's ids of languages; procedural ones come after the built-in three. */
export function languageOid(language: string): number {
  return { internal: 12, c: 13, sql: 14, plpgsql: plpgsqlOid }[language] ?? 14
}

function procRow(s: DdlContext, f: FunctionDescriptor): Cells {
  const inputArgs = f.args.filter((a) => a.mode === 'i' || a.mode === 'b' || a.mode === 'v')
  const allIn = inputArgs.length === f.args.length && !f.args.some((a) => a.mode !== 'i')
  const named = f.args.some((a) => a.name !== '')
  const defaults = inputArgs.filter((a) => a.default !== undefined)
  const variadic = f.args.find((a) => a.mode === 'v')
  return {
    oid: f.oid,
    proname: f.name,
    pronamespace: f.schema,
    proowner: f.owner,
    prolang: languageOid(f.language),
    procost: f.cost ?? 100,
    prorows: f.rows ?? (f.returnsSet ? 1000 : 0),
    provariadic: variadic === undefined ? 0 : variadic.type,
    prokind: f.prokind,
    prosecdef: f.securityDefiner,
    proisstrict: f.strict,
    proretset: f.returnsSet,
    provolatile: f.volatility,
    proparallel: f.parallel[0],
    pronargs: inputArgs.length,
    pronargdefaults: defaults.length,
    prorettype: f.result,
    proargtypes: vector(
      26,
      inputArgs.map((a) => a.type),
    ),
    proallargtypes: allIn
      ? null
      : arrayOf(
          26,
          f.args.map((a) => a.type),
        ),
    proargmodes: allIn
      ? null
      : arrayOf(
          18,
          f.args.map((a) => a.mode),
        ),
    proargnames: named
      ? arrayOf(
          25,
          f.args.map((a) => a.name),
        )
      : null,
    proargdefaults: defaults.length === 0 ? null : nodeTree(defaults.map((a) => a.default)),
    prosrc: f.body,
    prosqlbody: f.sqlBody === undefined ? null : nodeTree(f.sqlBody.statements),
    proconfig: textArray(f.settings),
    proacl: aclArray(s, f.acl),
  }
}

export function defineTypes(): void {
  defineIndexed('pg_type', function* (s, from) {
    for (const t of from.of('type')) yield typeRow(s, t)
  })
  defineIndexed('pg_enum', function* (_s, from) {
    for (const t of from.of('type')) {
      for (const l of t.labels ?? []) yield { oid: l.oid, enumtypid: t.oid, enumsortorder: l.order, enumlabel: l.label }
    }
  })
  defineIndexed('pg_range', function* (s, from) {
    for (const { oid, subtype, multirange } of from.of('type')) {
      if (subtype === undefined) continue
      const rngsubopc = defaultOperatorClass(403, classInput(s.types.types.type(subtype)))?.oid ?? 0
      yield { rngtypid: oid, rngsubtype: subtype, rngmultitypid: multirange!, rngsubopc }
    }
  })
  defineIndexed('pg_proc', function* (s, from) {
    for (const f of from.of('function')) yield procRow(s, f)
  })
  defineIndexed('pg_aggregate', function* (_s, from) {
    for (const f of from.of('function')) {
      if (f.aggregate === undefined) continue
      yield {
        aggfnoid: f.oid,
        aggkind: 'n',
        aggtransfn: f.aggregate.step,
        aggfinalfn: f.aggregate.final,
        aggtranstype: f.aggregate.state,
        aggfinalmodify: 'r',
        aggmfinalmodify: 'r',
        agginitval: f.aggregate.initial ?? null,
      }
    }
  })
  define('pg_language', () => [
    {
      oid: plpgsqlOid,
      lanname: 'plpgsql',
      lanowner: 10,
      lanispl: true,
      lanpltrusted: true,
      lanplcallfoid: 13560,
      laninline: 13561,
      lanvalidator: 13562,
    },
  ])
}
