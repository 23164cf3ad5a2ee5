/**
 * Migrates event stores from placement 1 to the node's event databases (docs/formats/events.md).
 *
 * Placement 1 used SQL's log stream and no key prefix, so SQL would take its keys for dropped tables. Every step is
 * idempotent, and the old keys go last, in one manifest edit: after a crash the migration runs again.
 */
import { logStreams, successor } from '../../base/index.ts'
import { EngineMaps, spacePrefix } from '../../events/store/engine-map.ts'
import { answerSync, type OrderedMap, openEventStore, syncWith } from '../../events/store/index.ts'
import { openViews, viewFromDefinition } from '../../events/store/views/index.ts'
import type { Io } from '../../io/index.ts'
import type { CommitLog, Engine, Span } from '../../storage/index.ts'
import { openNodeMaps } from './event-databases.ts'
import type { LegacySpace } from './legacy-events.ts'

const empty = new Uint8Array(0)
/** Above every key of a store or its views. */
const lastKey = Uint8Array.of(255)
const pageEntries = 16
const batchBytes = 4 << 20

/** The caller has replayed the log, and nothing else writes to it meanwhile. Throws disk_full. */
export async function migrateEvents(
  io: Io,
  log: CommitLog,
  engine: Engine,
  spaces: readonly LegacySpace[],
): Promise<void> {
  const source = await EngineMaps.open({ log, engine, stream: logStreams.node, prefix: empty, tasks: io.tasks })
  const target = await openNodeMaps(io, log, engine)
  const register = await target.map('register')
  for (const space of spaces.filter((s) => s.name.startsWith('events/'))) {
    const name = space.name.slice('events/'.length)
    const hasViews = spaces.some((s) => s.name === `views/${name}`)
    const key = Buffer.from(name)
    io.log.info('migrating-event-store', { store: name })
    const [registered] = await register.get([key])
    if (registered !== undefined) await merge(io, name, hasViews, source, target)
    else {
      for (const part of hasViews ? [space.name, `views/${name}`] : [space.name])
        await copy(await source.map(part), await target.map(part))
      await register.write([{ key, value: Buffer.from('{}') }])
    }
  }
  await engine.flush()
  await engine.discard(spaces.flatMap(spansOf))
}

function spansOf({ key, number }: LegacySpace): Span[] {
  const start = spacePrefix(empty, number)
  return [
    { start: key, end: successor(key) },
    { start, end: Buffer.concat([start, lastKey]) },
  ]
}

/** A byte-for-byte copy keeps the store's identity, positions and sync state. */
async function copy(source: OrderedMap, target: OrderedMap): Promise<void> {
  const batch = []
  let bytes = 0
  for (let from: Uint8Array = empty; ;) {
    const page = await source.scan({ from, to: lastKey, limit: pageEntries })
    if (page.length === 0) break
    batch.push(...page)
    for (const { key, value } of page) bytes += key.length + value.length
    from = successor(page[page.length - 1].key)
    if (bytes < batchBytes) continue
    await target.write(batch.splice(0))
    bytes = 0
  }
  if (batch.length > 0) await target.write(batch)
}

/** Syncs a store into the node's event database of the same name. */
async function merge(io: Io, name: string, hasViews: boolean, source: EngineMaps, target: EngineMaps): Promise<void> {
  const { clock, random, tasks } = io
  // Both stores accepted their events already, whatever the clock says now.
  const options = { name, clock, random, limits: { maxSkewMs: Number.POSITIVE_INFINITY } }
  const from = await openEventStore({ ...options, map: await source.map(`events/${name}`) })
  const to = await openEventStore({ ...options, map: await target.map(`events/${name}`) })
  // Equal identities: an interrupted migration finished copying this store.
  if (from.identity.store !== to.identity.store) {
    await syncWith(to, (request) => answerSync(from, request))
    if (hasViews) {
      const old = await openViews({ map: await source.map(`views/${name}`), stores: [from], clock, tasks })
      const views = await openViews({ map: await target.map(`views/${name}`), stores: [to], clock, tasks })
      for (const [view, definition] of old.definitions())
        if (!views.definitions().has(view)) await views.add(viewFromDefinition(definition))
      await old.close()
      await views.close()
    }
  }
  await from.close()
  await to.close()
}
