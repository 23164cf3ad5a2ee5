/** Turns the rows of INSERT, COPY, UPDATE and DELETE into mutations. It takes no locks. */

import { probe, requireOrderingThread, sameBytes } from '../../base/index.ts'
import { ttlMicros } from '../../models/ttl/time-to-live.ts'
import {
  assignment,
  deletion,
  increment,
  insertion,
  insertionUntil,
  keyName,
  type Mutation,
  noBytes,
  type Part,
  renewal,
  replacement,
  seed,
  update,
} from '../../replication/quorum/index.ts'
import { awaited } from '../../sql/execute/awaited.ts'
import type { Execution } from '../../sql/execute/execution.ts'
import type { ConflictingRow, WriterOptions, Writing } from '../../sql/execute/modify/row-writer.ts'
import { type RacingUpdate, SeedingWriter } from '../../sql/execute/modify/seeding-writer.ts'
import { isDry, requireRealRun } from '../../sql/execute/speculation.ts'
import { ownerColumns } from '../../sql/plan/row-security.ts'
import type { Query } from '../../sql/query.ts'
import type { Value } from '../../sql/types/type.ts'
import { fillCounter } from '../counters.ts'
import { PolicyGuards } from './policy-guards.ts'
import { PrefetchedLookups } from './prefetched-lookups.ts'
import { quorumSession } from './quorum-session.ts'
import { RowCodec } from './row-codec.ts'
import { RowReader } from './row-reader.ts'
import { keyUpdate, unsupported } from './statement-rules.ts'

export class QuorumWriter extends SeedingWriter {
  readonly #codec: RowCodec
  #ttlMicros: number | undefined
  /** Whether a join may bring a row more than once. */
  readonly #joins: boolean
  /** The columns of the statement's SET list. */
  readonly #assigned: readonly number[]
  /** The table's owner columns (policy-guards.ts), and those that the role's policies test. */
  readonly #owners: readonly number[]
  readonly #tested: readonly number[]
  /** The result of the last `findConflict`. */
  #found: Value[] | undefined
  #foundExpires = false

  constructor(options: WriterOptions, query?: Query) {
    super({ ...options, indexes: [], unordered: [] })
    this.#codec = new RowCodec(options.access)
    this.#joins = query !== undefined && query.command !== 'insert' && query.from.length > 1
    this.#assigned = (query?.command === 'update' ? query.modify : query?.modify?.conflict)?.columns ?? []
    this.#owners = ownerColumns(options.access.descriptor)
    this.#tested = this.#owners.filter((column) => options.policyColumns?.includes(column))
  }

  override get locks(): boolean {
    return false
  }

  override get appendable(): boolean {
    return false
  }

