/**
 * The values in descriptors: constants, missing values and partition bounds. Their text means the same in every session and
 * after every rename: times are in UTC and ISO style, and reg* values are OIDs, also inside arrays and rows.
 */

import type { Expr } from '../query.ts'
import { RegType } from '../types/catalog-types.ts'
import { MultirangeType } from '../types/container/multirange.ts'
import { RangeType } from '../types/container/range.ts'
import { CompositeType } from '../types/container/record.ts'
import { plainContext, type Type, type TypeContext, type TypeLookup } from '../types/type.ts'
import type { Catalog } from './catalog.ts'
import type { Column, Descriptor, RelationDescriptor } from './descriptors.ts'
import { mapTree } from './tree.ts'

export function storedContext(types: TypeContext): TypeContext {
  const names: TypeContext['names'] = {
    lookup: (kind, text) => types.names.lookup(kind, text),
    display: (_, oid) => String(oid),
  }
  return { ...plainContext(types), names, padsRows: true }
}

/** Whether a type, or one that it is made of, passes the test. */
export function hasPart(types: TypeLookup, oid: number, test: (type: Type) => boolean): boolean {
  const type = types.type(oid)
  if (test(type)) return true
  if (type instanceof CompositeType) return type.fields.some((field) => hasPart(types, field.type.oid, test))
  if (type instanceof RangeType) return hasPart(types, type.subtype.oid, test)
  if (type instanceof MultirangeType) return hasPart(types, type.range.oid, test)
  const inner = type.kind === 'd' ? type.base : type.category === 'A' ? type.element : 0
  return inner !== 0 && hasPart(types, inner, test)
}

/** `Type.hashable` does not look into a row's fields. */
export const hasKeys = (types: TypeLookup, oid: number): boolean => !hasPart(types, oid, (part) => !part.hashable)

export const isObjectName = (type: Type): boolean => type instanceof RegType
const dependsOnSession = (type: Type): boolean => isObjectName(type) || 'DTCE'.includes(type.category)

/** Returns a bound tree as a descriptor holds it, without text positions. Throws for an invalid constant. */
export function withStoredConstants<T>(types: TypeContext, tree: T): T {
  const [written, plain] = [{ ...types, checkDomain: undefined }, storedContext(types)]
  return JSON.parse(
    JSON.stringify(tree, (key, e: Expr | undefined) => {
      if (key === 'at') return undefined
      if (e?.kind !== 'const' || e.text === undefined || !hasPart(types.types, e.type, dependsOnSession)) return e
      const type = types.types.type(e.type)
      return { ...e, text: type.format(type.parse(e.text, e.typmod, written), plain) }
    }),
  )
}

/** Converts every value in a descriptor. Returns the descriptor itself if none changes. */
export function mapConstants<D extends Descriptor>(
  catalog: Catalog,
  descriptor: D,
  convert: (type: number, text: string) => string,
): D {
  const converted = (node: object, key: string, type: number, before: string | undefined): object => {
    const text = before === undefined ? before : convert(type, before)
    return text === before ? node : { ...node, [key]: text }
  }
  return mapTree(descriptor, (node) => {
    const [e, column, part] = [node as Expr, node as Column, node as NonNullable<RelationDescriptor['partitionOf']>]
    if (e.kind === 'const') return converted(e, 'text', e.type, e.text)
    if (column.dropped === false) return converted(column, 'missing', column.type, column.missing)
    const parent = part.bound && catalog.relation(part.parent)
    if (parent?.partitioning === undefined) return node
    const exprs = [...(parent.partitioning.exprs ?? [])]
    const key = parent.partitioning.columns.map((n) => (n === 0 ? exprs.shift()! : parent.columns[n - 1]).type)
    const one = <T>(value: T | string, i: number) => (typeof value === 'string' ? convert(key[i], value) : value)
    let { bound } = part
    if (bound.kind === 'list') bound = { ...bound, values: bound.values.map((value) => one(value, 0)) }
    if (bound.kind === 'range') bound = { ...bound, from: bound.from.map(one), to: bound.to.map(one) }
    return JSON.stringify(bound) === JSON.stringify(part.bound) ? part : { ...part, bound }
  })
}
