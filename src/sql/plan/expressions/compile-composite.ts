/** Closures for arrays, rows, fields and subscripts. */

import { DbError } from '../../../base/index.ts'
import { baseType } from '../../bind/coerce.ts'
import type { Eval } from '../../execute/execution.ts'
import { concatenated } from '../../functions/extensions/hstore.ts'
import { setJsonbPath } from '../../functions/registry.ts'
import type { Expr } from '../../query.ts'
import { arrayOf, asVector, filledItems, requireDimensions, SqlArray } from '../../types/container/array.ts'
import { type CompositeType, SqlRecord } from '../../types/container/record.ts'
import { Hstore } from '../../types/extensions/hstore.ts'
import { JsonObject } from '../../types/json/jsonb.ts'
import { boxOid, hstoreOid, int2vectorOid, jsonbOid, oidvectorOid, pointOid } from '../../types/oids.ts'
import { componentOf } from '../../types/spatial/point-box.ts'
import type { Type, TypeContext, Value } from '../../types/type.ts'
import type { PlanScope } from '../scope.ts'
import { equalityType } from './collation.ts'
import { type Build, type Node, typeOf } from './compile.ts'

export function compileArray(_scope: PlanScope, expr: Expr & { kind: 'array' }, sub: Build): Node {
  const nodes = expr.items.map(sub)
  const evals = nodes.map((n) => n.eval)
  const { element, nested } = expr
  const make = (values: Value[]): Value => (nested ? stack(element, values) : arrayOf(element, values))
  if (nodes.every((n) => n.constant !== undefined)) {
    const value = make(nodes.map((n) => n.constant!.value))
    return { eval: () => value, constant: { value } }
  }
  return { eval: (x) => make(evals.map((e) => e(x))) }
}

/** Arrays as the rows of one with a dimension more. */
export function stack(element: number, values: readonly Value[]): Value {
  const parts = values as readonly SqlArray[]
  if (parts.every((p) => p === null || p.items.length === 0)) return arrayOf(element, [])
  const [first] = parts
  const same = (a: readonly number[], b: readonly number[]) => a.length === b.length && a.every((n, i) => n === b[i])
  if (!parts.every((p) => p !== null && same(p.dimensions, first.dimensions) && same(p.lowerBounds, first.lowerBounds)))
    throw new DbError(
      'array_subscript_error',
      'multidimensional arrays must have array expressions with matching dimensions',
    )
  requireDimensions(first.dimensions.length + 1)
  const dimensions = [parts.length, ...first.dimensions]
  return new SqlArray(
    element,
    dimensions,
    [1, ...first.lowerBounds],
    parts.flatMap((p) => p.items),
  )
}

export function compileRow(scope: PlanScope, expr: Expr & { kind: 'row' }, sub: Build): Node {
  const evals = expr.items.map((e) => sub(e).eval)
  const types = expr.items.map((e): Type => equalityType(scope, e))
  const names = expr.names
  return {
    eval: (x) =>
      new SqlRecord(
        types,
        evals.map((e) => e(x)),
        names,
      ),
  }
}

/** A record whose fields are known only now as a row of the type. Those of other types go by way of their text. */
export function recordAs(to: CompositeType, { types, values }: SqlRecord, context: TypeContext): SqlRecord {
  if (values.length !== to.fields.length)
    throw new DbError('cannot_coerce', `cannot cast type record to ${to.name}`, {
      detail: `Input has too ${values.length < to.fields.length ? 'few' : 'many'} columns.`,
    })
  return to.row(
    to.fields.map(({ type, typmod }, i) =>
      values[i] === null || (types[i].oid === type.oid && typmod < 0)
        ? values[i]
        : type.parse(types[i].format(values[i], context), typmod, context),
    ),
  )
}

export function compileField(_scope: PlanScope, expr: Expr & { kind: 'field' }, sub: Build): Node {
  if (expr.arg.kind === 'row') return sub(expr.arg.items[expr.field])
  const a = sub(expr.arg).eval
  const { field } = expr
  return {
    eval: (x) => {
      const v = a(x)
      return v === null ? null : (v.values[field] ?? null)
    },
  }
}

