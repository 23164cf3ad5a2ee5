/**
 * Snapshots: all versions of a partition's spans, streamed from the leader into sorted tables of the follower, which
 * then take the place of what it had, in one manifest edit.
 *
 *   follower ── open(partition) ──► leader       a consistent picture: cursors over both spans, applied index, state
 *            ◄─ token, head ──────
 *            ── next(token) ──────►              one chunk at a time: the follower's disk sets the pace
 *            ◄─ chunk, crc ───────
 *
 *   chunk   u8 last │ u32 crc of the rest │ entries: block key │ i64 timestamp │ varint value length + 1 (0: deletion) │ value
 *
 * The replica goes on in a new log stream, so that nothing of its former log can be taken for what follows the snapshot.
 *
 * Not here: when a follower needs one (raft).
 */

import { assert, DbError, END, knobs, probe, ROW, WAIT } from '../../base/index.ts'
import { checksum, serviceSnapshot } from '../../cluster/index.ts'
import { decode, encode, i64, ownBlock, struct, u8, u32 } from '../../encoding/codec.ts'
import { ByteReader, ByteWriter } from '../../encoding/index.ts'
import { Backoff, sleep } from '../../io/index.ts'
import { BatchSize, sendingMs } from '../../io/transfer.ts'
import type { EngineCursor, Span } from '../../storage/index.ts'
import { ColdStoreError } from '../../storage/index.ts'
import {
  configurationCodec,
  descriptorCodec,
  encodeReplicaState,
  mergeCodec,
  nodeOfReplica,
  type PartitionDescriptor,
  type ReplicaState,
  replicaStateKey,
  replicatedSpans,
} from './descriptor.ts'
import type { Host, LocalNode } from './host.ts'
import type { PartitionReplica } from './partition-replica.ts'
import { overlap } from './routes/router.ts'

const openOperation = 1
const nextOperation = 2
/** A follower that asks for nothing for so long has given up. */
const idleMs = 30_000
const requestMs = 10_000
/** The time for the leader to apply the entries that a rebuilding replica already has. */
const catchUpMs = 100
/** After a failure, the receiver ignores that leader's offers for a time that doubles between these bounds. */
const minBackoffMs = 100

/** `id` is the partition to open, or the token. */
const request = struct({ operation: u8, id: u32 })
const header = struct({
  token: u32,
  index: i64,
  term: i64,
  partition: descriptorCodec,
  configuration: configurationCodec,
  machineState: ownBlock,
  merge: mergeCodec,
})

interface Sending {
  readonly cursors: EngineCursor[]
  readonly to: number
  readonly size: BatchSize
  /** The previous chunk. Monotonic microseconds. */
  sent?: { readonly bytes: number; readonly micros: number }
  timer: { cancel(): void }
}

type SenderHost = LocalNode & Pick<Host, 'transport' | 'sharedLogs'>
type ReceiverHost = SenderHost & Pick<Host, 'newId' | 'lifecycle' | 'routes' | 'sharedLogApplier'>

export class SnapshotSender {
  readonly #host: SenderHost
  readonly #sending = new Map<number, Sending>()
  #token = 0

