/**
 * Bound expressions back to SQL text, in the form PostgreSQL's pg_get_expr and pg_get_viewdef give: every operator in
 * parentheses (or only where needed, in the pretty form), casts as ::type, literals with their type where it is not plain.
 *
 * Implicit casts are shown where an operator or function takes its argument, not at the top: that is what makes the text
 * resolve to the same operators when it is read again.
 *
 * Not here: whole queries (query.ts), DDL (definitions.ts), when parentheses can go (parentheses.ts).
 */

import { functionRow, isLateBuiltin, isOperatorVisible } from '../bind/calls.ts'
import type { BindContext } from '../bind/context.ts'
import { rowCtid } from '../bind/scope.ts'
import { formatType, quoteIdentifier } from '../bind/type-name.ts'
import { collationName } from '../catalog/collations.ts'
import { fieldsOfType } from '../catalog/derived-parts.ts'
import { inputsOf } from '../catalog/descriptors.ts'
import { effectivePath, pgCatalog, schemaName, schemaOfFunction } from '../catalog/names.ts'
import { operatorRow, schemaOfOperator } from '../catalog/operators.ts'
import type { Const, Expr, Frame, Query, Relabel, SortItem, Window } from '../query.ts'
import * as oid from '../types/oids.ts'
import { jsonText } from './json.ts'
import { isSimple } from './parentheses.ts'

/** What a text is written for. */
export interface TextContext extends Pick<BindContext, 'names' | 'types'> {
  /** What a parameter is called: where tables are around it, with its function's name. */
  readonly parameter?: (number: number, amongTables: boolean) => string
  /** Queries are written on one line. */
  readonly flat?: boolean
}

export interface Deparser {
  readonly context: TextContext
  /** Tables are around the expression. */
  readonly amongTables?: boolean
  /** How a column is written; `up` levels out. */
  column(v: Expr & { kind: 'var' }): string
  query(q: Query): string
  /** Windows of the query being written, for OVER. */
  readonly windows: readonly Window[]
  /** What GROUPING's positions mean. */
  readonly groups: readonly Expr[]
  /** Fewer parentheses, as pg_get_viewdef(…, true). */
  readonly pretty: boolean
  readonly caseValue?: string
  /** Columns that a line inside a CASE or a sub-query is moved right by; undefined: all on one line. */
  readonly layout?: { indent: number }
}

function fieldText(d: Deparser, e: Expr & { kind: 'field' }): string {
  if (e.arg.kind === 'row' && e.arg.type === oid.recordOid && e.name !== `f${e.field + 1}`)
    return deparse(d, e.arg.items[e.field])
  const arg = deparse(d, e.arg)
  return `${e.arg.kind === 'field' ? arg : `(${arg})`}${partText(d, e)}`
}

/** Returns the subscripts, or the field's present name after a dot. */
function partText(d: Deparser, e: Expr & { kind: 'field' | 'subscript' }): string {
  if (e.kind === 'subscript')
    return e.upper.map((u, i) => `[${e.slice ? `${maybe(d, e.lower[i])}:` : ''}${maybe(d, u)}]`).join('')
  return `.${quoteIdentifier(fieldsOfType(d.context.names.catalog, e.arg.type)?.[e.field]?.name ?? e.name)}`
}

/** Splits a column's new value into the assignments that were written, such as `a[1]` and `a[2].x`. */
export function assignedParts(d: Deparser, target: string, value: Expr): [target: string, value: Expr][] {
  const e = value.kind === 'domain' ? value.arg : value
  if ((e.kind !== 'field' && e.kind !== 'subscript') || !e.assign) return [[target, value]]
  const earlier = assignedParts(d, target, e.arg).filter(([part]) => part !== target)
  return [...earlier, ...assignedParts(d, target + partText(d, e), e.assign)]
}

