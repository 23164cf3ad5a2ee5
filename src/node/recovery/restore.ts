/**
 * Restores a backup to a new standalone data directory, which can also seed a cluster.
 *
 *   check key, time and objects ─► RESTORING ─► transactional store ─► quorum tables, events ─► remove RESTORING
 */

import {
  applyEventEntries,
  applyQuorumEntries,
  BatchBuilder,
  EngineLoader,
  firstSegmentFor,
  planRestore,
  prefixes,
  Repository,
  type RestorePlan,
  readSteps,
} from '../../backup/index.ts'
import { encodePosition, positionKey } from '../../backup/standby/position.ts'
import { DbError, type Timestamp } from '../../base/index.ts'
import { registerBuiltins } from '../../database/index.ts'
import { type Io, writeText } from '../../io/index.ts'
import { reserveRestoredIds } from '../../operations/backup/identifiers.ts'
import type { EngineName } from '../../storage/index.ts'
import { restoreMarker } from '../../storage/select-engine.ts'
import { openQuorum } from '../cluster/quorum.ts'
import { keySource } from '../config/at-rest.ts'
import { openEventDatabases } from '../events/event-databases.ts'
import { type OpenedStore, openStore, type StoreOptions } from '../store/store.ts'

export interface DirectoryRestore {
  readonly from: string
  /** Must be absent or empty. */
  readonly directory: string
  /** Default: the newest restorable time. */
  readonly at?: Timestamp
  readonly keyFile?: string
  /** The master key that encrypts the new directory. `keyFile` is the backup's key. */
  readonly dataKeyFile?: string
  readonly engine?: EngineName
  /** Seeds a standby. The caller has checked the directory, and `mark` precedes the first write to it. */
  readonly standby?: Pick<StoreOptions, 'encryption'> & { mark(): Promise<void> }
  /** Reports stored bytes. The first call precedes the first write to the directory. */
  readonly progress?: (done: number, total: number) => void
}

/** Returns the restored time. If it fails after the first write, no node opens the directory. */
export async function restoreDirectory(io: Io, options: DirectoryRestore): Promise<Timestamp> {
  const { directory, engine, progress, standby } = options
  if (standby === undefined && (await io.disk.list(directory)).some((name) => name !== 'lost+found'))
    throw new DbError('object_not_in_prerequisite_state', `the directory ${directory} is not empty`, {
      hint: 'Restore to a new or empty directory.',
    })
  const master = await keySource(io, { keyFile: options.dataKeyFile })?.()
  const encryption = standby?.encryption ?? (master && { key: async () => master })
  const repository = await Repository.open(io, options.from, options)
  const plan = await planRestore(repository, options.at)
  const total = plan.steps.reduce((sum, { part }) => sum + part.bytes, 0)
  let done = 0
  const advance = (bytes: number) => progress?.((done += bytes), total)
  advance(0)
  await io.disk.makeDirectory(directory)
  await standby?.mark()
  await writeText(io, `${directory}/${restoreMarker}`, '', standby === undefined)
  await io.disk.syncDirectory(directory)
  for (const load of [loadKeys, loadOtherStores]) {
    const opened = await openStore({
      io,
      directory,
      engine,
      encryption,
      restoring: true,
      standby: standby !== undefined,
    })
    await load(opened, repository, plan, advance).finally(() => opened.close())
  }
  await io.disk.remove(`${directory}/${restoreMarker}`)
  await io.disk.syncDirectory(directory)
  return plan.timestamp
}

type Advance = (bytes: number) => void

async function loadKeys({ engine, store }: OpenedStore, repository: Repository, plan: RestorePlan, advance: Advance) {
  const loader = new EngineLoader(engine)
  for await (const { part, bytes, after, until } of readSteps(repository, plan.steps, ['snapshot', 'changes'])) {
    await (part.section === 'snapshot' ? loader.addSnapshot(bytes) : loader.addChanges(bytes, after, until))
    advance(part.bytes)
  }
  if (store.standby) await loader.addChanges(await firstPosition(repository, plan), 0, plan.timestamp)
  await loader.finish(plan.timestamp)
}

const highestStorageOf = ({ steps }: RestorePlan): number =>
  steps.reduce((highest, { part }) => Math.max(highest, part.storages?.[1] ?? 0), 0)

/** Returns a batch that writes a new standby's position. */
async function firstPosition(repository: Repository, plan: RestorePlan): Promise<Uint8Array> {
  const { timestamp } = plan
  const segments = await repository.timestamps(prefixes.archive)
  const next = Math.min(timestamp, segments[firstSegmentFor(segments, timestamp)] ?? timestamp)
  const batch = new BatchBuilder('changes')
  batch.add(
    positionKey,
    timestamp,
    encodePosition({ repository: repository.id, next, visible: timestamp, highestStorage: highestStorageOf(plan) }),
  )
  return batch.take()[0].bytes
}

async function loadOtherStores(opened: OpenedStore, repository: Repository, plan: RestorePlan, advance: Advance) {
  const { store, engine } = opened
  const quorum = await openQuorum(store.io, opened)
  const events = await openEventDatabases(store.io, opened)
  try {
    for await (const { part, bytes, until } of readSteps(repository, plan.steps, ['quorum', 'events'])) {
      await (part.section === 'quorum'
        ? applyQuorumEntries(quorum, bytes, until)
        : applyEventEntries(events, bytes, until))
      advance(part.bytes)
    }
    const storages = [...quorum.node.replica.tables.keys(), highestStorageOf(plan)]
    // A standby reserves them when it is promoted.
    if (!store.standby) {
      await registerBuiltins()
      await reserveRestoredIds(
        store,
        storages.reduce((a, b) => Math.max(a, b), 0),
      )
    }
  } finally {
    await events.close()
    await quorum.close()
  }
  await engine.flush()
}
