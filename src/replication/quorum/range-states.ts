/**
 * A replica's durable state for one ring.
 *
 *   absent ─► active ─► leftover ─► absent      A range's old rows are deleted before it can become active again.
 *
 * The seal of a range is the time up to which it rejects new writes. The floor, never above the seal of any replica, is
 * the time up to which all replicas have the same writes.
 */
import type { NodeId } from '../../cluster/index.ts'
import { ByteReader, ByteWriter } from '../../encoding/index.ts'
import { rangeCount } from './keys.ts'
import { type RangeSet, type Ring, selectRanges } from './ring.ts'

export const absent = 0
export const active = 1
export const leftover = 2

export class RangeStates {
  readonly status = new Uint8Array(rangeCount)
  readonly seal = new Float64Array(rangeCount)
  readonly floor = new Float64Array(rangeCount)

  /** Reads runs of `varint length │ u8 status │ varint seal │ varint floor`. */
  static decode(bytes: Uint8Array): RangeStates {
    const states = new RangeStates()
    for (let read = new ByteReader(bytes), start = 0; !read.done;) {
      const end = start + read.varint()
      states.status.fill(read.u8(), start, end)
      states.seal.fill(read.varint(), start, end)
      states.floor.fill(read.varint(), start, end)
      start = end
    }
    return states
  }

  encode(): Uint8Array {
    const { status, seal, floor } = this
    const out = new ByteWriter()
    for (let start = 0, end = 1; start < rangeCount; end++) {
      if (end < rangeCount && status[end] === status[start] && seal[end] === seal[start] && floor[end] === floor[start])
        continue
      out.varint(end - start)
      out.u8(status[start])
      out.varint(seal[start])
      out.varint(floor[start])
      start = end
    }
    return out.copy()
  }

  /** Returns a copy in which `change` has been called for each of the ranges. */
  changed(ranges: RangeSet, change: (states: RangeStates, range: number) => void): RangeStates {
    const states = new RangeStates()
    states.status.set(this.status)
    states.seal.set(this.seal)
    states.floor.set(this.floor)
    for (let range = 0; range < rangeCount; range++) if (ranges[range]) change(states, range)
    return states
  }

  withStatus(status: number): RangeSet {
    return selectRanges((range) => this.status[range] === status)
  }

  /** Returns the states under a newer ring. */
  adopted(self: NodeId, before: Ring | undefined, ring: Ring): RangeStates {
    return this.changed(new Uint8Array(rangeCount).fill(1), ({ status }, range) => {
      const { owners, next } = ring.of(range)
      // In an epoch that this node has missed, the range may have purged tombstones without it.
      const keepsJoining = next?.includes(self) && before?.epoch === ring.epoch - 1
      if (owners.includes(self)) status[range] = active
      else if (status[range] === active && !keepsJoining) status[range] = leftover
    })
  }
}
