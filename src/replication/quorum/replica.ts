/** This node's replicas of all quorum tables: their records, rings, seals and floors. */
import { DbError, getOrInsert, getU32, maxTimestamp, ROW, sameBytes, WAIT } from '../../base/index.ts'
import type { NodeId } from '../../cluster/index.ts'
import { ByteWriter, copyOf } from '../../encoding/index.ts'
import type { Io } from '../../io/index.ts'
import type { CommitLog, Engine, Found } from '../../storage/index.ts'
import {
  type Entry,
  isPartitionKey,
  rangeOf,
  replicasOf,
  rowSpace,
  spaceOf,
  spaceSpan,
  startKey,
  stateSpace,
  tableOf,
} from './keys.ts'
import { indexState, LocalIndexes } from './local-indexes.ts'
import { entryAt, firstEntries, type LocalStore, scanLocal } from './local-scan.ts'
import { QuorumLog } from './quorum-log.ts'
import { active, RangeStates } from './range-states.ts'
import { decodeRecord, encodeRecord, mergeEncoded, newestOf, noBytes } from './record.ts'
import { Ring, ringIdBytes } from './ring.ts'
import { TableSummary } from './table-summary.ts'
import { aboveFloor } from './tombstones.ts'
import { type Change, WriteQueue } from './write-queue.ts'

/**
 * `write`: from a coordinator; it fails as a whole unless every entry is above the seal.
 * `hint`: a delayed write; sealed entries are skipped, because anti-entropy has delivered them or will.
 * `repair`: copied from another replica, so only the floor applies.
 */
export type MergeMode = 'write' | 'hint' | 'repair'

/** The request was routed by another ring than the replica's. */
export class WrongEpoch extends DbError {
  constructor() {
    super('cannot_connect_now', 'the token ring has changed')
  }
}

export interface Keyspace {
  readonly ring: Ring
  readonly states: RangeStates
}

const ringState = 0
const rangeState = 1
/** A response ends with the record that takes it above this size. */
export const maxResponseBytes = 2 * 1024 * 1024

export class QuorumReplica implements LocalStore {
  readonly self: NodeId
  readonly engine: Engine
  readonly tasks: Pick<Io['tasks'], 'yield'>
  readonly log: QuorumLog
  readonly queue: WriteQueue
  readonly indexes: LocalIndexes
  readonly tables = new Map<number, TableSummary>()
  /** By ring id. */
  readonly keyspaces = new Map<number, Keyspace>()
  /** Counts changes to rows. */
  changes = 0
  onRing: (() => void) | undefined
  readonly #dropped = new Set<number>()
  readonly #found: Found

  private constructor(io: Io, self: NodeId, engine: Engine, log: QuorumLog) {
    this.self = self
    this.engine = engine
    this.tasks = io.scheduler.paced('quorum table scan')
    this.log = log
    this.#found = engine.found()
    this.queue = new WriteQueue(io, engine, log, {
      derive: (change, set) => {
        if (spaceOf(change.key) === rowSpace) this.indexes.derive(change, set)
      },
      applied: (change) => {
        if (spaceOf(change.key) === rowSpace) this.#summarize(change)
      },
    })
    this.indexes = new LocalIndexes(this, this.queue)
  }

  static async open(io: Io, self: NodeId, engine: Engine, log: CommitLog | undefined): Promise<QuorumReplica> {
    const replica = new QuorumReplica(io, self, engine, await QuorumLog.open(log, engine))
    if (replica.log.index > 0) await replica.#restore()
    return replica
  }