/** @param implicit whether a cast that nobody wrote is shown, where it is the outermost. */
export function deparse(d: Deparser, e: Expr, implicit = false): string {
  switch (e.kind) {
    case 'const':
      return constant(d, e)
    case 'param':
      return d.context.parameter?.(e.number, d.amongTables === true) ?? `$${e.number}`
    case 'var':
      return d.column(e)
    case 'func':
      return call(d, e, implicit)
    case 'and':
    case 'or':
      return around(d, e.args.map((a) => nested(d, a, e, false)).join(e.kind === 'and' ? ' AND ' : ' OR '))
    case 'not':
      return around(d, `NOT ${nested(d, e.arg, e, false)}`)
    case 'isnull':
      return around(d, `${nested(d, e.arg, e, true)} IS ${e.negated ? 'NOT ' : ''}NULL`)
    case 'booltest':
      return around(d, `${nested(d, e.arg, e, false)} IS ${e.negated ? 'NOT ' : ''}${e.test.toUpperCase()}`)
    case 'distinct': {
      const test = around(d, `${nested(d, e.left, e, true)} IS DISTINCT FROM ${nested(d, e.right, e, true)}`)
      return e.negated ? around(d, `NOT ${d.pretty ? `(${test})` : test}`) : test
    }
    case 'case':
      return caseText(d, e)
    case 'casevalue':
      return d.caseValue ?? 'VALUE'
    case 'chain':
      return e.steps.reduce(
        (text, step) => deparse({ ...d, caseValue: around({ ...d, pretty: !d.pretty }, text) }, step),
        deparse(d, e.first),
      )
    case 'json':
      return jsonText(d, e)
    case 'coalesce':
      return `COALESCE(${list(d, e.args)})`
    case 'nullif':
      return `NULLIF(${deparse(d, e.left, true)}, ${deparse(d, e.right, true)})`
    case 'minmax':
      return `${e.greatest ? 'GREATEST' : 'LEAST'}(${list(d, e.args)})`
    case 'array':
      return `ARRAY[${list(d, e.items)}]${e.items.length === 0 ? `::${typeName(d, e.type, -1)}` : ''}`
    case 'row': {
      const items = e.items.map((item) => valueText(d, item))
      // The whole row of a join has field names, which ROW would lose.
      if (e.type === oid.recordOid && e.names?.some((name, i) => name !== `f${i + 1}`))
        return `( SELECT joined.*::record FROM ( SELECT ${items.map((item, i) => `${item} AS ${quoteIdentifier(e.names![i])}`).join(', ')}) joined)`
      if (e.type === oid.recordOid) return `ROW(${items.join(', ')})`
      return `ROW(${items.join(', ')})::${typeName(d, e.type, -1)}`
    }
    case 'rowcompare':
      return `(ROW(${list(d, e.left)}) ${e.test} ROW(${list(d, e.right)}))`
    case 'subscript':
      return `${bracketed(d, e.arg)}${partText(d, e)}`
    case 'field':
      return fieldText(d, e)
    case 'relabel':
    case 'viatext':
    case 'arraycoerce':
    case 'domain':
      // To PostgreSQL a row is a record as it is: there is no cast to show.
      return e.form === 'implicit' && (!implicit || e.type === oid.recordOid || isConstantKey(e))
        ? nested(d, e.arg, e, false)
        : cast(d, e.arg, e.type, e.typmod, e)
    case 'anyall':
      return around(
        d,
        `${nested(d, e.left, e, true)} ${operatorName(d, e.operator)} ${e.any ? 'ANY' : 'ALL'} (${arrayText(d, e)})`,
      )
    case 'sublink':
      return sublink(d, e)
    case 'agg':
      return aggregate(d, e)
    case 'window':
      return `${functionName(d, e.func)}(${e.star ? '*' : list(d, e.args)})${filter(d, e.filter)} OVER ${over(d, e.window)}`
    case 'grouping':
      return `GROUPING(${e.groups.map((g) => deparse(d, d.groups[g], true)).join(', ')})`
    case 'sqlvalue':
      return `${e.name.toUpperCase()}${e.typmod >= 0 ? `(${e.typmod})` : ''}`
    case 'srf':
      return plain(d, e)
    case 'current':
      return `CURRENT OF ${quoteIdentifier(e.cursor)}`
    case 'nextval':
      return `nextval('${relationName(d, e.sequence).replaceAll("'", "''")}'::regclass)`
    case 'collate':
      return around(d, `${nested(d, e.arg, e, true)} COLLATE "${collationName(d.context.names.catalog, e.collation)}"`)
  }
}

/** Parentheses that the pretty form leaves to whoever takes the expression as an argument. */
function around(d: Deparser, text: string): string {
  return d.pretty ? text : `(${text})`
}

/** An expression as an argument of another. */
function nested(d: Deparser, e: Expr, parent: Expr, implicit: boolean): string {
  const text = deparse(d, e, implicit)
  return d.pretty && !isSimple(e, parent, implicit) ? `(${text})` : text
}

function maybe(d: Deparser, e: Expr | undefined): string {
  return e === undefined || e === null ? '' : deparse(d, e)
}

function bracketed(d: Deparser, e: Expr): string {
  return e.kind === 'var' ? deparse(d, e) : `(${deparse(d, e)})`
}

