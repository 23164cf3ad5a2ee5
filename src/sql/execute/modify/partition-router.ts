/**
 * Which partition a row goes to, and which may hold the rows that a query asks for.
 *
 *   list     a value is of one partition, or of the default one
 *   range    from ≤ key < to, compared column by column; NULL is for the default partition
 *   hash     the key's hash modulo the partition's modulus is its remainder; hashes are PostgreSQL's
 *
 * Not here: the rows themselves (member-change.ts, plan/paths/member-paths.ts).
 */
import { DbError } from '../../../base/index.ts'
import { columnsOf, exprKey } from '../../bind/scope.ts'
import { quoteIdentifier } from '../../bind/type-name.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import type { PartitionBound, RangeEnd, RelationDescriptor } from '../../catalog/descriptors.ts'
import {
  ancestorsOf,
  compareEnds,
  type End,
  parseEnd,
  partitionKeyOf,
  partitionKeyTypes,
} from '../../catalog/partitions.ts'
import { isRegional } from '../../catalog/regional-tables.ts'
import { hashCode } from '../../functions/hash.ts'
import type { Expr } from '../../query.ts'
import { plainContext, type Type, type TypeContext, type Value } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import { type ColumnTest, RangePruning } from './range-pruning.ts'

/** The columns that decide where a table's rows go. */
export function readByKey(table: RelationDescriptor): number[] {
  return partitionKeyOf(table).flatMap((k) => columnsOf(k.expr))
}

/** The strategy of a test for IS NULL. */
export const isNullStrategy = 0

/** A query's condition on a part of the key. */
export interface KeyTest extends ColumnTest {
  /** `exprKey` of the part: partitions may be divided by it again. */
  readonly part: string
}

/** An expression of a partition key over a row's values, by attribute number − 1. May be suspended. */
export interface ComputedKey {
  value(x: Execution, values: readonly Value[]): Value
  /** As error details show it. */
  text(): string
}
export type KeyCompiler = (table: RelationDescriptor, expr: Expr) => ComputedKey

interface Part {
  readonly table: RelationDescriptor
  readonly bound: PartitionBound
  readonly below: PartitionRouter | undefined
  readonly values: readonly Value[]
  readonly from: readonly End[]
  readonly to: readonly End[]
}

/** Hash functions by type. */
const hashes: Readonly<Record<number, string>> = {
  16: 'hashint4extended',
  18: 'hashcharextended',
  19: 'hashnameextended',
  20: 'hashint8extended',
  21: 'hashint2extended',
  23: 'hashint4extended',
  25: 'hashtextextended',
  26: 'hashoidextended',
  700: 'hashfloat4extended',
  701: 'hashfloat8extended',
  1042: 'hashbpcharextended',
  1043: 'hashtextextended',
  1082: 'hashint4extended',
  1114: 'timestamp_hash_extended',
  1184: 'timestamp_hash_extended',
  2950: 'uuid_hash_extended',
}
const hashSeed = 0x7a5b22367996dcfdn

/** Raises feature_not_supported for a type that partitions cannot be told apart by. */
export function requireHash(type: Type): void {
  if (hashes[type.oid] === undefined)
    throw new DbError('feature_not_supported', `hash partitioning by type ${type.name} is not supported`)
}

/** compute_partition_hash_value: NULLs leave the hash as it is. */
export function partitionHash(types: readonly Type[], key: readonly Value[]): bigint {
  let hash = 0n
  types.forEach((type, i) => {
    if (key[i] === null || key[i] === undefined) return
    const own = BigInt.asUintN(64, BigInt(hashCode[hashes[type.oid]](key[i], hashSeed)))
    hash ^= BigInt.asUintN(64, own + 0x49a0f4dd15e5a8e3n + (hash << 54n) + (hash >> 7n))
  })
  return hash
}

export class PartitionRouter {
  readonly table: RelationDescriptor
  readonly #context: TypeContext
  readonly #schema: string | undefined
  readonly #types: readonly Type[]
  readonly #names: readonly string[]
  readonly #computed: readonly (ComputedKey | undefined)[]
  /** But the default one; of ranges in their order. */
  readonly #parts: readonly Part[]
  readonly #default: Part | undefined
  readonly #byValue = new Map<unknown, Part>()
  #ranges: RangePruning<Part> | undefined