  async #restore(): Promise<void> {
    const rings = new Map<number, Ring>()
    const span = spaceSpan(stateSpace)
    await scanLocal(this, span, {}, (batch, i) => {
      const entry = entryAt(batch, i)
      const [kind, count] = entry.key.subarray(span.start.length)
      const replicas = count || getU32(entry.key, entry.key.length - 4)
      if (kind === ringState) rings.set(replicas, Ring.decode(entry.record))
      if (kind === rangeState)
        this.keyspaces.set(replicas, { ring: rings.get(replicas)!, states: RangeStates.decode(entry.record) })
      if (kind === indexState) this.indexes.restore(entry)
      return true
    })
    for (let { start, end } = spaceSpan(rowSpace); ;) {
      const [first] = await firstEntries(this, { start, end }, 1)
      if (first === undefined) return
      const table = new TableSummary(replicasOf(first.key), tableOf(first.key), false)
      this.tables.set(table.id, table)
      start = table.span.end
    }
  }

  ring(replicas: number): Ring | undefined {
    return this.keyspaces.get(replicas)?.ring
  }

  /** @param table for the key of an index entry: its table's storage id */
  keyspaceOf(key: Uint8Array, table: number = tableOf(key)): Keyspace | undefined {
    return this.keyspaces.get(table) ?? this.keyspaces.get(replicasOf(key))
  }

  ringOf(key: Uint8Array, table?: number): Ring | undefined {
    return this.keyspaceOf(key, table)?.ring
  }

  /** Throws WrongEpoch unless the ring is current here. */
  statesAt({ replicas, epoch }: Pick<Ring, 'replicas' | 'epoch'>): RangeStates {
    const keyspace = this.keyspaces.get(replicas)
    if (keyspace?.ring.epoch !== epoch) throw new WrongEpoch()
    return keyspace.states
  }

  /** Makes a newer ring durable. From then on, requests of older epochs are rejected. */
  async adopt(ring: Ring): Promise<void> {
    const isNewer = (): boolean => ring.epoch > (this.ring(ring.replicas)?.epoch ?? 0)
    if (!isNewer()) return
    const forks = ring.state.forks?.filter(({ replicas }) => !this.keyspaces.has(replicas)) ?? []
    const rings = [ring, ...forks.map((state) => new Ring(state))]
    await this.queue.push({
      keys: rings.flatMap(({ replicas }) => [stateKey(ringState, replicas), stateKey(rangeState, replicas)]),
      run: (changes) =>
        rings.flatMap((one, i): Keyspace[] => {
          if (!isNewer() || (one !== ring && this.keyspaces.has(one.replicas))) return []
          // A new fork inherits the seals and floors of its parent.
          const before = this.keyspaces.get(ring.replicas)
          const states = (before?.states ?? new RangeStates()).adopted(this.self, before?.ring, one)
          changes[2 * i].after = one.encode()
          changes[2 * i + 1].after = states.encode()
          return [{ ring: one, states }]
        }),
      committed: (adopted) => adopted.forEach((keyspace) => void this.keyspaces.set(keyspace.ring.replicas, keyspace)),
    })
    this.onRing?.()
  }

  /** Changes range states durably, after all writes that were queued before. Throws WrongEpoch. */
  changeStates(
    at: Pick<Ring, 'replicas' | 'epoch'>,
    change: (states: RangeStates) => RangeStates,
  ): Promise<RangeStates> {
    return this.queue.push({
      keys: [stateKey(rangeState, at.replicas)],
      run: ([stored]) => {
        const states = change(this.statesAt(at))
        stored.after = states.encode()
        return states
      },
      committed: (states) => this.keyspaces.set(at.replicas, { ring: this.ring(at.replicas)!, states }),
    })
  }

  /** Merges entries durably and returns the resulting records. A hint needs no epoch. */
  merge(
    at: Pick<Ring, 'replicas' | 'epoch'> | undefined,
    mode: MergeMode,
    entries: readonly Entry[],
  ): Promise<Uint8Array[]> {
    return this.queue.push({
      keys: entries.map(({ key }) => key),
      run: (changes) => {
        if (at !== undefined) this.statesAt(at)
        const admitted = entries.map((entry) => this.#admit(entry, mode))
        return changes.map((change, i) => {
          const merged = mergeEncoded(change.after, admitted[i])
          if (!sameBytes(merged, change.after)) change.after = merged
          return change.after
        })
      },
    })
  }

  /** Returns the part of an entry that may be merged. */
  #admit({ key, record: bytes }: Entry, mode: MergeMode): Uint8Array {
    const states = this.keyspaceOf(key)?.states
    const range = rangeOf(key)
    if (states?.status[range] !== active) {
      if (mode === 'write') throw new DbError('cannot_connect_now', 'the replica has not joined the range yet')
      return noBytes
    }
    if (bytes.length === 0 || this.#dropped.has(tableOf(key))) return noBytes
    const record = decodeRecord(bytes)
    if (mode !== 'repair' && newestOf(record) <= states.seal[range]) {
      if (mode === 'hint') return noBytes
      throw new DbError('snapshot_too_old', "the write's timestamp is below the range's seal")
    }
    const fresh = aboveFloor(record, states.floor[range])
    return fresh === record ? bytes : encodeRecord(fresh)
  }

  #summarize({ key, before, after }: Change): void {
    this.changes++
    const id = tableOf(key)
    const table = getOrInsert(this.tables, id, () => new TableSummary(replicasOf(key), id, true))
    table.remove(decodeRecord(before))
    table.add(rangeOf(key), decodeRecord(after))
  }

  /**
   * Reads keys in order, and stops early when the records are large. A partition's record is never the last one, so it
   * and the row after it come from one read.
   */
  async get(states: RangeStates, keys: readonly Uint8Array[]): Promise<Uint8Array[]> {
    const records: Uint8Array[] = []
    let found = this.#found
    for (let bytes = 0; records.length < keys.length;) {
      const key = keys[records.length]
      const step = states.status[rangeOf(key)] === active ? this.engine.get(key, maxTimestamp, found) : undefined
      if (step === WAIT) {
        // Other reads use the shared result while this one waits.
        if (found === this.#found) found = this.engine.found()
        else await found.ready()
        continue
      }
      const record = step === ROW ? copyOf(found.slab.bytes, found.valueStart, found.valueEnd) : noBytes
      records.push(record)
      bytes += record.length
      if (bytes > maxResponseBytes && !isPartitionKey(key)) break
    }
    return records
  }

  /** Writes the rings and range states again, without reading them. */
  async rewriteStates(): Promise<void> {
    for (const replicas of [...this.keyspaces.keys()])
      await this.queue.push({
        keys: [stateKey(ringState, replicas), stateKey(rangeState, replicas)],
        blind: true,
        isRepair: true,
        run: (changes) => {
          const { ring, states } = this.keyspaces.get(replicas)!
          changes[0].after = ring.encode()
          changes[1].after = states.encode()
        },
      })
  }

  /** Frees the space of a table that no catalog names any more. */
  async drop(table: TableSummary): Promise<void> {
    this.#dropped.add(table.id)
    await this.queue.push({ run: () => undefined, committed: () => this.tables.delete(table.id) })
    await this.engine.discard([table.span])
  }
}

function stateKey(kind: number, replicas: number): Uint8Array {
  const key = startKey(new ByteWriter(8), stateSpace)
  key.u8(kind)
  for (const byte of ringIdBytes(replicas)) key.u8(byte)
  return key.copy()
}
