/**
 * How a table is partitioned, and which rows a partition takes, as text: pg_get_partkeydef, the bounds of pg_class and
 * pg_get_partition_constraintdef.
 */

import { collationName, defaultCollation, effectiveCollation } from '../catalog/collations.ts'
import type { PartitionBound, RangeEnd, RelationDescriptor } from '../catalog/descriptors.ts'
import { compareEnds, parseEnd, partitionKeyOf } from '../catalog/partitions.ts'
import { int4Oid, numericOid, textOid, varcharOid } from '../types/oids.ts'
import { plainContext, type Type } from '../types/type.ts'
import type { DeparseContext } from './context.ts'
import { deparserOver, keyColumn } from './definitions.ts'
import { deparse, quoteLiteral } from './expression.ts'

/** LIST (kind). */
export function partitionKey(s: DeparseContext, table: RelationDescriptor): string | null {
  if (table.partitioning === undefined) return null
  const parts = partitionKeyOf(table).map((k, i) => {
    const collation = table.partitioning!.collations?.[i]
    const natural = k.column > 0 ? table.columns[k.column - 1].collation : defaultCollation
    return (
      keyColumn(s, table, k, false) +
      (collation && collation !== effectiveCollation(s.catalog, natural)
        ? ` COLLATE "${collationName(s.catalog, collation)}"`
        : '')
    )
  })
  return `${table.partitioning.strategy.toUpperCase()} (${parts.join(', ')})`
}

/** FOR VALUES IN ('a', 'b'). */
export function partitionBound(s: DeparseContext, part: RelationDescriptor): string | null {
  if (part.partitionOf === undefined) return null
  const { parent, bound } = part.partitionOf
  const table = s.catalog.relationOf(parent)
  const types = partitionKeyOf(table).map((k) => s.types.types.type(k.expr.type))
  const value = (text: string | null, i: number): string => {
    if (text === null) return 'NULL'
    const { oid } = types[i]
    if ((oid === int4Oid || oid === numericOid) && /^[\d.]+$/.test(text)) return text
    return quoteLiteral(types[i].format(types[i].parse(text, -1, s.types), s.types))
  }
  const ends = (list: readonly RangeEnd[]) =>
    list.map((e, i) => (e === -1 ? 'MINVALUE' : e === 1 ? 'MAXVALUE' : value(e, i))).join(', ')
  switch (bound.kind) {
    case 'default':
      return 'DEFAULT'
    case 'list':
      return `FOR VALUES IN (${bound.values.map((v) => value(v, 0)).join(', ')})`
    case 'range':
      return `FOR VALUES FROM (${ends(bound.from)}) TO (${ends(bound.to)})`
    case 'hash':
      return `FOR VALUES WITH (modulus ${bound.modulus}, remainder ${bound.remainder})`
  }
}

/** What the rows of a partition have in common, by all tables that it is in. */
export function partitionConstraint(s: DeparseContext, part: RelationDescriptor): string | null {
  const found = boundsAbove(s, part)
  return found.length === 0 ? null : all(found)
}

function boundsAbove(s: DeparseContext, part: RelationDescriptor): string[] {
  if (part.partitionOf === undefined) return []
  const parent = s.catalog.relationOf(part.partitionOf.parent)
  const { bound } = part.partitionOf
  return [...boundsAbove(s, parent), ...new BoundText(s, parent).conditions(bound)]
}

const all = (list: readonly string[]) => (list.length === 1 ? list[0] : `(${list.join(' AND ')})`)
const any = (list: readonly string[]) => (list.length === 1 ? list[0] : `(${list.join(' OR ')})`)

/** Bounds of one table's partitions as conditions over its key. */
class BoundText {
  readonly #session: DeparseContext
  readonly #table: RelationDescriptor
  readonly #keys: readonly { readonly text: string; readonly type: Type }[]