  override complete(x: Execution, values: Value[], before?: readonly Value[]): void {
    for (const column of this.#codec.table.counters)
      fillCounter(this.options.access.descriptor, column, values, before, this.#assigned.includes(column))
    super.complete(x, values)
  }

  override keyOf(_x: Execution, values: readonly Value[]): Uint8Array {
    const codec = this.#codec
    const key = codec.rowKey(codec.table.key.map((column) => values[column - 1]))
    codec.checkKey(key)
    return key
  }

  override wrote(x: Execution, key: Uint8Array): boolean {
    return (
      !this.#deletesRange(x) &&
      quorumSession(x.session).writes.lastStatement(this.#storage, keyName(key)) === x.tx.statement
    )
  }

  override *findConflict(
    x: Execution,
    _values: readonly Value[],
    key: Uint8Array,
  ): Writing<ConflictingRow | undefined> {
    requireOrderingThread()
    if (x.tx.isolation === 'serializable')
      throw unsupported(
        `a serializable transaction cannot read quorum table "${this.#name}"`,
        'Use READ COMMITTED, or a consensus table.',
      )
    const session = quorumSession(x.session)
    const reader = new RowReader(session, this.#codec.table, Number.POSITIVE_INFINITY, x.session.clock.wallMicros())
    if (isDry(x) && !x.shared.has(this)) x.shared.set(this, new PrefetchedLookups(reader, false))
    const lookups = x.shared.get(this) as PrefetchedLookups | undefined
    session.writes.track(this.#storage)
    const indexing = isDry(x) ? undefined : session.writes.catchUp(this.#storage)
    if (indexing !== undefined) yield* awaited(x, indexing)
    let rows =
      session.writes.lastStatement(this.#storage, keyName(key)) !== undefined ? undefined : lookups?.rows(x.tx, [key])
    if (rows === undefined) {
      requireRealRun(x)
      x.tx.run.requests++
      rows = (yield* awaited(x, reader.byKeys([key]).next())).value!.rows
    }
    this.#found = rows[0] && this.#codec.values(rows[0].record)
    this.#foundExpires = rows[0]?.record.expires > 0
    return this.#found && { key, index: this.options.access.primary }
  }

  override *conflictingValues(): Writing<Value[] | undefined> {
    return this.#found
  }

  override insert(x: Execution, values: readonly Value[], key: Uint8Array): Writing {
    if (this.#tested.length === 0) return this.#write(x, this.#insertion(x, values, key), values)
    const [codec, cells, lifetime] = [this.#codec, this.#codec.cells(values), this.#lifetime(x, values)]
    const found = this.#found ?? values
    if (
      found === values ||
      [...this.#owners, ...codec.table.counters].some((column) => this.#differs(column, found, values))
    )
      return this.#write(x, replacement(key, cells, lifetime), found)
    // Replacements stay in the record until the floor passes them, but cells merge.
    const columns = codec.table.descriptor.columns.flatMap(({ number, dropped }) => (dropped ? [] : number))
    const parts = this.#changes(
      x,
      key,
      found,
      values,
      columns,
      lifetime > 0 || this.#foundExpires ? lifetime : undefined,
    )
    return this.#write(x, update(key, parts), found)
  }

  override put(x: Execution, values: readonly Value[], key: Uint8Array): void {
    quorumSession(x.session).add(x, this.#insertion(x, values, key))
  }

  #insertion(x: Execution, values: readonly Value[], key: Uint8Array): Mutation {
    const [cells, expiry] = [this.#codec.cells(values), values[this.options.access.descriptor.columns.length]]
    return Number.isFinite(expiry)
      ? insertionUntil(key, cells, expiry)
      : insertion(key, cells, this.#lifetime(x, values))
  }

  override seed(x: Execution, values: readonly Value[], key: Uint8Array, racing?: RacingUpdate): Writing {
    // The policies have tested the proposed row, and not the result of its racing update.
    const unchecked = racing?.columns.find(
      (column) => this.options.policyColumns?.includes(column) && this.#differs(column, values, racing.values),
    )
    if (unchecked !== undefined)
      throw unsupported(
        `an upsert of a new row of "${this.#name}" must give "${this.#nameOf(unchecked)}", which a write policy reads, its proposed value`,
        'Assign the value of EXCLUDED, or insert the row first.',
      )
    const parts = racing === undefined ? [] : this.#changes(x, key, values, racing.values, racing.columns)
    return this.#write(x, update(key, [seed(this.#codec.cells(values), this.#lifetime(x)), ...parts]), values)
  }

  override update(
    x: Execution,
    key: Uint8Array,
    before: readonly Value[],
    values: readonly Value[],
    columns: readonly number[] = [],
  ): Writing {
    return this.#write(x, update(key, this.#changes(x, key, before, values, columns)), before)
  }

  #changes(
    x: Execution,
    key: Uint8Array,
    before: readonly Value[],
    values: readonly Value[],
    columns: readonly number[],
    lifetime: number | undefined = quorumSession(x.session).ttlMicros,
  ): Part[] {
    const session = quorumSession(x.session)
    const codec = this.#codec
    const cells = columns.filter((column) => !codec.table.key.includes(column))
    if (cells.length < columns.length && !sameBytes(this.keyOf(x, values), key)) throw keyUpdate(this.#name)
    const parts = cells.flatMap((column) => {
      const value = values[column - 1] ?? null
      if (codec.table.counters.has(column))
        return increment(
          column,
          BigInt(value) - BigInt(before[column - 1] ?? 0),
          session.newestBase,
          session.oldestShard,
        )
      if (!this.#owners.includes(column)) return assignment(column, value === null ? null : codec.cell(column, value))
      if (!this.#differs(column, before, values)) return []
      throw unsupported(
        `column "${this.#nameOf(column)}" of quorum table "${this.#name}" cannot be updated, because a policy uses it to decide who may change the row`,
        'Replace the whole row with a plain INSERT, or use a consensus table.',
      )
    })
    if (lifetime === undefined) return parts
    const expires = session.busyRows.get(keyName(key))
    if (expires === undefined) return [...parts, renewal(lifetime)]
    // Each renewal stays in the record until the floor passes it, so a busy row gets a tenth more and needs few.
    probe('renewalRounded')
    const [left, rounded] = [expires && expires - x.session.clock.wallMicros(), Math.ceil(1.1 * lifetime)]
    return left >= lifetime && left <= rounded ? parts : [...parts, renewal(rounded)]
  }

  override *delete(x: Execution, key: Uint8Array, values: readonly Value[]): Writing {
    if (!this.#deletesRange(x)) yield* this.#write(x, deletion(key), values)
  }

  /** @param tested the row that the policies have allowed the statement to change */
  *#write(x: Execution, mutation: Mutation, tested: readonly Value[]): Writing {
    const session = quorumSession(x.session)
    if (this.#joins) session.writes.track(this.#storage)
    session.add(x, mutation, this.#tested.length === 0 ? noBytes : this.#guard(x, tested))
    if (session.writes.shouldSpill) yield* awaited(x, session.writes.spill())
  }

  #guard(x: Execution, row: readonly Value[]): Uint8Array {
    const session = quorumSession(x.session)
    if (session.level !== 'quorum' && session.level !== 'all')
      throw unsupported(
        `the write policies of "${this.#name}" cannot be checked at consistency level ${session.level}`,
        'Use the level quorum, or put the tenant or owner in the primary key.',
      )
    if (this.#tested.some((column) => this.#codec.table.counters.has(column)))
      throw unsupported(
        `a write policy of "${this.#name}" reads a counter, which needs coordination`,
        'Keep counters out of its USING condition, or use a consensus table.',
      )
    session.guards ??= new PolicyGuards()
    session.guards.codecs.set(this.#storage, this.#codec)
    return this.#codec.cells(row, this.#tested)
  }

  #differs(column: number, a: readonly Value[], b: readonly Value[]): boolean {
    return !sameBytes(this.#codec.cells(a, [column]), this.#codec.cells(b, [column]))
  }

  #nameOf(column: number): string {
    return this.options.access.descriptor.columns[column - 1].name
  }

  get #storage(): number {
    return this.options.access.descriptor.storage
  }

  /** @param values a row from a dump ends with its expiry */
  #lifetime(x: Execution, values?: readonly Value[]): number {
    const expiry: number | undefined = values?.[this.options.access.descriptor.columns.length]
    if (expiry !== undefined) return Number.isFinite(expiry) ? Math.max(1, expiry - x.session.clock.wallMicros()) : 0
    return (
      quorumSession(x.session).ttlMicros ?? (this.#ttlMicros ??= ttlMicros(this.options.access.descriptor, x.types))
    )
  }

  get #name(): string {
    return this.options.access.descriptor.name
  }

  #deletesRange(x: Execution): boolean {
    const { rangeDelete } = quorumSession(x.session)
    return rangeDelete?.statement === x.tx.statement && rangeDelete.table === this.#storage
  }
}
