/**
 * Ordered maps in a node's storage: a write is durable by the log's group commit, whoever else appends, and is then applied
 * to the engine. All maps of a node share one stream of the log and one prefix of the keys.
 *
 *   write ─► log.append (stream, index) ─► the group is durable ─► engine.apply ─► the caller goes on
 *
 *   prefix │ 0 │ name            → number of the space, u32
 *   prefix │ 1 │ number │ key    → value
 *
 * The version of a key is the index of the entry that wrote it: it grows by itself and comes out the same when the log is
 * replayed. Readers always want the newest, so superseded versions go with the next compaction.
 *
 * Not here: what is in the maps, whose stream and prefix these are (the composition root).
 */
import { DbError, END, getU32, joinBytes, Mutex, maxTimestamp, microtask, putU32, ROW, WAIT } from '../../base/index.ts'
import { copyBytes, copyOf, WriteSetBuilder } from '../../encoding/index.ts'
import type { Tasks } from '../../io/index.ts'
import {
  type CommitLog,
  difference,
  diskFull,
  type Engine,
  type EntryBatch,
  intersection,
  maxKeyBytes,
  prefixSpan,
  type Span,
} from '../../storage/index.ts'
import type { Change, Entry, EntryVisitor, OrderedMap, ScanOptions } from './ordered-map.ts'

export interface EngineMapsOptions {
  /** undefined in memory. */
  readonly log: CommitLog | undefined
  readonly engine: Engine
  /** Nobody else appends to it. */
  readonly stream: number
  /** Nobody else writes keys that begin with it. */
  readonly prefix: Uint8Array
  readonly tasks: Pick<Tasks, 'yield'>
}

const namesPart = 0
const entriesPart = 1
const numberBytes = 4
const sparePrefix = 'spare/'
/** Entries between two looks at what keeps the log long. */
const housekeepingEvery = 256
const replayedAtOnce = 10_000
/** So much is appended in a turn before the log gets the loop, to write it while the next is being prepared. */
const turnBytes = 96 * 1024
/** The memory of a larger write is not kept for the next one. */
const keptBytes = 512 * 1024
/** What a write set takes for the lengths of a key and its value, at most. */
const lengthsBytes = 8
const encoder = new TextEncoder()
const decoder = new TextDecoder()

export class EngineMaps {
  readonly #log: CommitLog | undefined
  readonly #engine: Engine
  readonly #stream: number
  readonly #prefix: Uint8Array
  readonly #tasks: Pick<Tasks, 'yield'>
  /** Those of no write that is under way. */
  readonly #builders: WriteSetBuilder[] = []
  /** Where a key is put together for the builder, which copies it. */
  readonly #scratch = new Uint8Array(maxKeyBytes)
  readonly #numbers = new Map<string, Promise<number>>()
  /** All names, once `loadNames` has read them. They outlive damage to their block. */
  readonly #stored = new Map<string, number>()
  /** The spare maps that are being filled. Any other spare name only keeps its number from being used again. */
  readonly #spares = new Set<string>()
  /** Serializes changes of names. */
  readonly #naming = new Mutex()
  #index: number
  #flushing: Promise<void> | undefined
  #released = 0
  /** Writers wait here while the engine is behind. */
  #turn: Promise<void> | undefined
  /** Appended since the loop was last given away. */
  #sinceYield = 0
  /** Settles when the newest accepted write is in the engine. Writes are applied in order. */
  #lastWrite: Promise<void> | undefined
  #closed = false

  private constructor({ log, engine, stream, prefix, tasks }: EngineMapsOptions, index: number) {
    this.#log = log
    this.#engine = engine
    this.#stream = stream
    this.#prefix = prefix
    this.#tasks = tasks
    this.#index = index
  }

  /** Applies what the log holds and the tables do not. Errors: data_corrupted, what the disk reports. */
  static async open(options: EngineMapsOptions): Promise<EngineMaps> {
    const { log, engine, stream } = options
    const applied = engine.applied(stream)
    const last = Math.max(log?.lastIndex(stream) ?? 0, applied)
    for (let at = applied + 1; at <= last; at += replayedAtOnce) {
      const to = Math.min(last, at + replayedAtOnce - 1)
      await log!.read(stream, at, to, ({ payload, index }) => engine.apply(payload, stream, index))
      if (engine.stalled) await engine.unstalled()
    }
    return new EngineMaps(options, last)
  }

