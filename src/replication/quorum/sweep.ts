/** A replica's local maintenance: the survey after a restart, purging up to the floor, and clearing ranges that moved away. */
import { knobs, sameBytes, successor } from '../../base/index.ts'
import { ByteReader } from '../../encoding/index.ts'
import { type Entry, isPartitionKey, rangeOf } from './keys.ts'
import { firstEntries, keyView, recordView, scanLocal } from './local-scan.ts'
import { absent, active, leftover } from './range-states.ts'
import { decodeRecord, encodeRecord, noBytes, type Part } from './record.ts'
import type { QuorumReplica } from './replica.ts'
import { type RangeSet, type Ring, selectRanges } from './ring.ts'
import type { TableSummary } from './table-summary.ts'
import { afterRanges, purge, purgeableAt } from './tombstones.ts'

/** Awaited between batches of background work. It throws to stop the work. */
export type Pause = () => Promise<void>

/** Rebuilds a table's summary from a snapshot; later writes update it themselves. */
export async function survey(replica: QuorumReplica, table: TableSummary, stopped: () => boolean): Promise<void> {
  table.rows = table.tombstones = 0
  table.surveyed = await scanLocal(replica, table.span, { at: replica.log.index }, (batch, i) => {
    table.add(rangeOf(keyView(batch, i)), decodeRecord(recordView(batch, i)))
    return !stopped()
  })
}

export async function* batches(
  replica: QuorumReplica,
  span: TableSummary['span'],
  ranges: RangeSet | undefined,
): AsyncGenerator<Entry[]> {
  for (let { start, end } = span; ;) {
    const entries = await firstEntries(replica, { start, end }, knobs.quorumSweepRows, ranges)
    if (entries.length === 0) return
    yield entries
    start = successor(entries[entries.length - 1].key)
  }
}

/** Purges the ranges of a table whose floor has passed a tombstone, an expiry or a counter shard. */
export async function purgeTable(replica: QuorumReplica, table: TableSummary, pause: Pause): Promise<void> {
  const { status, floor } = replica.keyspaceOf(table.span.start)!.states
  const due = selectRanges((range) => status[range] === active && table.purgeable[range] <= floor[range])
  if (!due.includes(1)) return
  const rewrite = (entries: readonly Entry[], ranges: readonly Part[]): Promise<void> =>
    replica.queue.push({
      keys: entries.map(({ key }) => key),
      run(changes) {
        for (const change of changes) {
          const record = decodeRecord(change.after)
          const purged = encodeRecord(purge(afterRanges(ranges, change.key, record), floor[rangeOf(change.key)]))
          if (!sameBytes(purged, change.after)) change.after = purged
        }
      },
    })
  const before = table.purgeable.slice()
  for (const [range, flag] of due.entries()) if (flag) table.purgeable[range] = Number.POSITIVE_INFINITY
  try {
    for await (const entries of batches(replica, table.span, due)) {
      const purgeable: Entry[] = []
      for (const entry of entries) {
        const [range, record] = [rangeOf(entry.key), decodeRecord(entry.record)]
        const at = purgeableAt(record)
        if (at > floor[range]) table.purgeable[range] = Math.min(table.purgeable[range], at)
        else purgeable.push(entry)
        if (at > floor[range] || !isPartitionKey(entry.key)) continue
        // The rows go before the range tombstone that hides them.
        const passed = record.parts.filter(({ until }) => until <= floor[range])
        for (const part of passed) {
          const read = new ByteReader(part.value)
          for await (const rows of batches(replica, { start: read.block(), end: read.block() }, undefined))
            await rewrite(rows, passed)
        }
      }
      if (purgeable.length > 0) await rewrite(purgeable, [])
      await pause()
    }
  } catch (error) {
    for (const [range, at] of before.entries()) table.purgeable[range] = Math.min(table.purgeable[range], at)
    throw error
  }
}

/** Deletes the rows of ranges that this node no longer holds. */
export async function clearLeftovers(replica: QuorumReplica, ring: Ring, pause: Pause): Promise<void> {
  const ranges = replica.statesAt(ring).withStatus(leftover)
  if (!ranges.includes(1)) return
  for (const table of [...replica.tables.values()]) {
    if (replica.ringOf(table.span.start)?.replicas !== ring.replicas) continue
    for await (const entries of batches(replica, table.span, ranges)) {
      await replica.queue.push({
        keys: entries.map(({ key }) => key),
        run(changes) {
          replica.statesAt(ring)
          for (const change of changes) change.after = noBytes
        },
      })
      await pause()
    }
  }
  await replica.changeStates(ring, (states) =>
    states.changed(ranges, ({ status, seal, floor }, range) => {
      status[range] = absent
      seal[range] = floor[range] = 0
    }),
  )
}