export function compileSubscript(scope: PlanScope, expr: Expr & { kind: 'subscript' }, sub: Build): Node {
  const arg = sub(expr.arg).eval
  const upper = expr.upper.map((e) => (e === undefined || e === null ? undefined : sub(e).eval))
  const lower = expr.lower.map((e) => (e === undefined || e === null ? undefined : sub(e).eval))
  const container = baseType(scope.builder.context, expr.arg.type)
  if (container === jsonbOid) return jsonbSubscript(expr, arg, upper as Eval[], sub)
  if (container === hstoreOid) return hstoreSubscript(expr, arg, upper[0]!, sub)
  if (container === pointOid || container === boxOid)
    return { eval: (x) => componentOf(arg(x), container === boxOid, upper[0]!(x)) }
  const element = typeOf(scope, container).element
  if (expr.assign !== undefined) {
    const value = sub(expr.assign).eval
    if (expr.slice) {
      return {
        eval: (x) =>
          setSlice(
            element,
            arg(x),
            lower.map((l) => l?.(x)),
            upper.map((u) => u?.(x)),
            value(x),
          ),
      }
    }
    return {
      eval: (x) =>
        setElement(
          element,
          arg(x),
          upper.map((u) => u!(x)),
          value(x),
        ),
    }
  }
  if (expr.slice) {
    return {
      eval: (x) => {
        const v = arg(x)
        if (v === null) return null
        if (typeof v === 'string')
          throw new DbError('feature_not_supported', 'slices of fixed-length arrays not implemented')
        const lo = lower.map((l) => (l === undefined ? undefined : l(x)))
        const hi = upper.map((u) => (u === undefined ? undefined : u(x)))
        if (lo.includes(null) || hi.includes(null)) return null
        return slice(v, lo, hi)
      },
    }
  }
  if (upper.length === 1) {
    const u = upper[0]!
    return {
      eval: (x) => {
        const v = arg(x) as SqlArray | string | null
        if (v === null) return null
        const i = u(x)
        // A name is an array of characters, counted from 0; so is a domain over it.
        if (typeof v === 'string') return v[i ?? -1] ?? null
        if (i === null || v.dimensions.length !== 1) return null
        return v.items[i - v.lowerBounds[0]] ?? null
      },
    }
  }
  return {
    eval: (x) => {
      const v = arg(x)
      return v === null
        ? null
        : element1(
            v,
            upper.map((u) => u!(x)),
          )
    },
  }
}

function element1(v: SqlArray, at: readonly Value[]): Value {
  if (typeof v === 'string' || at.includes(null) || at.length !== v.dimensions.length) return null
  let offset = 0
  for (let d = 0; d < at.length; d++) {
    const i = at[d] - v.lowerBounds[d]
    if (i < 0 || i >= v.dimensions[d]) return null
    offset = offset * v.dimensions[d] + i
  }
  return v.items[offset]
}

function slice(v: SqlArray, lower: readonly (number | undefined)[], upper: readonly (number | undefined)[]): Value {
  const n = v.dimensions.length
  if (n === 0 || lower.length > n) return arrayOf(v.elementOid, [])
  const from: number[] = []
  const to: number[] = []
  for (let d = 0; d < n; d++) {
    const first = v.lowerBounds[d]
    const last = first + v.dimensions[d] - 1
    from.push(Math.max(lower[d] ?? first, first) - first)
    to.push(Math.min(upper[d] ?? last, last) - first)
    if (from[d] > to[d]) return arrayOf(v.elementOid, [])
  }
  const items: Value[] = []
  const walk = (d: number, offset: number): void => {
    for (let i = from[d]; i <= to[d]; i++) {
      const at = offset * v.dimensions[d] + i
      if (d === n - 1) items.push(v.items[at])
      else walk(d + 1, at)
    }
  }
  walk(0, 0)
  return new SqlArray(
    v.elementOid,
    from.map((f, d) => to[d] - f + 1),
    from.map(() => 1),
    items,
  )
}

/** An array with one element changed; it grows to hold it. */
function setElement(element: number, v: SqlArray | null, at: readonly Value[], value: Value): Value {
  if (at.includes(null)) throw new DbError('null_value_not_allowed', 'array subscript in assignment must not be null')
  if (v === null || v.dimensions.length === 0)
    return new SqlArray(
      element,
      at.map(() => 1),
      at as number[],
      [value],
    )
  if (at.length !== v.dimensions.length) throw new DbError('array_subscript_error', 'wrong number of array subscripts')
  if (at.length > 1) {
    const copy = [...v.items]
    let offset = 0
    for (let d = 0; d < at.length; d++) {
      const i = at[d] - v.lowerBounds[d]
      if (i < 0 || i >= v.dimensions[d]) throw new DbError('array_subscript_error', 'array subscript out of range')
      offset = offset * v.dimensions[d] + i
    }
    copy[offset] = value
    return new SqlArray(element, v.dimensions, v.lowerBounds, copy)
  }
  const low = Math.min(v.lowerBounds[0], at[0])
  const high = Math.max(v.lowerBounds[0] + v.dimensions[0] - 1, at[0])
  const items = filledItems(high - low + 1, null)
  v.items.forEach((item, i) => {
    items[v.lowerBounds[0] - low + i] = item
  })
  items[at[0] - low] = value
  return new SqlArray(element, [items.length], [low], items)
}

/**
 * An array with a slice replaced by the first elements of another; one of a single dimension grows to hold it. Bounds that
 * are left out are the array's (PostgreSQL manual, Modifying Arrays).
 */