  constructor(host: SenderHost) {
    this.#host = host
    host.transport.onRequest(serviceSnapshot, (from, body) => this.#answer(from, body))
  }

  close(): void {
    for (const token of [...this.#sending.keys()]) this.#end(token)
  }

  /** When the node was last sent a chunk of a snapshot in flight, or 0. Monotonic microseconds. */
  progressMicros(node: number): number {
    return Math.max(0, ...[...this.#sending.values()].map(({ to, sent }) => (to === node && sent?.micros) || 0))
  }

  #answer(from: number, body: Uint8Array): Uint8Array | Promise<Uint8Array> {
    const { operation, id } = decode(request, body)
    return operation === openOperation ? this.#open(from, id) : this.#next(id)
  }

  async #open(from: number, partition: number): Promise<Uint8Array> {
    const host = this.#host
    const replica = host.replicas.get(partition)
    if (replica?.applyingSlowly) await replica.wholeEntries()
    if (replica === undefined || !replica.state.initialized || replica.raft.role !== 'leader')
      throw new DbError('object_not_in_prerequisite_state', `node ${host.nodeId} does not lead partition ${partition}`)
    if (replica.sharesLog) {
      host.sharedLogs.separate(replica)
      throw new DbError('object_not_in_prerequisite_state', `partition ${partition} shares its log with another`)
    }
    const { state, applied } = replica
    const token = ++this.#token
    const cursors = replicatedSpans(state.partition).map((span) => host.engine.versions(span))
    this.#sending.set(token, {
      cursors,
      to: from,
      size: new BatchSize(knobs.raftSnapshotChunkBytes),
      timer: this.#timer(token),
    })
    host.io.log.info('snapshot-sending', { partition, to: from, index: applied })
    const term = replica.window.term(applied)!
    return encode(header, {
      ...state,
      merge: state.merge,
      token,
      index: applied,
      term,
      machineState: host.machine.exportState(replica),
    })
  }

  #timer(token: number, extraMs = 0): { cancel(): void } {
    return this.#host.io.tasks.after(idleMs + extraMs, () => this.#end(token))
  }

