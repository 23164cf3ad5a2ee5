/**
 * Self-repair of a quorum replica. The rows of a damaged block are read at QUORUM from the other replicas and written
 * above it. Only then is the block dropped, so it stays, and fails reads, while too few other replicas have its rows.
 */

import { crc32 } from 'node:zlib'
import { DbError, knobs, sameBytes } from '../../base/index.ts'
import { type Integrity, intersection, type Span } from '../../storage/index.ts'
import { type Entry, hintSpace, keyName, rangeCount, rangeOf, rowSpace, spaceSpan, stateSpace } from './keys.ts'
import { entryAt, scanLocal } from './local-scan.ts'
import { active, type RangeStates } from './range-states.ts'
import type { ReadCoordinator } from './read-coordinator.ts'
import { decodeRecord, newestOf, noBytes } from './record.ts'
import type { QuorumReplica } from './replica.ts'
import { batches } from './sweep.ts'
import type { TableSummary } from './table-summary.ts'
import { purgeableAt } from './tombstones.ts'

export type RangeDigest = readonly [floor: number, digest: number] | null

/** Throws connection_failure if the other replicas cannot supply some rows. */
export async function refillDamaged(replica: QuorumReplica, reads: ReadCoordinator): Promise<void> {
  const { integrity } = replica.engine
  for (const damaged of integrity?.damaged() ?? []) {
    const [rows, hints, states] = [rowSpace, hintSpace, stateSpace].map((space) =>
      intersection(damaged, spaceSpan(space)),
    )
    if (states !== undefined) await replica.rewriteStates()
    // Anti-entropy delivers whatever the hints held.
    for (const span of [states, hints]) if (span !== undefined) await integrity!.dropDamaged(span)
    if (rows === undefined) continue
    for (const table of [...replica.tables.values()]) {
      const span = intersection(rows, table.span)
      if (span !== undefined) await refill(replica, reads, integrity!, table, span)
    }
    await integrity!.dropDamaged(rows)
  }
}

async function refill(
  replica: QuorumReplica,
  reads: ReadCoordinator,
  integrity: Integrity,
  table: TableSummary,
  span: Span,
): Promise<void> {
  const { states } = replica.keyspaceOf(table.span.start)!
  const isUnreadable = ({ key }: Entry): Promise<boolean> =>
    replica.get(states, [key]).then(
      () => false,
      (error: unknown) => (error instanceof DbError && error.code === 'data_corrupted') || Promise.reject(error),
    )
  const present = new Set<string>()
  let rest: { start: Uint8Array; end: Uint8Array } | undefined = { start: span.start, end: span.end! }
  while (rest !== undefined) {
    const page = await reads.scan(
      { ...rest, partition: undefined, reverse: false, limit: knobs.quorumRefillRows },
      'quorum',
    )
    const lost: Entry[] = []
    const readable: Uint8Array[] = []
    for (const entry of page.entries) {
      present.add(keyName(entry.key))
      if (states.status[rangeOf(entry.key)] !== active) continue
      if (await isUnreadable(entry)) lost.push(entry)
      else readable.push(entry.key)
    }
    // The drop also takes the rows that a cache still serves, and the next block's first row.
    // The queue writes a copy, where it would skip the same array.
    await replica.queue.push({
      keys: readable,
      isRepair: true,
      run: (changes) => changes.forEach((change) => void (change.after = new Uint8Array(change.after))),
    })
    await replica.queue.push({
      keys: lost.map(({ key }) => key),
      isRepair: true,
      blind: true,
      run: (changes) => changes.forEach((change, i) => void (change.after = lost[i].record)),
    })
    rest = page.rest
  }
  await integrity.dropDamaged(span)
  table.surveyed = false
  // The block may have held the purge of a row that an older SSTable still has.
  const revived: Entry[] = []
  await scanLocal(replica, span, {}, (batch, i) => {
    const entry = entryAt(batch, i)
    const isSettled = newestOf(decodeRecord(entry.record)) <= states.floor[rangeOf(entry.key)]
    if (isSettled && !present.has(keyName(entry.key))) revived.push(entry)
    return true
  })
  await replica.queue.push({
    keys: revived.map(({ key }) => key),
    isRepair: true,
    run(changes) {
      for (const [i, change] of changes.entries())
        if (sameBytes(change.after, revived[i].record)) change.after = noBytes
    },
  })
}

/**
 * Returns each range's floor and digest for the scrub. Replicas with the same floor must have the same digest. It is null for a
 * range that this node does not hold, or that has rows to repair or purge.
 */
export async function rangeDigests(
  replica: QuorumReplica,
  id: number,
  pace: (bytes: number) => Promise<void>,
): Promise<RangeDigest[]> {
  const table = replica.tables.get(id)
  if (table === undefined) return []
  const states = (): RangeStates => replica.keyspaceOf(table.span.start)!.states
  const floors = states().floor.slice()
  const digests = Array.from({ length: rangeCount }, (_, range): number | null =>
    states().status[range] === active ? 0 : null,
  )
  for await (const entries of batches(replica, table.span, undefined)) {
    let bytes = 0
    for (const { key, record } of entries) {
      const [range, row] = [rangeOf(key), decodeRecord(record)]
      const isSettled = newestOf(row) <= floors[range] && purgeableAt(row) === Number.POSITIVE_INFINITY
      digests[range] = isSettled && digests[range] !== null ? crc32(record, crc32(key, digests[range])) : null
      bytes += key.length + record.length
    }
    await pace(bytes)
  }
  const { floor, status } = states()
  return digests.map((digest, range) =>
    digest === null || floor[range] !== floors[range] || status[range] !== active ? null : [floor[range], digest],
  )
}
