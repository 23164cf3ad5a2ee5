/**
 * A transaction's uncommitted writes to quorum or local tables, in order. Older ones spill to a temporary file.
 *
 *   │ run │ run │ … │ tail │        a run is a sequence of encoded writes
 *     file            memory
 *
 * Spilled keys stay in memory only for tracked tables, whose rows the transaction may read back or write again.
 */
import { DbError, knobs, partitionPoint, probe } from '../base/index.ts'
import { ByteReader, ByteWriter } from '../encoding/index.ts'
import type { StatementMemory } from '../sql/execute/session.ts'
import { SpillFile, type SpillSpace } from '../storage/index.ts'

type Table = number | string

export interface BufferedWrite {
  readonly table: Table
  readonly key: string
  readonly statement: number
  /** The buffer's length before this write. */
  readonly position: number
}

export interface WriteCodec<T> {
  heapBytes(write: T): number
  encode(write: T, out: ByteWriter): void
  decode(read: ByteReader, position: number): T
}

interface Run {
  readonly start: number
  /** A rollback lowers it. */
  end: number
  readonly firstStatement: number
  readonly tables: ReadonlySet<Table>
  /** The offset of each write, and last the run's length. */
  readonly offsets: Uint32Array
  /** The memory that it keeps. */
  readonly bytes: number
  readonly read: (from: number, to: number) => Promise<Uint8Array>
}

/** The spilled writes of a tracked table. */
interface KeyIndex {
  /** The positions of each key, ascending. */
  readonly keys: Map<string, number | number[]>
  /** Writes below this position are in `keys`. */
  end: number
}

/** Estimate: a Map entry and the header of its key. */
const indexEntryBytes = 56
/** Limit: the capacity of a Map. */
const maxKeys = 2 ** 24
/** Estimate: reading this much more costs as much as another call. */
const gapBytes = 16 * 1024

export class WriteBuffer<T extends BufferedWrite> {
  length = 0
  readonly #session: { readonly memory: StatementMemory; readonly spill: SpillSpace }
  readonly #codec: WriteCodec<T>
  #file: SpillFile | undefined
  #runs: Run[] = []
  #tail: T[] = []
  #tailBytes = 0
  #runBytes = 0
  #reserved = 0
  /** The first `#tailIndexed` writes of the tail. Transactions that only write never need it. */
  readonly #tailByKey = new Map<Table, Map<string, T[]>>()
  #tailIndexed = 0
  /** The first position of each sequence of writes by one statement. */
  readonly #statements: { readonly start: number; readonly statement: number }[] = []
  readonly #touched = new Set<Table>()
  readonly #counts = new Map<Table, number>()
  readonly #tracked = new Map<Table, KeyIndex>()

  constructor(session: { readonly memory: StatementMemory; readonly spill: SpillSpace }, codec: WriteCodec<T>) {
    this.#session = session
    this.#codec = codec
  }

  get shouldSpill(): boolean {
    return this.#tailBytes > knobs.leaderlessSpillBytes
  }

  get hasSpilled(): boolean {
    return this.#runs.length > 0
  }

