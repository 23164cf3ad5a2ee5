/**
 * A scan on a cluster node's worker thread. The ordering thread sends it batches. At a quiet snapshot it reads the engine.
 *
 *   entry   timestamp i64 │ key length │ value length │ key │ value
 */
import { END, ROW, type Step, successor, WAIT } from '../../base/index.ts'
import { ByteReader, type ByteWriter } from '../../encoding/index.ts'
import {
  type ColumnsRead,
  compareKeys,
  type EngineCursor,
  type EntryBatch,
  type Span,
  slabOf,
} from '../../storage/index.ts'
import { keyText } from '../buffer/key-text.ts'
import { batchCapacity, MergedBatch } from '../cursor.ts'
import type { Relay } from './relay.ts'
import type { RelayedScan } from './relay-protocol.ts'

export function encodeEntries(batch: EntryBatch, out: ByteWriter): void {
  for (let i = 0; i < batch.count; i++) {
    const { bytes } = batch.slabs[batch.slab[i]]
    out.i64(batch.timestamps[i])
    out.varint(batch.keyEnd[i] - batch.keyStart[i])
    out.varint(batch.valueEnd[i] - batch.valueStart[i])
    out.raw(bytes.subarray(batch.keyStart[i], batch.keyEnd[i]))
    out.raw(bytes.subarray(batch.valueStart[i], batch.valueEnd[i]))
  }
}

export function relayedScan({ start, end }: Span, reverse: boolean, latest = false, program?: Uint8Array): RelayedScan {
  return { start: keyText(start, 0, start.length), end: end && keyText(end, 0, end.length), reverse, latest, program }
}

export class RelayedCursor implements EngineCursor {
  readonly #relay: Relay
  readonly #span: Span
  readonly #reverse: boolean
  readonly #latest: boolean
  readonly #program: Uint8Array | undefined
  /** The span after the entries so far. */
  #rest: Span | undefined
  #direct: EngineCursor | undefined
  #received: MergedBatch | undefined
  /** The number of the ordering thread's cursor, or 0. */
  #id = 0
  #hasEntries = false

  constructor(relay: Relay, span: Span, reverse: boolean, latest: boolean, program?: Uint8Array) {
    this.#relay = relay
    this.#span = this.#rest = span
    this.#reverse = reverse
    this.#latest = latest
    this.#program = program
  }

  get batch(): EntryBatch {
    return this.#direct?.batch ?? (this.#received ??= new MergedBatch())
  }

  next(limit = batchCapacity, acceptsColumns = false, columns?: ColumnsRead): Step {
    const relay = this.#relay
    for (;;) {
      if (this.#direct !== undefined) {
        const step = this.#direct.next(limit, acceptsColumns, columns)
        return step === WAIT ? relay.tx.waitFor(this.#direct) : step
      }
      const rest = this.#rest
      if (rest === undefined) return END
      if (!this.#latest && this.#id === 0) this.#direct = relay.snapshot.cursor(rest, this.#reverse, relay.tx.fillCache)
      if (this.#direct === undefined) return this.#fetch(rest, limit)
    }
  }

  #fetch(rest: Span, limit: number): Step {
    const relay = this.#relay
    const scan = this.#hasEntries ? undefined : relayedScan(rest, this.#reverse, this.#latest, this.#program)
    this.#id ||= relay.newCursorId()
    const response = relay.ask(`next ${this.#id}`, ['next', this.#id, limit, scan])
    if (response === undefined) return WAIT
    const last = response.value!.length === 0 ? undefined : this.#decode(response.value!)
    this.#hasEntries = response.step === ROW
    if (response.step === END) {
      // The ordering thread has closed its cursor.
      this.#id = 0
      this.#rest = undefined
      return last === undefined ? END : ROW
    }
    this.#rest = this.#reverse ? { start: rest.start, end: last } : { start: successor(last!), end: rest.end }
    return ROW
  }

  /** Returns the last key. */
  #decode(bytes: Uint8Array): Uint8Array {
    const out = (this.#received ??= new MergedBatch())
    const slab = slabOf(bytes)
    out.reset()
    for (const entries = new ByteReader(bytes); !entries.done;) {
      const timestamp = entries.i64()
      const keyLength = entries.varint()
      const valueLength = entries.varint()
      const keyEnd = entries.at + keyLength
      out.add(slab, entries.at, keyEnd, keyEnd, keyEnd + valueLength, timestamp)
      entries.at = keyEnd + valueLength
    }
    return bytes.subarray(out.keyStart[out.count - 1], out.keyEnd[out.count - 1])
  }

  seek(key: Uint8Array): void {
    let { start, end } = this.#span
    if (this.#reverse && (end === undefined || compareKeys(key, end) < 0)) end = new Uint8Array(key)
    if (!this.#reverse && compareKeys(key, start) > 0) start = new Uint8Array(key)
    // The engine's cursor covers only what was left when it opened.
    const isAhead = (rest: Span): boolean =>
      this.#reverse ? rest.end === undefined || compareKeys(key, rest.end) <= 0 : compareKeys(start, rest.start) >= 0
    if (this.#direct !== undefined && isAhead(this.#rest!)) return this.#direct.seek(key)
    this.close()
    this.#rest = end === undefined || compareKeys(start, end) < 0 ? { start, end } : undefined
  }

  ready(): Promise<void> {
    return this.#relay.tx.blocker!.ready()
  }

  close(): void {
    this.#closeRelayed()
    this.#direct?.close()
    this.#direct = this.#rest = undefined
  }

  #closeRelayed(): void {
    if (this.#id !== 0) this.#relay.tell(['close', this.#id])
    this.#id = 0
    this.#hasEntries = false
  }
}