export function list(d: Deparser, items: readonly Expr[]): string {
  return items.map((e) => deparse(d, e, true)).join(', ')
}

/** A whole row alone would be read as all its columns; its type keeps it one. */
export function valueText(d: Deparser, e: Expr, implicit = true): string {
  const text = deparse(d, e, implicit)
  return e.kind === 'var' && e.column === 0 ? `${text}::${typeName(d, e.type, -1)}` : text
}

/** The array of ANY and ALL: a sub-query alone would stand for its rows. */
function arrayText(d: Deparser, e: Expr & { kind: 'anyall' }): string {
  const text = nested(d, e.right, e, true)
  return e.right.kind === 'sublink' && e.right.link === 'scalar' ? `${text}::${typeName(d, e.right.type, -1)}` : text
}

export function typeName(d: Deparser, type: number, typmod: number): string {
  return formatType(d.context, type, typmod)
}

export function quoteLiteral(text: string): string {
  return `'${text.replaceAll("'", "''")}'`
}

function constant(d: Deparser, e: Const): string {
  if (e.isDefault) return 'DEFAULT'
  if (e.text === undefined) return `NULL::${typeName(d, e.type, e.typmod)}`
  const text = display(d, e)
  switch (e.type) {
    case oid.int4Oid:
      return text.startsWith('-') ? `'${text}'::integer` : text
    case oid.boolOid:
      return text === 't' || /^(true|yes|on|1)$/i.test(text) ? 'true' : 'false'
    case oid.numericOid: {
      const plain = /^\d/.test(text) && /[eE.]/.test(text)
      return plain && e.typmod < 0 ? text : `${plain ? text : `'${text}'`}::${typeName(d, e.type, e.typmod)}`
    }
    case oid.unknownOid:
      return quoteLiteral(text)
    default:
      return `${quoteLiteral(text)}::${typeName(d, e.type, e.typmod)}`
  }
}

/** The literal as its type prints it: '2020-1-1'::date becomes '2020-01-01'. */
function display(d: Deparser, e: Const): string {
  try {
    const type = d.context.types.types.type(e.type)
    return type.format(type.parse(e.text!, e.typmod, { ...d.context.types, checkDomain: undefined }), d.context.types)
  } catch {
    return e.text!
  }
}