  constructor(s: DeparseContext, table: RelationDescriptor) {
    this.#session = s
    this.#table = table
    this.#keys = partitionKeyOf(table).map((k) => {
      const text = deparse(deparserOver(s, table, false), k.expr)
      // Operators of varchar are those of text.
      return k.expr.type === varcharOid
        ? { text: `(${text})::text`, type: s.types.types.type(textOid) }
        : { text, type: s.types.types.type(k.expr.type) }
    })
  }

  #value(text: string, i: number): string {
    const { oid } = this.#keys[i].type
    return deparse(deparserOver(this.#session, undefined, false), { kind: 'const', text, type: oid, typmod: -1 })
  }

  conditions(bound: PartitionBound): string[] {
    const table = this.#table
    switch (bound.kind) {
      case 'default':
        return this.#elsewhere()
      case 'hash':
        return [
          `satisfies_hash_partition('${table.oid}'::oid, ${bound.modulus}, ${bound.remainder}, ${this.#keys.map((k) => k.text).join(', ')})`,
        ]
      case 'list':
        return this.#among(bound.values)
      case 'range':
        return [...this.#given(), ...this.#between(bound.from, bound.to)]
    }
  }

  #given(): string[] {
    return this.#keys.map((k) => `(${k.text} IS NOT NULL)`)
  }

  #among(values: readonly (string | null)[]): string[] {
    const [{ text }] = this.#keys
    const given = values.filter((v) => v !== null).map((v) => this.#value(v, 0))
    const equal =
      given.length === 0
        ? []
        : [given.length === 1 ? `(${text} = ${given[0]})` : `(${text} = ANY (ARRAY[${given.join(', ')}]))`]
    return values.includes(null) ? [any([`(${text} IS NULL)`, ...equal])] : [`(${text} IS NOT NULL)`, ...equal]
  }

  /** What no other partition takes. */
  #elsewhere(): string[] {
    const { catalog, types } = this.#session
    const bounds = this.#table
      .partitioning!.parts.map((oid) => catalog.relationOf(oid).partitionOf!.bound)
      .filter((b) => b.kind !== 'default')
    if (bounds.length === 0) return []
    const all_ = this.#keys.map((k) => k.type)
    const ranges = bounds.filter((b) => b.kind === 'range')
    if (ranges.length > 0) {
      const ends = (b: (typeof ranges)[number]) => b.from.map((e, i) => parseEnd(all_[i], e, types))
      const taken = ranges
        .toSorted((a, b) => compareEnds(all_, ends(a), ends(b)))
        .map((b) => all(this.#between(b.from, b.to)))
      return [`(NOT ${all([...this.#given(), any(taken)])})`]
    }
    const [{ type }] = this.#keys
    const values = bounds.flatMap((b) => (b.kind === 'list' ? b.values : []))
    const parsed = (v: string) => type.parse(v, -1, plainContext(types))
    const sorted = values.filter((v) => v !== null).toSorted((a, b) => type.compare(parsed(a), parsed(b)))
    return [`(NOT ${all(this.#among(values.includes(null) ? [...sorted, null] : sorted))})`]
  }

  /**
   * from ≤ key < to, column by column: what both have in common is equal; then a ≥ 1, or of several columns
   * (a > 1) OR ((a = 1) AND (b ≥ 2)).
   */
  #between(from: readonly RangeEnd[], to: readonly RangeEnd[]): string[] {
    const shared = from.findIndex((e, i) => typeof e === 'number' || e !== to[i])
    const start = shared < 0 ? from.length : shared
    const test = (i: number, operator: string, end: RangeEnd) =>
      `(${this.#keys[i].text} ${operator} ${this.#value(end as string, i)})`
    const side = (ends: readonly RangeEnd[], strict: string, last: string, inclusiveBefore: RangeEnd): string[] => {
      const arms: string[] = []
      for (let i = start; i < ends.length && typeof ends[i] === 'string'; i++) {
        const operator = i === ends.length - 1 ? last : ends[i + 1] === inclusiveBefore ? `${strict}=` : strict
        const equal = ends.slice(start, i).map((e, j) => test(start + j, '=', e))
        arms.push(all([...equal, test(i, operator, ends[i])]))
      }
      return arms.length === 0 ? [] : [any(arms)]
    }
    const equal = from.slice(0, start).map((e, i) => test(i, '=', e))
    return [...equal, ...side(from, '>', '>=', -1), ...side(to, '<', '<', 1)]
  }
}