function setSlice(
  element: number,
  v: SqlArray | null,
  lower: readonly (number | null | undefined)[],
  upper: readonly (number | null | undefined)[],
  source: SqlArray | null,
): Value {
  const wrong = (message: string) => new DbError('array_subscript_error', message)
  if (lower.includes(null) || upper.includes(null))
    throw new DbError('null_value_not_allowed', 'array subscript in assignment must not be null')
  if (source === null) return v
  const whole = v ?? arrayOf(element, [])
  const empty = whole.dimensions.length === 0
  if (empty && (lower.includes(undefined) || upper.includes(undefined)))
    throw new DbError('array_subscript_error', 'array slice subscript must provide both boundaries', {
      detail: 'When assigning to a slice of an empty array value, slice boundaries must be fully specified.',
    })
  if (!empty && lower.length > whole.dimensions.length) throw wrong('wrong number of array subscripts')
  const lowest = empty ? (lower as number[]) : whole.lowerBounds
  const highest = empty ? (upper as number[]) : whole.lowerBounds.map((l, d) => l + whole.dimensions[d] - 1)
  const from = lowest.map((l, d) => lower[d] ?? l)
  const to = highest.map((h, d) => upper[d] ?? h)
  if (from.some((f, d) => f > to[d])) throw wrong('upper bound cannot be less than lower bound')
  const grows = lowest.length === 1
  if (!grows && from.some((f, d) => f < lowest[d] || to[d] > highest[d])) throw wrong('array subscript out of range')
  const count = from.reduce((n, f, d) => n * (to[d] - f + 1), 1)
  if (source.items.length < count) throw wrong('source array too small')
  const low = grows ? [Math.min(lowest[0], from[0])] : lowest
  const dimensions = low.map((l, d) => Math.max(highest[d], to[d]) - l + 1)
  const size = dimensions.reduce((n, d) => n * d, 1)
  const items = filledItems(size, null)
  whole.items.forEach((item, i) => {
    items[(grows ? lowest[0] - low[0] : 0) + i] = item
  })
  let next = 0
  const walk = (d: number, offset: number): void => {
    for (let i = from[d]; i <= to[d]; i++) {
      const at = offset * dimensions[d] + i - low[d]
      if (d === low.length - 1) items[at] = source.items[next++]
      else walk(d + 1, at)
    }
  }
  walk(0, 0)
  return new SqlArray(element, dimensions, low, items)
}

function jsonbSubscript(expr: Expr & { kind: 'subscript' }, arg: Eval, keys: readonly Eval[], sub: Build): Node {
  if (expr.assign !== undefined) {
    const value = sub(expr.assign).eval
    return {
      eval: (x) =>
        setJsonbPath(
          arg(x),
          keys.map((k) => k(x)),
          value(x),
        ),
    }
  }
  return {
    eval: (x) => {
      let v = arg(x)
      for (const k of keys) {
        if (v === null) return null
        const key = k(x)
        if (key === null) return null
        v = member(v, key)
      }
      return v
    },
  }
}

function hstoreSubscript(expr: Expr & { kind: 'subscript' }, arg: Eval, key: Eval, sub: Build): Node {
  if (expr.assign === undefined) {
    return {
      eval: (x) => {
        const pairs = arg(x) as Hstore | null
        const k = key(x)
        return pairs === null || k === null ? null : (pairs.get(k) ?? null)
      },
    }
  }
  const value = sub(expr.assign).eval
  return {
    eval: (x) => {
      const pairs = arg(x) as Hstore | null
      const k = key(x)
      if (k === null) throw new DbError('null_value_not_allowed', 'hstore subscript in assignment must not be null')
      const pair = new Hstore([k], [value(x)])
      return pairs === null ? pair : concatenated(pairs, pair)
    },
  }
}

function member(v: Value, key: string | number): Value {
  if (v instanceof JsonObject) return v.get(String(key)) ?? null
  if (!Array.isArray(v)) return null
  if (typeof key === 'string' && !/^\s*[-+]?\d+$/.test(key)) return null
  const i = Number(key)
  return v[i < 0 ? v.length + i : i] ?? null
}

/** Array operations make any bounds, but an int2vector or oidvector starts at 0. */
export function withVectorBounds(expr: Expr, node: Node): Node {
  if (expr.type !== int2vectorOid && expr.type !== oidvectorOid) return node
  if (expr.kind !== 'array' && expr.kind !== 'func' && !(expr.kind === 'subscript' && expr.assign)) return node
  const convert = (value: SqlArray | null): SqlArray | null => value && asVector(value)
  const constant = node.constant && { constant: { value: convert(node.constant.value) } }
  return { ...node, ...constant, eval: (x) => convert(node.eval(x)), emit: undefined, shape: undefined }
}
