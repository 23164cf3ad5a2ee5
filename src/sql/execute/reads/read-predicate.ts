/**
 * The predicate of a table scan, in a form that can be tested on a changed row without a session (precision locks: Jordan,
 * Banerjee and Batman, 1981). It may accept more rows than the scan did, but never fewer.
 */
import { knobs } from '../../../base/index.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import type { TypeContext, Value } from '../../types/type.ts'

/** A result of `Type.key`. */
export type Key = string | number | bigint | boolean
/** By attribute number − 1. */
export type Row = readonly Value[]

export class KeySet extends Set<Key> {
  /** False until its source has been read, and once it has outgrown its budget. */
  isKnown = false

  include(key: Key): void {
    if (this.size <= knobs.maxLiveReadKeys) this.add(key)
    this.isKnown = this.size <= knobs.maxLiveReadKeys
  }
}

/** A column, or an immutable expression of columns. */
export interface Operand {
  /** Equal for operands of one table that give equal keys. */
  readonly id: string
  readonly isTime: boolean
  key(row: Row, types: TypeContext): Key | null
}

/** An `arg` is an index into `Opening.args`. */
export type Term =
  | { readonly kind: 'and' | 'or'; readonly terms: readonly Term[] }
  /** A condition that does not read the row. */
  | { readonly kind: 'flag'; readonly arg: number }
  /** Its argument is a key, a `KeySet` or NULL. */
  | { readonly kind: 'equal'; readonly operand: Operand; readonly arg: number }
  /** A condition on one column that only the query can evaluate. Its argument is a `KeySet` of the values that failed it. */
  | { readonly kind: 'unrejected'; readonly operand: Operand; readonly arg: number }
  | {
      readonly kind: 'test'
      readonly args: readonly number[]
      evaluate(row: Row, args: readonly Value[], types: TypeContext): Value
    }

export interface ScannedTable {
  readonly descriptor: RelationDescriptor
  /** Of an inheritance child: the index in its rows of each column of the parent. */
  readonly positions: readonly number[] | undefined
}

/** One table reference of a plan. */
export interface ScanSite {
  /** The builder of that plan. */
  readonly plan: object
  /** The table, or its partitions or children. */
  readonly tables: readonly ScannedTable[]
  /** The attribute numbers that it reads. Undefined if it reads row versions, which every update changes. */
  readonly columns: readonly number[] | undefined
  /** Equal for sites with the same tables, definitions and columns. */
  readonly id: string
  readonly predicate: Term
  /** Set if the scan is ordered. */
  readonly sortsAfter: ((row: Row, last: readonly Value[]) => boolean) | undefined
}

/** One pass of a scan. */
export interface Opening {
  /** The values that parameters, settings, subqueries and outer rows gave to the predicate. Undefined where unknown. */
  readonly args: readonly Value[]
  /** The sort key of the last row, if an ordered scan stopped early. */
  last: readonly Value[] | undefined
}

/** @param readsClock the arguments may depend on the time, so a later run would have others */
export function isKnown(term: Term & { kind: 'equal' }, args: readonly Value[], readsClock: boolean): boolean {
  const value = args[term.arg]
  return value !== undefined && !(readsClock && term.operand.isTime) && (!(value instanceof KeySet) || value.isKnown)
}

/** Throws the errors of the row's expressions. */
export function accepts(
  term: Term,
  row: Row,
  args: readonly Value[],
  readsClock: boolean,
  types: TypeContext,
): boolean {
  switch (term.kind) {
    case 'and':
    case 'or': {
      const decisive = term.kind === 'or'
      for (const part of term.terms) if (accepts(part, row, args, readsClock, types) === decisive) return decisive
      return !decisive
    }
    case 'flag':
      return args[term.arg] === undefined || args[term.arg] === true
    case 'equal': {
      if (!isKnown(term, args, readsClock)) return true
      const [key, value] = [term.operand.key(row, types), args[term.arg]]
      return key !== null && (value instanceof KeySet ? value.has(key) : key === value || Object.is(key, value))
    }
    case 'unrejected':
      return readsClock || args[term.arg]?.has(term.operand.key(row, types)) !== true
    case 'test':
      for (const arg of term.args) if (readsClock || args[arg] === undefined) return true
      return term.evaluate(row, args, types) === true
  }
}
