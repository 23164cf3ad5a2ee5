/** Serves the requests of messages.ts from this node's replica. */

import { DbError, sameBytes } from '../../base/index.ts'
import { ByteReader, ByteWriter } from '../../encoding/index.ts'
import type { CellClock } from './cell-clock.ts'
import { serveChanges } from './changes.ts'
import { indexSpace, spaceOf, tableOf } from './keys.ts'
import { scanLocal } from './local-scan.ts'
import {
  operations,
  readBlocks,
  readEntries,
  readRanges,
  statusNewerRing,
  statusOk,
  statusOlderRing,
  writeBits,
  writeBlocks,
  writeEntries,
  writeEntryAt,
} from './messages.ts'
import { active } from './range-states.ts'
import { serveCompare } from './range-sync.ts'
import { noBytes } from './record.ts'
import { maxResponseBytes, type QuorumReplica, WrongEpoch } from './replica.ts'
import { type RangeSet, Ring } from './ring.ts'

type Epoch = Pick<Ring, 'replicas' | 'epoch'>
type Body = (out: ByteWriter) => void

export interface ServiceHooks {
  /** Returns the last epoch for which this node has finished streaming. */
  streamedEpoch(replicas: number): number
  /** Another replica of the range has unrepaired writes. */
  nudged(replicas: number, range: number): void
}

const noBody: Body = () => {}

export class ReplicaService {
  readonly #replica: QuorumReplica
  readonly #clock: CellClock
  readonly #hooks: ServiceHooks
  readonly #out = new ByteWriter(4096)

  constructor(replica: QuorumReplica, clock: CellClock, hooks: ServiceHooks) {
    this.#replica = replica
    this.#clock = clock
    this.#hooks = hooks
  }

  async handle(request: Uint8Array): Promise<Uint8Array> {
    const read = new ByteReader(request)
    const operation = read.u8()
    const at = { replicas: read.varint(), epoch: read.varint() }
    this.#clock.observe(read.varint())
    try {
      return this.#respond(statusOk, await this.#serve(operation, at, read))
    } catch (error) {
      if (!(error instanceof WrongEpoch)) throw error
      const ring = this.#replica.ring(at.replicas)
      if (ring === undefined || ring.epoch <= at.epoch) return this.#respond(statusOlderRing, noBody)
      return this.#respond(statusNewerRing, (out) => out.raw(ring.encode()))
    }
  }

  #respond(status: number, body: Body): Uint8Array {
    const out = this.#out
    out.reset()
    out.u8(status)
    out.varint(this.#clock.last)
    body(out)
    return out.copy()
  }

  async #serve(operation: number, at: Epoch, read: ByteReader): Promise<Body> {
    const replica = this.#replica
    switch (operation) {
      case operations.write:
        await replica.merge(at, 'write', readEntries(read))
        return noBody
      case operations.hint:
        await replica.merge(undefined, 'hint', readEntries(read))
        return noBody
      case operations.get: {
        const records = await replica.get(replica.statesAt(at), readBlocks(read))
        // A range that moved away during the read may have been cleared.
        replica.statesAt(at)
        return (out) => writeBlocks(out, records)
      }
      case operations.scan:
        return this.#scan(at, read)
      case operations.repair: {
        const entries = readEntries(read)
        const merged = await replica.merge(at, 'repair', entries)
        const newer = entries
          .map(({ key }, i) => ({ key, record: merged[i] }))
          .filter(({ record }, i) => record.length > 0 && !sameBytes(record, entries[i].record))
        return (out) => writeEntries(out, newer)
      }
      case operations.compare:
        return serveCompare(replica, at, read)
      case operations.seal:
        return this.#seal(at, readRanges(read), read.varint(), read.u8() === 1)
      case operations.floor: {
        const [ranges, to] = [readRanges(read), read.varint()]
        await replica.changeStates(at, (states) =>
          states.changed(ranges, ({ floor }, range) => void (floor[range] = Math.max(floor[range], to))),
        )
        return noBody
      }
      case operations.ring:
        if (!read.done) await replica.adopt(Ring.decode(read.rest()))
        replica.statesAt(at)
        return (out) => out.varint(this.#hooks.streamedEpoch(at.replicas))
      case operations.changes:
        return serveChanges(replica, read)
      case operations.nudge:
        this.#hooks.nudged(at.replicas, read.varint())
        return noBody
    }
    throw new DbError('protocol_violation', `unknown quorum operation ${operation}`)
  }

  async #scan(at: Epoch, read: ByteReader): Promise<Body> {
    const replica = this.#replica
    const states = replica.statesAt(at)
    const [start, end, partition] = [read.block(), read.block(), read.block()]
    const [reverse, limit] = [read.u8() === 1, read.varint()]
    const isIndex = spaceOf(start) === indexSpace
    if (isIndex) replica.indexes.requireBuilt(tableOf(start))
    // Range tombstones are purged after their rows, so they must be read before them.
    const [tombstones] = partition.length === 0 ? [noBytes] : await replica.get(states, [partition])
    const fillsPage = !isIndex && partition.length === 0
    const entries = new ByteWriter(fillsPage ? Math.min(maxResponseBytes, 256 + 64 * limit) : 1024)
    let count = 0
    const options = { reverse, expected: limit, ranges: isIndex ? undefined : states.withStatus(active) }
    const complete = await scanLocal(replica, { start, end }, options, (batch, i) => {
      writeEntryAt(entries, batch, i)
      return ++count < limit && entries.length < maxResponseBytes
    })
    replica.statesAt(at)
    return (out) => {
      out.u8(complete ? 1 : 0)
      out.block(tombstones)
      out.raw(entries.bytes)
    }
  }

  /** Responds with the range states, and with each table's unrepaired ranges, or all of `ranges` if `whole`. */
  async #seal(at: Epoch, ranges: RangeSet, to: number, whole: boolean): Promise<Body> {
    const replica = this.#replica
    const states =
      to === 0
        ? replica.statesAt(at)
        : await replica.changeStates(at, (now) =>
            now.changed(ranges, ({ seal }, range) => void (seal[range] = Math.max(seal[range], to))),
          )
    return (out) => {
      // A table that has just left the ring would be missing from the list.
      replica.statesAt(at)
      out.block(states.encode())
      for (const table of replica.tables.values()) {
        if (replica.ringOf(table.span.start)?.replicas !== at.replicas) continue
        const unrepaired = whole ? ranges : table.unrepaired(ranges, states)
        if (!unrepaired.includes(1)) continue
        out.varint(table.id)
        writeBits(out, unrepaired)
      }
    }
  }
}