  /** An upper bound on the rows that the transaction has added to a table. */
  writesTo(table: Table): number {
    return Math.min(this.length, this.#counts.get(table) ?? 0)
  }

  /** Throws out_of_memory. */
  add(write: T): void {
    const { statement, table } = write
    if (this.#statements.at(-1)?.statement !== statement) this.#statements.push({ start: this.length, statement })
    this.#touched.add(table)
    this.#counts.set(table, (this.#counts.get(table) ?? 0) + 1)
    this.#tail.push(write)
    this.length++
    this.#tailBytes += this.#codec.heapBytes(write)
    this.#reserve()
  }

  /** Moves the tail to the file. Without a disk, it stays in memory in its encoded form. Throws disk_full. */
  async spill(): Promise<void> {
    probe('leaderlessWritesSpilled')
    const [writes, out, { spill }] = [this.#tail, new ByteWriter(), this.#session]
    const offsets = new Uint32Array(writes.length + 1)
    for (const [i, write] of writes.entries()) {
      this.#codec.encode(write, out)
      offsets[i + 1] = out.length
    }
    const read = spill.available ? inFile((this.#file ??= new SpillFile(spill)), out.bytes) : inMemory(out.copy())
    const start = writes[0].position
    const firstStatement = writes.reduce((least, { statement }) => Math.min(least, statement), writes[0].statement)
    const tables = new Set(writes.map(({ table }) => table))
    const bytes = offsets.byteLength + (spill.available ? 0 : out.length)
    this.#runs.push({ start, end: this.length, firstStatement, tables, offsets, bytes, read })
    this.#runBytes += bytes
    this.#dropTail()
    for (const [table, index] of this.#tracked) if (index.end === start) this.#index(table, index, writes)
    this.#release()
    this.#reserve()
    await this.#file?.ready()
    this.#file?.check()
  }

  truncate(length: number): void {
    if (length >= this.length) return
    this.length = length
    while (this.#statements.length > 0 && this.#statements.at(-1)!.start >= length) this.#statements.pop()
    while (this.#tail.length > 0 && this.#tail.at(-1)!.position >= length) {
      const write = this.#tail.pop()!
      this.#tailBytes -= this.#codec.heapBytes(write)
      if (this.#tailIndexed <= this.#tail.length) continue
      this.#tailIndexed--
      this.#tailByKey.get(write.table)!.get(write.key)!.pop()
    }
    if (length < this.#spilledEnd) this.#truncateRuns(length)
    this.#release()
  }

  #truncateRuns(length: number): void {
    for (const { start, bytes } of this.#runs) if (start >= length) this.#runBytes -= bytes
    this.#runs = this.#runs.filter(({ start }) => start < length)
    if (this.hasSpilled) this.#runs.at(-1)!.end = length
    for (const index of this.#tracked.values()) {
      index.end = Math.min(index.end, length)
      for (const [key, positions] of index.keys) {
        if (typeof positions !== 'number') while (positions.at(-1)! >= length) positions.pop()
        if ((typeof positions === 'number' ? positions : positions[0]) < length) continue
        index.keys.delete(key)
        this.#runBytes -= indexEntryBytes + key.length
      }
    }
  }

  /** Ends the transaction. The file stays until `reading`, a commit that its session has abandoned, is over. */
  clear(reading?: Promise<unknown>): void {
    if (this.#touched.size + this.#tracked.size === 0) return
    const file = this.#file
    if (file !== undefined) void Promise.allSettled([reading]).then(() => file.close())
    this.#file = undefined
    this.#runs = []
    this.length = this.#statements.length = this.#runBytes = 0
    this.#dropTail()
    this.#touched.clear()
    this.#counts.clear()
    this.#tracked.clear()
    this.#release()
  }

  /** Returns the present writes, in order, as batches that can each be read any number of times. */
  batches(): (() => Promise<T[]>)[] {
    const tail = this.#tail.slice()
    return [...this.#runs.map((run) => this.#read.bind(this, run, run.start, run.end)), async () => tail]
  }

  /** A table's only scan, if it precedes all writes, visits each row once. Any other makes the table tracked. */
  noteScan(table: Table): void {
    if (this.#touched.has(table)) this.track(table)
    this.#touched.add(table)
  }

  track(table: Table): void {
    if (this.#tracked.has(table)) return
    const end = this.#runs.find(({ tables }) => tables.has(table))?.start ?? this.#spilledEnd
    this.#tracked.set(table, { keys: new Map(), end })
  }

  isTracked(table: Table): boolean {
    return this.#tracked.has(table)
  }

  /** Returns a promise if `lastStatement` needs the keys that spilled before the table was tracked. */
  catchUp(table: Table): Promise<void> | undefined {
    const index = this.#tracked.get(table)
    return index === undefined || index.end === this.#spilledEnd ? undefined : this.#catchUp(table, index)
  }

  async #catchUp(table: Table, index: KeyIndex): Promise<void> {
    const isCurrent = (): boolean => this.#tracked.get(table) === index
    while (isCurrent() && index.end < this.#spilledEnd) {
      const [run, from] = [containing(this.#runs, index.end), index.end]
      if (!run.tables.has(table)) index.end = run.end
      else {
        const writes = await this.#read(run, from, run.end)
        if (!isCurrent() || index.end !== from || !this.#runs.includes(run)) continue
        this.#index(table, index, writes.slice(0, run.end - from))
        this.#reserve()
      }
    }
  }

  /** Returns the statement of the key's newest write. It sees the spilled writes only of a table that has caught up. */
  lastStatement(table: Table, key: string): number | undefined {
    if (this.length === 0) return undefined
    const position = this.#inTail(table)?.get(key)?.at(-1)?.position ?? this.#spilled(table, key).at(-1)
    return position === undefined ? undefined : this.#statementAt(position)
  }

  /** Returns the distinct keys that statements before `statement` wrote. */
  async keys(table: Table, statement: number): Promise<string[]> {
    await this.#prepareRead(table, statement)
    const isVisible = (position: number): boolean => this.#statementAt(position) < statement
    const keys: string[] = []
    for (const key of this.#tracked.get(table)?.keys.keys() ?? [])
      if (this.#spilled(table, key).some(isVisible)) keys.push(key)
    for (const [key, writes] of this.#inTail(table) ?? [])
      if (writes.some((write) => write.statement < statement) && !this.#spilled(table, key).some(isVisible))
        keys.push(key)
    return keys
  }

  /** Returns the writes of the keys by statements before `statement`, in order. */
  async load(table: Table, keys: Iterable<string>, statement: number): Promise<Map<string, T[]>> {
    await this.#prepareRead(table, statement)
    const [distinct, tail, runs] = [[...new Set(keys)], this.#inTail(table), this.#runs]
    const newest = distinct.flatMap((key) => tail?.get(key) ?? []).filter((write) => write.statement < statement)
    const positions = distinct
      .flatMap((key) => this.#spilled(table, key))
      .filter((position) => this.#statementAt(position) < statement)
      .sort((a, b) => a - b)
    const writes: T[] = []
    for (const [{ start, offsets, read }, group] of Map.groupBy(positions, (position) => containing(runs, position))) {
      const offsetOf = (i: number): number => offsets[group[i] - start]
      for (let first = 0, end = 1; first < group.length; end++) {
        if (end < group.length && offsetOf(end) - offsetOf(end - 1) < gapBytes) continue
        const from = offsetOf(first)
        const bytes = await read(from, offsets[group[end - 1] - start + 1])
        for (; first < end; first++)
          writes.push(this.#codec.decode(new ByteReader(bytes, offsetOf(first) - from), group[first]))
      }
    }
    return Map.groupBy(writes.concat(newest), ({ key }) => key)
  }

  #prepareRead(table: Table, statement: number): Promise<void> | undefined {
    if (this.#runs.some((run) => run.firstStatement < statement && run.tables.has(table))) this.track(table)
    return this.catchUp(table)
  }

  async #read({ start, offsets, read }: Run, from: number, to: number): Promise<T[]> {
    const reader = new ByteReader(await read(offsets[from - start], offsets[to - start]))
    return Array.from({ length: to - from }, (_, i) => this.#codec.decode(reader, from + i))
  }

  /** @param writes those from `index.end` on */
  #index(table: Table, index: KeyIndex, writes: readonly T[]): void {
    if (index.keys.size + writes.length > maxKeys)
      throw new DbError('program_limit_exceeded', `the transaction has written over ${maxKeys} rows of one table`, {
        hint: 'Write in smaller transactions.',
      })
    for (const { table: own, key, position } of writes) {
      if (own !== table) continue
      const earlier = index.keys.get(key)
      if (typeof earlier === 'object') earlier.push(position)
      else index.keys.set(key, earlier === undefined ? position : [earlier, position])
      if (earlier === undefined) this.#runBytes += indexEntryBytes + key.length
    }
    index.end += writes.length
  }

  get #spilledEnd(): number {
    return this.#runs.at(-1)?.end ?? 0
  }

  #statementAt(position: number): number {
    return containing(this.#statements, position).statement
  }

  #spilled(table: Table, key: string): readonly number[] {
    const positions = this.#tracked.get(table)?.keys.get(key) ?? []
    return typeof positions === 'number' ? [positions] : positions
  }

  #inTail(table: Table): ReadonlyMap<string, readonly T[]> | undefined {
    for (; this.#tailIndexed < this.#tail.length; this.#tailIndexed++) {
      const write = this.#tail[this.#tailIndexed]
      if (!this.#tailByKey.has(write.table)) this.#tailByKey.set(write.table, new Map())
      const rows = this.#tailByKey.get(write.table)!
      if (rows.has(write.key)) rows.get(write.key)!.push(write)
      else rows.set(write.key, [write])
    }
    return this.#tailByKey.get(table)
  }

  #dropTail(): void {
    this.#tail = []
    this.#tailBytes = this.#tailIndexed = 0
    this.#tailByKey.clear()
  }

  #reserve(): void {
    const missing = this.#tailBytes + this.#runBytes - this.#reserved
    if (missing <= knobs.memoryQuantumBytes) return
    this.#session.memory.reserve(missing)
    this.#reserved += missing
  }

  #release(): void {
    const excess = this.#reserved - this.#tailBytes - this.#runBytes
    if (excess <= 0) return
    this.#session.memory.release(excess)
    this.#reserved -= excess
  }
}

function inMemory(bytes: Uint8Array): Run['read'] {
  return async (from, to) => bytes.subarray(from, to)
}

function inFile(file: SpillFile, bytes: Uint8Array): Run['read'] {
  // The file keeps the error, and each load throws it.
  const written = file.write(bytes).catch(() => 0)
  return async (from, to) => (await file.load((await written) + from, to - from)).bytes
}

/** Returns the last of the ascending ranges that starts at or before the position. */
function containing<R extends { readonly start: number }>(ranges: readonly R[], position: number): R {
  const low = partitionPoint(1, ranges.length, (i) => ranges[i].start <= position) - 1
  return ranges[low]
}