  /** The map of that name; the same name gives the same entries, also after a restart. Closing it closes this handle only. */
  async map(name: string): Promise<OrderedMap> {
    let number = this.#numbers.get(name)
    if (number === undefined) {
      number = this.#numberOf(name)
      this.#numbers.set(name, number)
      number.catch(() => this.#numbers.delete(name))
    }
    return new EngineMap(this, spacePrefix(this.#prefix, await number), this.#spares.has(name))
  }

  /** @param isRepair the write is taken even while damage stalls compaction, since it ends that stall */
  async write(changes: readonly Change[], prefix: Uint8Array, isRepair: boolean, accepted?: () => void): Promise<void> {
    let bytes = 0
    for (const { key, value } of changes) bytes += prefix.length + key.length + (value?.length ?? 0) + lengthsBytes
    const obstacle = this.#turn ?? this.#obstacle(bytes)
    if (obstacle !== undefined) await this.#wait(obstacle, bytes)
    if (this.#closed) throw new DbError('store_closed', 'the event stores are closed')
    const refusal = this.#log?.full ? diskFull() : isRepair ? undefined : this.#engine.damage()
    if (refusal !== undefined) throw refusal
    const builder = this.#builders.pop() ?? new WriteSetBuilder()
    builder.reset()
    const scratch = this.#scratch
    scratch.set(prefix)
    for (const { key, value } of changes) {
      const end = prefix.length + key.length
      checkKey(end)
      scratch.set(key, prefix.length)
      const full = scratch.subarray(0, end)
      if (value === undefined) builder.delete(full)
      else builder.put(full, value)
    }
    const index = this.#index + 1
    const payload = builder.finish(index)
    const written = new Promise<void>((resolve) => {
      const apply = (): void => {
        this.#engine.apply(payload, this.#stream, index)
        if (payload.length <= keptBytes) this.#builders.push(builder)
        resolve()
      }
      if (this.#log === undefined) microtask(apply)
      else this.#log.append({ stream: this.#stream, index, term: 1, transactionId: 0, payload }, apply)
      // A full disk throws before: the index is free.
      this.#index = index
      if (index % housekeepingEvery === 0) this.reclaim()
      this.#sinceYield += payload.length
      if (accepted === undefined) return
      if (this.#sinceYield < turnBytes) accepted()
      else {
        this.#sinceYield = 0
        void this.#tasks.yield().then(accepted)
      }
    })
    if (this.#index === index) this.#lastWrite = written
    return written
  }

  /** Rejects further writes, and resolves when the engine may be closed. */
  async close(): Promise<void> {
    this.#closed = true
    await this.#lastWrite
  }

  async get(
    keys: readonly Uint8Array[],
    prefix: Uint8Array,
    maxBytes = Number.POSITIVE_INFINITY,
  ): Promise<(Uint8Array | undefined)[]> {
    const engine = this.#engine
    const found = engine.found()
    const out: (Uint8Array | undefined)[] = []
    for (const part of keys) {
      const key = joinBytes(prefix, part)
      let step = engine.get(key, maxTimestamp, found)
      while (step === WAIT) {
        await found.ready()
        step = engine.get(key, maxTimestamp, found)
      }
      out.push(step === END ? undefined : copyOf(found.slab.bytes, found.valueStart, found.valueEnd))
      if ((maxBytes -= out.at(-1)?.length ?? 0) <= 0) break
    }
    return out
  }

  async scan(options: ScanOptions, prefix: Uint8Array): Promise<Entry[]> {
    const out: Entry[] = []
    await this.#eachBatch(options, prefix, (batch, count, bytes) =>
      copyEntries(batch, count, bytes, prefix.length, out),
    )
    return out
  }

  visit(options: ScanOptions, prefix: Uint8Array, visitor: EntryVisitor): Promise<void> {
    return this.#eachBatch(options, prefix, ({ slabs, slab, keyStart, keyEnd, valueStart, valueEnd }, count) => {
      for (let i = 0; i < count; i++)
        visitor(slabs[slab[i]].bytes, keyStart[i] + prefix.length, keyEnd[i], valueStart[i], valueEnd[i])
    })
  }

  /** `take` receives the number of the batch's entries that are within the limits, and their size with the prefixes. */
  async #eachBatch(
    { from, to, reverse, limit, maxBytes = Number.POSITIVE_INFINITY }: ScanOptions,
    prefix: Uint8Array,
    take: (batch: EntryBatch, count: number, bytes: number) => void,
  ): Promise<void> {
    const span = { start: joinBytes(prefix, from), end: joinBytes(prefix, to) }
    const cursor = this.#engine.cursor(span, maxTimestamp, { reverse })
    try {
      for (let left = limit; left > 0 && maxBytes > 0;) {
        const step = cursor.next(Math.min(1_024, left))
        if (step === ROW) {
          const { batch } = cursor
          let [bytes, count] = [0, 0]
          for (; count < batch.count && bytes - count * prefix.length < maxBytes; count++)
            bytes += batch.keyEnd[count] - batch.keyStart[count] + batch.valueEnd[count] - batch.valueStart[count]
          take(batch, count, bytes)
          maxBytes -= bytes - count * prefix.length
          left -= count
        } else if (step === WAIT) await cursor.ready()
        else break
      }
    } finally {
      cursor.close()
    }
  }

  async loadNames(): Promise<void> {
    const all = { from: new Uint8Array(0), to: Uint8Array.of(255), limit: Number.MAX_SAFE_INTEGER }
    for (const { key, value } of await this.scan(all, this.#names)) {
      const name = decoder.decode(key)
      if (!this.#stored.has(name)) this.#stored.set(name, getU32(value, 0))
    }
  }

  /**
   * Rewrites the names if their block is damaged, and drops damaged keys that belong to no map. Returns the names of the
   * damaged maps. Call `loadNames` while they are readable.
   */
  async repairNames(): Promise<string[]> {
    const { integrity } = this.#engine
    const damaged = integrity?.damaged().flatMap((span) => intersection(span, prefixSpan(this.#prefix)) ?? []) ?? []
    if (damaged.length === 0) return []
    const isDamaged = (span: Span): boolean => damaged.some((one) => intersection(one, span) !== undefined)
    const names = prefixSpan(this.#names)
    if (isDamaged(names)) {
      await this.#naming.run(() => this.#setNumbers([...this.#stored]))
      await integrity!.dropDamaged(names)
    }
    const maps = [...this.#stored.keys()].filter((name) => !name.startsWith(sparePrefix) || this.#spares.has(name))
    const used = [names, ...maps.map((name) => this.#spanOf(name))]
    for (const span of damaged.flatMap((one) => difference(one, used))) await integrity!.dropDamaged(span)
    return maps.filter((name) => isDamaged(this.#spanOf(name)))
  }

  /** Writes all of a map's entries again, and drops its damaged keys. Its keys must never have been deleted. */
  async rewrite(name: string, entries: readonly Entry[]): Promise<void> {
    await this.write(entries, this.#spanOf(name).start, true)
    await this.#engine.integrity!.dropDamaged(this.#spanOf(name))
  }

  /** Returns the name of a new, empty map, which `replace` can give another name. */
  async spare(): Promise<string> {
    return this.#naming.run(async () => {
      const number = this.#lastNumber + 1
      const name = `${sparePrefix}${number}`
      await this.#setNumbers([[name, number]])
      this.#spares.add(name)
      return name
    })
  }

  /** Atomically gives each name the entries of a spare map, and discards those that it had. */
  async replace(pairs: readonly (readonly [name: string, spare: string])[]): Promise<void> {
    const old = pairs.map(([name]) => this.#spanOf(name))
    await this.#naming.run(() => this.#setNumbers(pairs.map(([name, spare]) => [name, this.#stored.get(spare)!])))
    for (const [name, spare] of pairs) {
      this.#numbers.delete(name)
      this.#spares.delete(spare)
    }
    // What a failure leaves belongs to no map, and `repairNames` drops its damaged keys.
    void this.#engine.discard(old).catch(() => undefined)
  }

  async clear(names: readonly string[]): Promise<void> {
    await this.loadNames()
    for (const name of names) if (this.#stored.has(name)) await this.replace([[name, await this.spare()]])
  }

  /** Estimates the size of those maps that exist. */
  async bytesOf(names: readonly string[]): Promise<number> {
    let bytes = 0
    for (const number of await this.get(
      names.map((name) => encoder.encode(name)),
      this.#names,
    ))
      if (number) bytes += this.#engine.estimate(prefixSpan(spacePrefix(this.#prefix, getU32(number, 0)))).bytes
    return bytes
  }

  #spanOf(name: string): Span {
    return prefixSpan(spacePrefix(this.#prefix, this.#stored.get(name)!))
  }

  get #lastNumber(): number {
    return [...this.#stored.values()].reduce((a, b) => Math.max(a, b), 0)
  }

  get #names(): Uint8Array {
    return joinBytes(this.#prefix, Uint8Array.of(namesPart))
  }

  async #numberOf(name: string): Promise<number> {
    if (this.#stored.has(name)) return this.#stored.get(name)!
    const [known] = await this.get([encoder.encode(name)], this.#names)
    if (known !== undefined) return getU32(known, 0)
    return this.#naming.run(async () => {
      await this.loadNames()
      const number = this.#lastNumber + 1
      await this.#setNumbers([[name, number]])
      return number
    })
  }

  async #setNumbers(numbers: readonly (readonly [name: string, number: number])[]): Promise<void> {
    const changes = numbers.map(([name, number]) => {
      const value = new Uint8Array(numberBytes)
      putU32(value, 0, number)
      return { key: encoder.encode(name), value }
    })
    await this.write(changes, this.#names, true)
    for (const [name, number] of numbers) this.#stored.set(name, number)
  }

  /** In the order of the calls. */
  #wait(first: Promise<void>, bytes: number): Promise<void> {
    // That the one before was refused says nothing about this one.
    const turn = first
      .catch(() => undefined)
      .then(async () => {
        try {
          for (let next = this.#obstacle(bytes); next; next = this.#obstacle(bytes)) await next
        } finally {
          if (this.#turn === turn) this.#turn = undefined
        }
      })
    this.#turn = turn
    return turn
  }

  /** What a write of so many bytes has to wait for. */
  #obstacle(bytes: number): Promise<void> | undefined {
    return this.#engine.stalled ? this.#engine.unstalled() : this.#log?.makeRoom(bytes)
  }

  /** Lets the log drop what tables hold, and flushes when it has to wait for us. To be called now and then when nothing is written. */
  reclaim(): void {
    if (this.#log === undefined) return
    const flushed = this.#engine.flushed(this.#stream)
    if (flushed > this.#released) this.#log.release(this.#stream, (this.#released = flushed))
    if (this.#flushing !== undefined) return
    if (!this.#log.laggards().some(({ stream }) => stream === this.#stream)) return
    // What fails to be flushed ends the node by itself or comes again.
    this.#flushing = this.#engine.flush().catch(() => undefined)
    void this.#flushing.then(() => (this.#flushing = undefined))
  }
}

class EngineMap implements OrderedMap {
  readonly #maps: EngineMaps
  readonly #prefix: Uint8Array
  readonly #isSpare: boolean
  #closed = false

  constructor(maps: EngineMaps, prefix: Uint8Array, isSpare: boolean) {
    this.#isSpare = isSpare
    this.#maps = maps
    this.#prefix = prefix
  }

  async write(changes: readonly Change[], accepted?: () => void): Promise<void> {
    this.#check()
    return this.#maps.write(changes, this.#prefix, this.#isSpare, accepted)
  }

  async get(keys: readonly Uint8Array[], maxBytes?: number): Promise<(Uint8Array | undefined)[]> {
    this.#check()
    return this.#maps.get(keys, this.#prefix, maxBytes)
  }

  async scan(options: ScanOptions): Promise<Entry[]> {
    this.#check()
    return this.#maps.scan(options, this.#prefix)
  }

  async visit(options: ScanOptions, visitor: EntryVisitor): Promise<void> {
    this.#check()
    return this.#maps.visit(options, this.#prefix, visitor)
  }

  async close(): Promise<void> {
    this.#closed = true
  }

  #check(): void {
    if (this.#closed) throw new DbError('store_closed', 'the map is closed')
  }
}

export function spacePrefix(prefix: Uint8Array, number: number): Uint8Array {
  const out = new Uint8Array(prefix.length + 1 + numberBytes)
  out.set(prefix)
  out[prefix.length] = entriesPart
  putU32(out, prefix.length + 1, number)
  return out
}

function checkKey(length: number): void {
  if (length <= maxKeyBytes) return
  throw new DbError('program_limit_exceeded', `a key of ${length} bytes is above the limit of ${maxKeyBytes}`)
}

/** Copies a batch's first entries into one piece of memory. Entries that lie side by side are copied together. */
function copyEntries(batch: EntryBatch, count: number, bytes: number, prefixLength: number, out: Entry[]): void {
  const { slabs, slab, keyStart, keyEnd, valueStart, valueEnd } = batch
  const copy = new Uint8Array(new ArrayBuffer(bytes))
  const { buffer } = copy
  let at = 0
  // The stretch that has yet to be copied. It ends at `at`.
  let [from, start, end] = [0, 0, 0]
  const flush = (): void => copyBytes(slabs[from].bytes, start, end, copy, at - (end - start))
  const take = (source: number, first: number, last: number): void => {
    if (source !== from || first !== end) {
      flush()
      from = source
      start = first
    }
    end = last
    at += last - first
  }
  for (let i = 0; i < count; i++) {
    const key = at + prefixLength
    take(slab[i], keyStart[i], keyEnd[i])
    const value = at
    take(slab[i], valueStart[i], valueEnd[i])
    out.push({ key: new Uint8Array(buffer, key, value - key), value: new Uint8Array(buffer, value, at - value) })
  }
  flush()
}