  /** @param compile makes what `leafOf` computes; without it partitions are only looked for by values that are given. */
  constructor(catalog: Catalog, table: RelationDescriptor, context: TypeContext, compile?: KeyCompiler) {
    this.table = table
    this.#context = context
    this.#schema = catalog.schema(table.schema)?.name
    const { parts, strategy } = table.partitioning!
    const key = partitionKeyOf(table)
    const types = partitionKeyTypes(catalog, context.types, table)
    this.#types = types
    this.#computed = key.map((k) => (k.column > 0 ? undefined : compile?.(table, k.expr)))
    this.#names = key.map((k) => exprKey(k.expr))
    const all = parts.map((oid): Part => {
      const part = catalog.relationOf(oid)
      const { bound } = part.partitionOf!
      const ends = (list: readonly RangeEnd[]) => list.map((e, i) => parseEnd(types[i], e, context))
      return {
        table: part,
        bound,
        below: part.partitioning === undefined ? undefined : new PartitionRouter(catalog, part, context, compile),
        values:
          bound.kind === 'list'
            ? bound.values.map((v) => (v === null ? null : types[0].parse(v, -1, plainContext(context))))
            : [],
        from: bound.kind === 'range' ? ends(bound.from) : [],
        to: bound.kind === 'range' ? ends(bound.to) : [],
      }
    })
    this.#default = all.find((p) => p.bound.kind === 'default')
    this.#parts = all.filter((p) => p !== this.#default)
    if (strategy === 'range') this.#parts = this.#parts.toSorted((a, b) => compareEnds(types, a.from, b.from))
    for (const part of this.#parts) for (const v of part.values) this.#byValue.set(this.#keyOf(v), part)
  }

  #keyOf(value: Value): unknown {
    return value === null || value === undefined ? null : this.#types[0].key(value)
  }

  /** The key of a row with the values, by attribute number − 1. */
  keyOf(x: Execution, values: readonly Value[]): Value[] {
    return this.table.partitioning!.columns.map((c, i) =>
      c > 0 ? (values[c - 1] ?? null) : this.#computed[i]!.value(x, values),
    )
  }

  /** The table that a row is in if it is there, by the values of a unique key: that has all columns which divide the table. */
  find(values: readonly Value[]): RelationDescriptor | undefined {
    const part = this.partOf(this.table.partitioning!.columns.map((c) => values[c - 1] ?? null))
    return part?.below === undefined ? part?.table : part.below.find(values)
  }

  /** The table that a row goes into. Raises check_violation when there is none. May be suspended. */
  leafOf(x: Execution, values: readonly Value[]): RelationDescriptor {
    const key = this.keyOf(x, values)
    const part = this.partOf(key)
    if (part !== undefined) return part.below === undefined ? part.table : part.below.leafOf(x, values)
    const { columns, name, partitioning } = this.table
    const names = partitioning!.columns.map((c, i) =>
      c > 0 ? quoteIdentifier(columns[c - 1].name) : this.#computed[i]!.text(),
    )
    throw new DbError('check_violation', `no partition of relation "${name}" found for row`, {
      detail: `Partition key of the failing row contains (${names.join(', ')}) = (${key.map((v, i) => this.#text(v, i)).join(', ')}).`,
      schema: this.#schema,
      table: name,
    })
  }

