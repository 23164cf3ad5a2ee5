/**
 * The shared memory through which a store's ordering thread informs its workers.
 *
 *   newest visible commit i64 │ updates posted │ catalog lease │ placement │ quiet serial │ quiet snapshot f64 × 2 │
 *   cluster version │ – │ contested tables × 1024, by the low bits of the oid
 */
import type { Timestamp } from '../../base/index.ts'
import type { QuietSnapshot } from '../partitions/reads/quiet-snapshot.ts'

const updatesWord = 2
const catalogLeaseWord = 3
const placementWord = 4
/** Odd while a quiet snapshot is valid. */
const quietSerialWord = 5
const clusterVersionWord = 10
const [inClusterBit, holdsAllBit, leadsAllBit] = [1, 2, 4]
/** The unit of the catalog lease's end. All threads of a process have the same monotonic clock. */
const leaseUnitMicros = 100_000
const contestedAt = 16
const contestedSlots = 1024

export class StoreSignals {
  readonly buffer: SharedArrayBuffer
  readonly #visible: BigInt64Array
  readonly #words: Int32Array
  readonly #quiet: Float64Array

  constructor(buffer = new SharedArrayBuffer(4 * (contestedAt + contestedSlots))) {
    this.buffer = buffer
    this.#visible = new BigInt64Array(buffer, 0, 1)
    this.#quiet = new Float64Array(buffer, 4 * (quietSerialWord + 1), 2)
    this.#words = new Int32Array(buffer)
  }

  get visible(): Timestamp {
    return Number(Atomics.load(this.#visible, 0))
  }

  set visible(at: Timestamp) {
    Atomics.store(this.#visible, 0, BigInt(at))
  }

  /** Changes after each view of the engine and each catalog change has been posted. */
  get updates(): number {
    return Atomics.load(this.#words, updatesWord)
  }

  noteUpdate(): void {
    Atomics.add(this.#words, updatesWord, 1)
  }

  /** The cell of the store's version gate. */
  get clusterVersion(): Int32Array {
    return this.#words.subarray(clusterVersionWord, clusterVersionWord + 1)
  }

  get isInCluster(): boolean {
    return (this.#words[placementWord] & inClusterBit) !== 0
  }

  /** As in `ClusterStore`, up to a second ago. Only speed depends on these two. */
  get holdsAll(): boolean {
    return (this.#words[placementWord] & holdsAllBit) !== 0
  }

  get leadsAll(): boolean {
    return (this.#words[placementWord] & leadsAllBit) !== 0
  }

  showPlacement({ holdsAll, leadsAll }: Pick<StoreSignals, 'holdsAll' | 'leadsAll'>): void {
    Atomics.store(
      this.#words,
      placementWord,
      inClusterBit | (holdsAll ? holdsAllBit : 0) | (leadsAll ? leadsAllBit : 0),
    )
  }

  /** Whether all DDL that the cluster has acknowledged was posted. */
  hasCatalogLease(nowMicros: number): boolean {
    return nowMicros < Atomics.load(this.#words, catalogLeaseWord) * leaseUnitMicros
  }

  showCatalogLease(untilMicros: number): void {
    Atomics.store(this.#words, catalogLeaseWord, Math.floor(Math.max(0, untilMicros) / leaseUnitMicros))
  }

  /** Shows a snapshot of partitions/reads/quiet-snapshot.ts, or withdraws it. */
  showQuietSnapshot(snapshot: QuietSnapshot | undefined): void {
    if (this.#words[quietSerialWord] & 1) Atomics.add(this.#words, quietSerialWord, 1)
    if (snapshot === undefined) return
    this.#quiet.set([snapshot.at, snapshot.untilMicros])
    Atomics.add(this.#words, quietSerialWord, 1)
  }

  /** Changes when a quiet snapshot is shown or withdrawn. */
  get quietSerial(): number {
    return Atomics.load(this.#words, quietSerialWord)
  }

  /** Returns the timestamp of the quiet snapshot, or 0. It counts only if `quietSerial` is the same afterwards. */
  quietAt(serial: number, nowMicros: number): Timestamp {
    return serial & 1 && nowMicros < this.#quiet[1] ? this.#quiet[0] : 0
  }

  /** Whether a strong lock may be held or awaited on the table. */
  isContested(oid: number): boolean {
    return Atomics.load(this.#words, contestedAt + (oid % contestedSlots)) > 0
  }

  countContest(oid: number, delta: number): void {
    Atomics.add(this.#words, contestedAt + (oid % contestedSlots), delta)
  }
}