function cast(d: Deparser, arg: Expr, type: number, typmod: number, parent: Expr): string {
  // A cast function and the modifier that follows it were written as one cast.
  if (typmod >= 0 && arg.kind === 'func' && arg.form === 'cast' && arg.type === type && arg.typmod < 0)
    return cast(d, arg.args[0], type, typmod, parent)
  const name = typeName(d, type, typmod)
  if (arg.kind === 'const' && arg.text !== undefined && arg.type === type && arg.typmod === -1) {
    const bare = constant(d, arg).replace(/::[^']*$/, '')
    return `${bare}::${name}`
  }
  return d.pretty ? `${nested(d, arg, parent, false)}::${name}` : `(${deparse(d, arg)})::${name}`
}

/** With its schema where the search path does not find it. */
function operatorName({ context }: Deparser, operator: number): string {
  const { names } = context
  const row = operatorRow(names.catalog, operator)
  const [name, schema] = [row?.name ?? '?', schemaOfOperator(names.catalog, operator)]
  if (row === undefined || isOperatorVisible(context as BindContext, row)) return name
  return `OPERATOR(${quoteIdentifier(schemaName(names, schema))}.${name})`
}

function call(d: Deparser, e: Expr & { kind: 'func' }, implicit: boolean): string {
  if (e.func === rowCtid) return deparse(d, e.args[0])
  if (e.operator !== undefined) {
    const name = operatorName(d, e.operator)
    if (e.args.length === 1) return around(d, `${name} ${nested(d, e.args[0], e, true)}`)
    return around(d, `${nested(d, e.args[0], e, true)} ${name} ${nested(d, e.args[1], e, true)}`)
  }
  if (e.form === 'implicit' && !implicit) return nested(d, e.args[0], e, false)
  if (e.form === 'cast' || e.form === 'implicit') return cast(d, e.args[0], e.type, e.typmod, e)
  if (e.form === 'sql') return sqlForm(d, e) ?? plain(d, e)
  return plain(d, e)
}

function plain(d: Deparser, e: Expr & { kind: 'func' | 'srf' }): string {
  const { omitted = [] } = e
  const args = e.args.flatMap((arg, i) => {
    if (omitted.includes(i)) return []
    const f = i > omitted[0] ? d.context.names.catalog.function(e.func) : undefined
    return `${f ? `${quoteIdentifier(inputsOf(f)[i].name)} => ` : ''}${deparse(d, arg, true)}`
  })
  if (e.variadic !== undefined && args.length > 0) args[args.length - 1] = `VARIADIC ${args[args.length - 1]}`
  return `${functionName(d, e.func)}(${args.join(', ')})`
}

/** Functions that SQL gives a syntax of their own. */
function sqlForm(d: Deparser, e: Expr & { kind: 'func' }): string | undefined {
  const name = functionRow(d.context as BindContext, e.func)?.name
  const a = e.args.map((x) => deparse(d, x))
  switch (name) {
    case 'timezone':
      return a.length === 2
        ? `(${nested(d, e.args[1], e, false)} AT TIME ZONE ${nested(d, e.args[0], e, false)})`
        : undefined
    case 'extract':
      return `EXTRACT(${e.args[0].kind === 'const' ? e.args[0].text : a[0]} FROM ${a[1]})`
    case 'position':
      return `POSITION((${a[1]}) IN (${a[0]}))`
    case 'overlaps':
      return `((${a[0]}, ${a[1]}) OVERLAPS (${a[2]}, ${a[3]}))`
    case 'is_normalized':
      return `((${a[0]}) IS${a.length === 2 ? ` ${constText(e.args[1])}` : ''} NORMALIZED)`
    case 'normalize':
      return `NORMALIZE(${a[0]}${a.length === 2 ? `, ${constText(e.args[1])}` : ''})`
    case 'substring':
      return a.length === 3 ? `SUBSTRING(${a[0]} FROM ${a[1]} FOR ${a[2]})` : `SUBSTRING(${a[0]} FROM ${a[1]})`
    case 'overlay':
      return a.length === 4
        ? `OVERLAY(${a[0]} PLACING ${a[1]} FROM ${a[2]} FOR ${a[3]})`
        : `OVERLAY(${a[0]} PLACING ${a[1]} FROM ${a[2]})`
    case 'btrim':
    case 'ltrim':
    case 'rtrim': {
      const side = name === 'btrim' ? 'BOTH' : name === 'ltrim' ? 'LEADING' : 'TRAILING'
      return a.length === 2 ? `TRIM(${side} ${a[1]} FROM ${a[0]})` : `TRIM(${side} FROM ${a[0]})`
    }
    default:
      return undefined
  }
}

function constText(e: Expr): string {
  return e.kind === 'const' ? (e.text ?? '') : ''
}

export function functionName(d: { readonly context: Pick<BindContext, 'names' | 'types'> }, func: number): string {
  const row = functionRow(d.context as BindContext, func)
  if (row === undefined) return `function_${func}`
  const { names } = d.context
  const schema = schemaOfFunction(names.catalog, func)
  const name = quoteIdentifier(row.name)
  if (schema === pgCatalog && isLateBuiltin(row) && names.catalog.functionsNamed(row.name).length > 0)
    return `pg_catalog.${name}`
  if (schema === pgCatalog || (schema !== names.temporarySchema && effectivePath(names).includes(schema))) return name
  return `${quoteIdentifier(schemaName(names, schema))}.${name}`
}

export function relationName(d: { readonly context: Pick<BindContext, 'names'> }, relation: number): string {
  const { names } = d.context
  const r = names.catalog.relation(relation)
  if (r === undefined) return String(relation)
  for (const schema of effectivePath(names)) {
    if (schema === pgCatalog) continue
    const found = names.catalog.relationNamed(schema, r.name)
    if (found !== undefined) {
      if (found.oid === relation) return quoteIdentifier(r.name)
      break
    }
  }
  return `${quoteIdentifier(schemaName(names, r.schema))}.${quoteIdentifier(r.name)}`
}

function line(d: Deparser, extra: number): string {
  return d.layout === undefined ? ' ' : `\n${' '.repeat(Math.max(0, d.layout.indent + extra))}`
}

function caseText(d: Deparser, e: Expr & { kind: 'case' }): string {
  let out = `${d.layout === undefined ? '' : line(d, 0)}CASE`
  if (e.arg !== undefined) out += ` ${deparse(d, e.arg, true)}`
  const deeper = d.layout === undefined ? d : { ...d, layout: { indent: d.layout.indent + 4 } }
  for (const w of e.whens) {
    // CASE x WHEN y holds x = y inside.
    const when = e.arg !== undefined && w.when.kind === 'func' && w.when.args.length === 2 ? w.when.args[1] : w.when
    out += `${line(d, 4)}WHEN ${deparse(deeper, when)} THEN ${deparse(deeper, w.then, true)}`
  }
  out += `${line(d, 4)}ELSE ${e.otherwise === undefined ? `NULL::${typeName(d, e.type, e.typmod)}` : deparse(deeper, e.otherwise, true)}`
  return `${out}${line(d, 0)}END`
}

function sublink(d: Deparser, e: Expr & { kind: 'sublink' }): string {
  const text = d.query(e.query)
  switch (e.link) {
    case 'exists':
      return `(EXISTS (${text}))`
    case 'scalar':
      return `(${text})`
    case 'array':
      return `ARRAY(${text})`
    default: {
      const left = e.left!.length === 1 ? deparse(d, e.left![0], true) : `(${list(d, e.left!)})`
      const test = e.operators === undefined ? e.test : operatorName(d, e.operators[0])
      if (e.link === 'row') return `(${left} ${test} (${text}))`
      if (e.link === 'any' && test === '=') return `(${left} IN (${text}))`
      return `(${left} ${test} ${e.link === 'any' ? 'ANY' : 'ALL'} (${text}))`
    }
  }
}

export function sortText(d: Deparser, o: SortItem): string {
  const nulls = o.descending === o.nullsFirst ? '' : o.nullsFirst ? ' NULLS FIRST' : ' NULLS LAST'
  return `${sortKey(d, o.expr)}${o.descending ? ' DESC' : ''}${nulls}`
}

/** What is sorted or grouped by. A bare literal would be read as a position, a bare call as something else in places. */
export function sortKey(d: Deparser, e: Expr): string {
  if (isConstantKey(e)) return sortKey(d, e.arg)
  const text = deparse(d, e, true)
  if (e.kind === 'var') return text
  if (e.kind === 'const') return text.includes('::') ? text : `${text}::${typeName(d, e.type, e.typmod)}`
  const call = (e.kind === 'func' && e.operator === undefined) || e.kind === 'agg' || e.kind === 'window'
  return d.pretty || call ? `(${text})` : text
}

/** A constant that grouping sets have as a key (bind/grouping.ts). */
function isConstantKey(e: Expr): e is Relabel {
  return e.kind === 'relabel' && e.arg.kind === 'const' && e.arg.type === e.type && e.coerce === undefined
}

export function filter(d: Deparser, e: Expr | undefined): string {
  return e === undefined ? '' : ` FILTER (WHERE ${deparse(d, e)})`
}

function aggregate(d: Deparser, e: Expr & { kind: 'agg' }): string {
  const name = functionName(d, e.func)
  const order = e.orderBy.map((o) => sortText(d, o)).join(', ')
  if (e.direct !== undefined)
    return `${name}(${list(d, e.args)}) WITHIN GROUP (ORDER BY ${order})${filter(d, e.filter)}`
  const args = e.star ? '*' : `${e.distinct ? 'DISTINCT ' : ''}${list(d, e.args)}`
  return `${name}(${args}${order === '' ? '' : ` ORDER BY ${order}`})${filter(d, e.filter)}`
}

export function over(d: Deparser, index: number): string {
  const window = d.windows[index]
  if (window?.name !== undefined) return quoteIdentifier(window.name)
  return window === undefined ? '(?)' : `(${windowText(d, window)})`
}

export function windowText(d: Deparser, w: Window): string {
  const parts: string[] = []
  if (w.partitionBy.length > 0) parts.push(`PARTITION BY ${w.partitionBy.map((e) => sortKey(d, e)).join(', ')}`)
  if (w.orderBy.length > 0) parts.push(`ORDER BY ${w.orderBy.map((o) => sortText(d, o)).join(', ')}`)
  if (w.frame.explicit) parts.push(frameText(d, w.frame))
  return parts.join(' ')
}

function frameText(d: Deparser, f: Frame): string {
  const bound = (b: Frame['start']): string => {
    switch (b.kind) {
      case 'current':
        return 'CURRENT ROW'
      case 'preceding':
        return `${deparse(d, b.offset!)} PRECEDING`
      case 'following':
        return `${deparse(d, b.offset!)} FOLLOWING`
      default:
        return b.kind.toUpperCase()
    }
  }
  const exclude = { none: '', current: ' EXCLUDE CURRENT ROW', group: ' EXCLUDE GROUP', ties: ' EXCLUDE TIES' }[
    f.exclude
  ]
  return `${f.mode.toUpperCase()} BETWEEN ${bound(f.start)} AND ${bound(f.end)}${exclude}`
}