  #text(value: Value, i: number): string {
    return value === null ? 'null' : this.#types[i].format(value, this.#context)
  }

  /** The partition that rows with the key belong to. */
  partOf(key: readonly Value[]): Part | undefined {
    switch (this.table.partitioning!.strategy) {
      case 'list':
        return this.#byValue.get(this.#keyOf(key[0])) ?? this.#default
      case 'hash': {
        const hash = partitionHash(this.#types, key)
        return this.#parts.find(({ bound: b }) => b.kind === 'hash' && hash % BigInt(b.modulus) === BigInt(b.remainder))
      }
      case 'range': {
        if (key.includes(null)) return this.#default
        const at = key.map((value): End => ({ infinite: 0, value }))
        let low = 0
        let high = this.#parts.length
        // The last partition that begins at the key or before it.
        while (low < high) {
          const middle = (low + high) >> 1
          if (compareEnds(this.#types, this.#parts[middle].from, at) <= 0) low = middle + 1
          else high = middle
        }
        const found = this.#parts[low - 1]
        return found !== undefined && compareEnds(this.#types, at, found.to) < 0 ? found : this.#default
      }
    }
  }

  /** Returns the leaf partitions that may hold rows that pass the tests. More tests never return more leaves. */
  leavesFor(tests: readonly KeyTest[]): RelationDescriptor[] {
    const own = this.#names.map((name) =>
      tests.flatMap(({ part, strategy, values }) =>
        part === name && strategy !== isNullStrategy
          ? [{ strategy, values: values.filter((value) => value !== null) }]
          : [],
      ),
    )
    const isNull = tests.some(({ part, strategy }) => strategy === isNullStrategy && this.#names.includes(part))
    // A NULL in any column of a range key belongs to the default partition.
    const isKnown = isNull && (this.#names.length === 1 || this.table.partitioning!.strategy === 'range')
    const matching = this.#matching(own).filter((part) => !isKnown || part === this.partOf([null]))
    return matching.flatMap((p) => (p.below === undefined ? [p.table] : p.below.leavesFor(tests)))
  }

  /** @param tests by key column, without NULL values */
  #matching(tests: readonly (readonly ColumnTest[])[]): readonly Part[] {
    const { strategy } = this.table.partitioning!
    const candidates = tests.map((ofColumn, i) => candidatesOf(this.#types[i], ofColumn))
    if (candidates.some((values) => values?.length === 0)) return []
    if (strategy === 'range')
      return (this.#ranges ??= new RangePruning(this.#types, this.#parts)).matching(tests, this.#default)
    if (candidates.every((values) => values?.length === 1)) {
      const only = this.partOf(candidates.map((values) => values![0]))
      return only === undefined ? [] : [only]
    }
    if (strategy === 'hash' && (candidates.length > 1 || candidates[0] === undefined)) return this.#parts
    const all = this.#default === undefined ? this.#parts : [...this.#parts, this.#default]
    const listed = candidates[0] && new Set(candidates[0].map((value) => this.partOf([value])))
    if (listed !== undefined) return all.filter((part) => listed.has(part))
    const [type] = this.#types
    return all.filter(
      (part) => part === this.#default || tests[0].every((test) => part.values.some((v) => passes(type, v, test))),
    )
  }
}

function passes(type: Type, value: Value, { strategy, values }: ColumnTest): boolean {
  if (value === null) return false
  return values.some((other) => {
    const order = type.compare(value, other)
    return order < 0 ? strategy < 3 : order > 0 ? strategy > 3 : strategy > 1 && strategy < 5
  })
}

/** Returns the values that pass all tests of a column, or undefined if the tests do not list them. */
function candidatesOf(type: Type, tests: readonly ColumnTest[]): readonly Value[] | undefined {
  const listing = tests.find(({ strategy, values }) => strategy === 3 || values.length === 0)
  let values = listing?.values
  for (const test of tests) {
    if (test === listing || values === undefined) continue
    const keys = test.strategy === 3 && type.hashable ? new Set(test.values.map((v) => type.key(v))) : undefined
    values = values.filter((value) => keys?.has(type.key(value)) ?? passes(type, value, test))
  }
  return values
}

/** Whether rows belong in a partition, by what it is a part of; undefined when it is none. */
export function partitionTest(
  catalog: Catalog,
  table: RelationDescriptor,
  context: TypeContext,
  compile: KeyCompiler,
): ((x: Execution, values: readonly Value[]) => boolean) | undefined {
  if (table.partitionOf === undefined) return undefined
  const parent = catalog.relationOf(table.partitionOf.parent)
  const router = new PartitionRouter(catalog, parent, context, compile)
  const above = partitionTest(catalog, parent, context, compile)
  return (x, values) => router.partOf(router.keyOf(x, values))?.table.oid === table.oid && (above?.(x, values) ?? true)
}

/** Returns the key columns of a partition's ancestors. Undefined if a key has an expression, or the table is regional. */
export function keyColumnsAbove(catalog: Catalog, table: RelationDescriptor): number[] | undefined {
  const columns = ancestorsOf(catalog, table).flatMap(({ partitioning }) => partitioning!.columns)
  return columns.includes(0) || isRegional(catalog, table) ? undefined : columns
}