  #end(token: number): void {
    const sending = this.#sending.get(token)
    if (sending === undefined) return
    this.#sending.delete(token)
    sending.timer.cancel()
    for (const cursor of sending.cursors) cursor.close()
  }

  #offered(token: number): Sending {
    const sending = this.#sending.get(token)
    if (sending === undefined)
      throw new DbError('object_not_in_prerequisite_state', 'the snapshot is no longer offered')
    return sending
  }

  async #next(token: number): Promise<Uint8Array> {
    const sending = this.#offered(token)
    sending.timer.cancel()
    sending.timer = this.#timer(token)
    const { size, sent } = sending
    if (sent !== undefined) size.note(sent.bytes, (this.#host.now() - sent.micros) / 1000)
    const out = new ByteWriter(size.bytes + 64 * 1024)
    out.u8(0)
    out.u32(0)
    while (sending.cursors.length > 0 && out.length < size.bytes) {
      const cursor = sending.cursors[0]
      const step = cursor.next(size.bytes < knobs.raftSnapshotChunkBytes ? 16 : 256)
      if (step === WAIT) {
        await cursor.ready().catch((error: unknown) => {
          if (!(error instanceof ColdStoreError)) throw error
          this.#end(token)
          // The receiver would take an io_error for a failure of its own disk.
          throw new DbError('object_not_in_prerequisite_state', error.message)
        })
        this.#offered(token)
        continue
      }
      if (step === END) {
        cursor.close()
        sending.cursors.shift()
        continue
      }
      assert(step === ROW, 'a cursor answers ROW, END or WAIT')
      writeEntries(out, cursor)
      await this.#host.io.scheduler.pace('replica transfer')
      this.#offered(token)
    }
    const last = sending.cursors.length === 0
    sending.sent = { bytes: out.length, micros: this.#host.now() }
    sending.timer.cancel()
    // Large rows can make a chunk much longer than the link carries in a second.
    sending.timer = this.#timer(token, sendingMs(out.length - 2 * size.bytes))
    if (last) this.#end(token)
    const bytes = out.copy()
    bytes[0] = last ? 1 : 0
    new DataView(bytes.buffer, bytes.byteOffset).setUint32(1, checksum(bytes.subarray(5)))
    return bytes
  }
}

function writeEntries(out: ByteWriter, cursor: EngineCursor): void {
  const b = cursor.batch
  for (let i = 0; i < b.count; i++) {
    const { bytes } = b.slabs[b.slab[i]]
    out.varint(b.keyEnd[i] - b.keyStart[i])
    out.range(bytes, b.keyStart[i], b.keyEnd[i])
    out.i64(b.timestamps[i])
    if (b.valueStart[i] < 0) out.varint(0)
    else {
      out.varint(b.valueEnd[i] - b.valueStart[i] + 1)
      out.range(bytes, b.valueStart[i], b.valueEnd[i])
    }
  }
}

export class SnapshotReceiver {
  readonly #host: ReceiverHost
  /** One at a time: installing flushes and edits the manifest. */
  #queue: Promise<void> = Promise.resolve()
  readonly #fetching = new Set<PartitionReplica>()
  /** By partition, because a move that times out starts over with a new replica. */
  readonly #backoffs = new Map<number, { from: number; delays: Backoff; untilMicros: number }>()

  constructor(host: ReceiverHost) {
    this.#host = host
  }

  receive(replica: PartitionReplica, offer: { from: number; index: number; term: number }): void {
    if (this.#fetching.has(replica)) return
    const { io } = this.#host
    const { id } = replica.partition
    const now = io.clock.monotonicMicros()
    const last = this.#backoffs.get(id)
    const backoff =
      last?.from === offer.from && now < last.untilMicros + knobs.maxSnapshotBackoffMs * 1000 ? last : undefined
    if (backoff !== undefined && now < backoff.untilMicros) return
    this.#fetching.add(replica)
    this.#queue = this.#queue.then(async () => {
      try {
        if (!io.dead && !replica.removed) await this.#receive(replica, offer)
        this.#backoffs.delete(id)
      } catch (error) {
        if (io.dead) return
        probe('raftSnapshotFailed')
        const delays = backoff?.delays ?? new Backoff(minBackoffMs, knobs.maxSnapshotBackoffMs)
        const ms = delays.next()
        this.#backoffs.set(id, { from: offer.from, delays, untilMicros: io.clock.monotonicMicros() + ms * 1000 })
        // The leader offers again. What is not an operating condition is a bug and ends the node.
        if (!(error instanceof DbError) || error.code === 'io_error')
          io.fatal('a snapshot could not be installed', error)
        else io.log.warn('snapshot-failed', { partition: id, error: error.message, retryMs: ms })
        replica.installing = false
      } finally {
        replica.rebuilding = false
        this.#fetching.delete(replica)
      }
    })
  }

  async #receive(replica: PartitionReplica, offer: { from: number; index: number; term: number }): Promise<void> {
    const host = this.#host
    const { transport, engine } = host
    const node = nodeOfReplica(offer.from)
    // The replay may have yet to reach an attach entry, or entries that this node has confirmed.
    await host.lifecycle.replayed
    if (host.sharedLogApplier.isCarrying(replica))
      throw new DbError('object_not_in_prerequisite_state', 'a local replica has yet to detach from this one')
    replica.rebuilding = replica.damage !== undefined
    if (replica.rebuilding) probe('damagedReplicaRebuilt')
    if (replica.rebuilding) await sleep(host.io.tasks, catchUpMs)
    const ask = (operation: number, id: number): Promise<Uint8Array> =>
      transport.request(node, serviceSnapshot, encode(request, { operation, id }), requestMs)
    const head = decode(header, await ask(openOperation, replica.partition.id))
    const { token, index, term, partition, configuration, machineState, merge } = head
    if (replica.rebuilding ? index < replica.raft.lastIndex : index <= replica.applied) return
    if (host.lifecycle.overlaps(partition, replica, this.#absorbedBy(replica, partition))) {
      throw new DbError('object_not_in_prerequisite_state', 'a local replica still overlaps the span')
    }
    const stream = host.newId()
    const state: ReplicaState = {
      partition,
      replica: replica.id,
      configuration,
      baseIndex: index,
      baseTerm: term,
      initialized: true,
      merge,
    }
    const writer = engine.versionWriter()
    let installed = false
    try {
      writer.add(replicaStateKey(stream), host.clock.next(), encodeReplicaState(state))
      for (;;) {
        const chunk = await ask(nextOperation, token)
        if (host.io.dead || replica.removed) return
        if (new DataView(chunk.buffer, chunk.byteOffset).getUint32(1) !== checksum(chunk.subarray(5)))
          throw new DbError('data_corrupted', 'snapshot chunk checksum mismatch')
        for (const read = new ByteReader(chunk, 5); !read.done; await host.io.scheduler.pace('replica transfer'))
          readEntries(read, (key, timestamp, value) => writer.add(key, timestamp, value))
        if (host.io.dead || replica.removed) return
        if (writer.full) await writer.drain()
        if (chunk[0] === 1) break
      }
      const tables = await writer.finish()
      if (host.io.dead || replica.removed) return
      await this.#install(replica, stream, state, tables, machineState)
      installed = true
    } finally {
      if (!installed && !host.io.dead) await writer.abandon()
    }
  }

  async #install(
    replica: PartitionReplica,
    stream: number,
    state: ReplicaState,
    tables: Awaited<ReturnType<ReturnType<Host['engine']['versionWriter']>['finish']>>,
    machineState: Uint8Array,
  ): Promise<void> {
    const host = this.#host
    const { log, engine } = host
    await replica.wholeEntries()
    if (host.io.dead || replica.removed) return
    const absorbed = this.#absorbedBy(replica, state.partition)
    const rebuilds = replica.rebuilding && replica.raft.acceptsRebuild(state.baseIndex)
    if (!rebuilds && !replica.raft.acceptsSnapshot(state.baseIndex, state.baseTerm)) return
    if (host.lifecycle.overlaps(state.partition, replica, absorbed) || absorbed?.installing) return
    if (host.sharedLogApplier.isCarrying(replica)) return
    replica.installing = true
    // The vote goes with the replica into its new stream, before anything depends on it.
    const old = replica.stream
    const { term, vote } = log.hardState(old)
    await new Promise<void>((done) => log.saveHardState(stream, { term, vote, commit: state.baseIndex }, done))
    if (host.io.dead || replica.removed) return
    log.release(stream, state.baseIndex)
    const excised = [recordSpan(old), ...replicatedSpans(state.partition)]
    if (absorbed !== undefined) {
      // It goes in the same manifest edit: until then a restart may still apply the merge from the log.
      host.lifecycle.detach(absorbed)
      excised.push(recordSpan(absorbed.stream), ...replicatedSpans(absorbed.partition))
    }
    await engine.ingest(tables, excised, { stream, index: state.baseIndex }).catch((error: unknown) => {
      if (absorbed !== undefined) host.io.fatal('a snapshot could not replace a merged replica', error)
      throw error
    })
    if (absorbed !== undefined) host.lifecycle.forgetStream(absorbed.stream)
    if (host.io.dead || replica.removed) return
    // What came may have been written by clocks that are ahead of ours.
    host.clock.observe(engine.newestInTables)
    replica.moved(stream, state)
    log.forget(old)
    engine.forget(old)
    host.machine.importState(replica, machineState)
    await host.machine.opened(replica)
    if (host.io.dead || replica.removed) return
    replica.restored(state.baseIndex, state.baseTerm, state.configuration)
    host.routes.update(replica)
    probe('raftSnapshotInstalled')
    host.io.log.info('snapshot-installed', { partition: state.partition.id, index: state.baseIndex })
  }

  /** Returns the local right side that a snapshot of `left` replaces, because the snapshot is from after their merge. */
  #absorbedBy(left: PartitionReplica, span: PartitionDescriptor): PartitionReplica | undefined {
    const right = this.#host.replicas.get(left.merge.right)
    return right?.state.initialized && overlap(right.partition, span) ? right : undefined
  }
}

function recordSpan(stream: number): Span {
  const start = replicaStateKey(stream)
  return { start, end: Uint8Array.of(...start, 0) }
}

/** Reads one step's worth of entries. */
function readEntries(
  read: ByteReader,
  add: (key: Uint8Array, timestamp: number, value: Uint8Array | undefined) => void,
): void {
  for (let count = 0; count < 256 && !read.done; count++) {
    const key = read.block()
    const timestamp = read.i64()
    const length = read.varint()
    add(key, timestamp, length === 0 ? undefined : read.raw(length - 1))
  }
}
