/** Turns the rows of INSERT, COPY, UPDATE and DELETE into mutations. It takes no locks. */

import { probe, requireOrderingThread, sameBytes, since } from '../../base/index.ts'
import { ttlMicros } from '../../models/ttl/time-to-live.ts'
import {
  assignment,
  deletion,
  increment,
  insertion,
  keyName,
  type Mutation,
  type Part,
  renewal,
  seed,
  update,
} from '../../replication/quorum/index.ts'
import { awaited } from '../../sql/execute/awaited.ts'
import type { Execution } from '../../sql/execute/execution.ts'
import type { ConflictingRow, WriterOptions, Writing } from '../../sql/execute/modify/row-writer.ts'
import { type RacingUpdate, SeedingWriter } from '../../sql/execute/modify/seeding-writer.ts'
import { isDry, requireRealRun } from '../../sql/execute/speculation.ts'
import type { Query } from '../../sql/query.ts'
import type { Value } from '../../sql/types/type.ts'
import { testedCells } from './policy-guards.ts'
import { PrefetchedLookups } from './prefetched-lookups.ts'
import { quorumSession } from './quorum-session.ts'
import { RowCodec } from './row-codec.ts'
import { RowReader } from './row-reader.ts'
import { keyUpdate, unsupported } from './statement-rules.ts'

export class QuorumWriter extends SeedingWriter {
  readonly #codec: RowCodec
  #ttlMicros: number | undefined
  /** The scans of the table that a statement has if it visits each row once; -1 if a join may repeat a row. */
  readonly #ownScans: number
  /** The result of the last `findConflict`. */
  #found: Value[] | undefined

  constructor(options: WriterOptions, query?: Query) {
    super({ ...options, indexes: [], unordered: [] })
    this.#codec = new RowCodec(options.access)
    const changes = query?.command === 'update' || query?.command === 'delete'
    this.#ownScans = !changes ? 0 : query.from.length === 1 ? 1 : -1
  }

  override get locks(): boolean {
    return false
  }

  override get appendable(): boolean {
    return false
  }

  override complete(x: Execution, values: Value[]): void {
    for (const column of this.#codec.table.counters) values[column - 1] ??= 0
    super.complete(x, values)
  }

  override keyOf(_x: Execution, values: readonly Value[]): Uint8Array {
    const codec = this.#codec
    const key = codec.rowKey(codec.table.key.map((column) => values[column - 1]))
    codec.checkKey(key)
    return key
  }

  override wrote(x: Execution, key: Uint8Array): boolean {
    return !this.#deletesRange(x) && quorumSession(x.session).writes.writtenBy(key, x.tx.statement)
  }

  override *findConflict(
    x: Execution,
    _values: readonly Value[],
    key: Uint8Array,
  ): Writing<ConflictingRow | undefined> {
    requireOrderingThread()
    x.tx.store.versionGate.check('ON CONFLICT on a quorum table', since.quorumUpserts)
    if (x.tx.isolation === 'serializable')
      throw unsupported(
        `a serializable transaction cannot read quorum table "${this.#name}"`,
        'Use READ COMMITTED, or a consensus table.',
      )
    const session = quorumSession(x.session)
    const reader = new RowReader(session, this.#codec.table, Number.POSITIVE_INFINITY, x.session.clock.wallMicros())
    if (isDry(x) && !x.shared.has(this)) x.shared.set(this, new PrefetchedLookups(reader, false))
    const lookups = x.shared.get(this) as PrefetchedLookups | undefined
    let rows = session.writes.has(key) ? undefined : lookups?.rows(x.tx, [key])
    if (rows === undefined) {
      requireRealRun(x)
      x.tx.run.requests++
      rows = (yield* awaited(x, reader.byKeys([key]).next())).value!.rows
    }
    this.#found = rows[0] && this.#codec.values(rows[0].record)
    return this.#found && { key, index: this.options.access.primary }
  }

  override *conflictingValues(): Writing<Value[] | undefined> {
    return this.#found
  }

  override insert(x: Execution, values: readonly Value[], key: Uint8Array): Writing {
    return this.#write(x, insertion(key, this.#codec.cells(values), this.#lifetime(x)), this.#found ?? values)
  }

  override put(x: Execution, values: readonly Value[], key: Uint8Array): void {
    quorumSession(x.session).add(x, insertion(key, this.#codec.cells(values), this.#lifetime(x)))
  }

  override seed(x: Execution, values: readonly Value[], key: Uint8Array, racing?: RacingUpdate): Writing {
    const { counters } = this.#codec.table
    // The racing row may be another tenant's.
    const isGuarded = this.options.policyColumns !== undefined
    if (isGuarded && racing?.columns.some((column) => counters.has(column)))
      throw unsupported(
        `an upsert cannot start a counter of "${this.#name}", whose write policies read columns outside the primary key`,
        'Put the tenant or owner in the primary key, or insert the row first.',
      )
    const parts = racing === undefined || isGuarded ? [] : this.#changes(x, key, values, racing.values, racing.columns)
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
  ): Part[] {
    const session = quorumSession(x.session)
    const codec = this.#codec
    const cells = columns.filter((column) => !codec.table.key.includes(column))
    if (cells.length < columns.length && !sameBytes(this.keyOf(x, values), key)) throw keyUpdate(this.#name)
    const parts = cells.map((column) => {
      const value = values[column - 1] ?? null
      if (!codec.table.counters.has(column))
        return assignment(column, value === null ? null : codec.cell(column, value))
      return increment(column, BigInt(value) - BigInt(before[column - 1] ?? 0), session.newestBase, session.oldestShard)
    })
    const { ttlMicros: lifetime, busyRows } = session
    if (lifetime === undefined) return parts
    x.tx.store.versionGate.check('lattice.ttl in an update', since.quorumUpserts)
    const expires = busyRows.get(keyName(key))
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
    const { policyColumns: columns, access } = this.options
    const [codec, { key }] = [this.#codec, mutation]
    if (columns?.length && session.level !== 'quorum' && session.level !== 'all')
      throw unsupported(
        `the write policies of "${this.#name}" cannot be checked at consistency level ${session.level}`,
        'Use the level quorum, or put the tenant or owner in the primary key.',
      )
    if (columns?.length)
      session.guards.push({
        position: session.writes.length,
        key,
        codec,
        columns,
        tested: testedCells(codec, columns, tested),
      })
    session.add(x, mutation)
    if (!session.shouldFlush(x, access.descriptor.storage, this.#ownScans)) return
    x.shared.delete(this)
    yield* session.flush(x)
  }

  #lifetime(x: Execution): number {
    return (
      quorumSession(x.session).ttlMicros ?? (this.#ttlMicros ??= ttlMicros(this.options.access.descriptor, x.types))
    )
  }

  get #name(): string {
    return this.options.access.descriptor.name
  }

  #deletesRange(x: Execution): boolean {
    const { rangeDelete } = quorumSession(x.session)
    return rangeDelete?.statement === x.tx.statement && rangeDelete.table === this.options.access.descriptor.storage
  }
}
