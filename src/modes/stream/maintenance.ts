/** Background work on stored versions: purging stable tombstones, and fitting versions to a changed schema. */
import { successor } from '../../base/index.ts'
import {
  absentRow,
  dominates,
  emptyVector,
  join,
  parseHeader,
  StateReader,
  type Vector,
} from '../../replication/stream/index.ts'
import { readPage, type StoredEntry } from '../../transaction/index.ts'
import type { ApplyBatch } from './apply-batch.ts'
import { TableFailure } from './apply-batch.ts'
import type { Replica } from './replica.ts'
import type { RowMerger } from './row-merger.ts'
import { versionSpaces } from './stream-table.ts'

/** Raises the floor of each complete table to a stable vector, and purges the tombstones below it. Returns a vector of the rest. */
export async function purgeTombstones(replica: Replica, stable: Vector): Promise<Vector> {
  const raises = (name: string): boolean => {
    const { holes, floor } = replica.progress.table(name)
    return holes.length === 0 && !dominates(floor, stable)
  }
  const raised = await replica.change(async ({ progress }) => {
    const names = [...replica.tables.keys()].filter(raises)
    for (const name of names) progress.update(name, { floor: join(progress.table(name).floor, stable) })
    return names
  })
  let unpurged = emptyVector
  for (const name of raised)
    await forEachPage(
      replica,
      name,
      versionSpaces.tombstones,
      () => true,
      async (batch, merger, keys) => {
        await batch.run(merger, merger.purge(keys))
        if (merger.purged > 0 && !batch.progress.table(name).hasPurged) batch.progress.update(name, { hasPurged: true })
        unpurged = join(unpurged, merger.unpurged)
      },
    )
  return unpurged
}

/** For a database that has never had peers, from which a dropped table's rows could come back. */
export function closeHoles(replica: Replica): Promise<void> {
  return replica.change(async ({ progress }) => {
    for (const name of replica.tables.keys())
      if (progress.table(name).holes.length > 0) progress.cover(name, progress.table(name).holes)
  })
}

/** After a migration: computes the rows with carried cells or conflicts again, and removes the cells that the table now holds. */
export async function fitVersions(replica: Replica): Promise<void> {
  for (const name of replica.tables.keys()) {
    const current = replica.table(name)
    const { header: text } = replica.progress.table(name)
    if (current === undefined || current.schemaText === text) continue
    if (text !== undefined) {
      const upgrades = parseHeader(text).format === undefined
      const holdsValues = ({ value }: StoredEntry): boolean =>
        new StateReader(value, 0).state(0).siblings.some(({ deleted, row }) => !deleted && row !== undefined)
      await forEachPage(replica, name, versionSpaces.states, holdsValues, async (batch, merger, keys) => {
        for (const key of keys)
          await batch.add(merger, { key, state: absentRow, floor: emptyVector, rewrite: true, upgrades })
      })
    }
    await replica.change(async ({ progress }) => {
      progress.update(name, { header: current.schemaText })
      // No log carries the values that a migration gave the rows here, so the other peers pull them.
      if (text === undefined ? current.history.length > 0 : parseHeader(text).format !== undefined)
        progress.generation = replica.database.store.clock.next()
    })
  }
}

/** Runs one batch for the row keys of each page of a version space. A page that the table rejects is skipped. */
async function forEachPage(
  replica: Replica,
  name: string,
  space: number,
  selects: (entry: StoredEntry) => boolean,
  work: (batch: ApplyBatch, merger: RowMerger, keys: Uint8Array[]) => Promise<void>,
): Promise<void> {
  for (let start: Uint8Array | undefined, more = true; more;) {
    const page = await replica.read(name, (tx, table) => {
      const span = table.versionSpan(space)
      return readPage(tx, { start: start ?? span.start, end: span.end }, 1024, 1024 * 1024)
    })
    const entries = page?.entries.filter(selects) ?? []
    try {
      if (entries.length > 0)
        await replica.change(async (batch) => {
          const merger = await batch.open(name)
          if (merger)
            await work(
              batch,
              merger,
              entries.map(({ key }) => merger.table.rowKey(key.subarray(5))),
            )
        })
    } catch (error) {
      if (!(error instanceof TableFailure)) throw error
      replica.database.io.log.warn('stream-maintenance-failed', { table: name, reason: error.message })
    }
    more = page?.more === true
    if (more) start = successor(page!.entries[page!.entries.length - 1].key)
    await replica.database.io.scheduler.pace('stream maintenance')
  }
}
