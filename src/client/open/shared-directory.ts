/** Reference-counted data directories: `open()` and `EventStore.open()` in one process share a lock, log and engine. */

import { resolve } from 'node:path'
import { DbError } from '../../base/index.ts'
import { realPath } from '../../io/node/disk/real-path.ts'
import { type GuestIo, guestIo } from '../../io/node/index.ts'
import { type AtRestSettings, atRestOptions, keySource } from '../../node/config/at-rest.ts'
import { embeddedBudget } from '../../node/config/memory.ts'
import { NodeSqlEvents } from '../../node/events/sql-events.ts'
import { forkStore } from '../../node/store/fork.ts'
import { type OpenedStore, openStore } from '../../node/store/store.ts'
import {
  type CompactionStrategy,
  checkEngineName,
  compactionStrategies,
  directoryEngine,
  type EngineChoice,
  fingerprintOf,
} from '../../storage/index.ts'
import type { StandaloneStore } from '../../transaction/index.ts'
import { checkDirectoryPath, requireTarget } from './directory-path.ts'

type Options = EngineChoice & AtRestSettings & { readonly memory?: number | string }

interface Resources {
  readonly io: GuestIo
  /** Absolute; undefined in memory. */
  readonly directory: string | undefined
  readonly opened: OpenedStore<StandaloneStore>
  readonly events: NodeSqlEvents
}

export interface DirectoryReference extends Resources {
  /** Call once. The last release closes the directory. */
  release(): Promise<void>
}

interface Entry {
  readonly io: GuestIo
  readonly directory: string | undefined
  readonly resources: Promise<Resources>
  readonly compaction: CompactionStrategy
  readonly cold: AtRestSettings['cold']
  users: number
  closing?: Promise<void>
}

const entries = new Map<string | symbol, Entry>()

/** `:memory:` is never shared. Throws the errors of `openStore`. */
export async function acquireDirectory(path: string, options: Options = {}): Promise<DirectoryReference> {
  requireTarget(path)
  if (path !== ':memory:') checkDirectoryPath(path)
  const { engine, compaction } = options
  checkEngineName(engine)
  if (compaction !== undefined && !compactionStrategies.includes(compaction))
    throw new DbError('invalid_parameter_value', `unknown compaction strategy "${compaction}"`, {
      hint: `Use ${compactionStrategies.join(' or ')}.`,
    })
  const directory = path === ':memory:' ? undefined : resolve(path)
  const key = directory === undefined ? Symbol() : realPath(directory)
  for (let old = entries.get(key); old !== undefined && endOf(old) !== undefined; old = entries.get(key)) {
    await Promise.allSettled([endOf(old)])
    if (entries.get(key) === old) entries.delete(key)
  }
  const io = entries.get(key)?.io ?? guestIo()
  const entry: Entry = entries.get(key) ?? {
    io,
    directory,
    resources: openResources(io, directory, options),
    cold: options.cold,
    compaction: compaction ?? 'leveled',
    users: 0,
  }
  entries.set(key, entry)
  if (compaction !== undefined && compaction !== entry.compaction)
    throw new DbError('object_in_use', `the directory ${path} is already open with ${entry.compaction} compaction`, {
      hint: 'Pass the same option to every open(), and call it before EventStore.open().',
    })
  if (options.cold !== undefined && options.cold?.location !== entry.cold?.location)
    throw new DbError('object_in_use', `the directory ${path} is already open without that cold store`, {
      hint: 'Pass the same option "cold" to every open() and EventStore.open().',
    })
  const first = entry.users++ === 0
  const resources = await entry.resources.catch((error: unknown) => {
    if (entries.get(key) === entry) entries.delete(key)
    throw error
  })
  const release = async (): Promise<void> => {
    if (--entry.users > 0) return
    entry.closing = closeResources(resources).finally(() => entries.get(key) === entry && entries.delete(key))
    await entry.closing
  }
  // Another user may have opened the directory first.
  if (directory !== undefined && !first)
    await checkShared(resources, directory, options).catch(async (error: unknown) => {
      await release()
      throw error
    })
  return { ...resources, release }
}

/** Returns a promise if the entry is closing or has failed. An entry whose directory is gone fails now. */
function endOf({ io, directory, closing }: Entry): Promise<void> | undefined {
  try {
    if (directory !== undefined) io.disk.requireLock(directory)
  } catch (error) {
    io.fatal('the directory lock was lost', error)
  }
  return closing ?? io.guest.released
}

/** Returns a copy-on-write copy in memory, whose event databases sync with no peer. */
export async function forkDirectory(source: DirectoryReference): Promise<DirectoryReference> {
  const io = guestIo(source.io.log)
  const opened = await forkStore(io, source.opened)
  const resources = { io, directory: undefined, opened, events: new NodeSqlEvents(io, opened, { syncPeers: [] }) }
  return { ...resources, release: () => closeResources(resources) }
}

async function checkShared({ io, opened }: Resources, directory: string, options: Options): Promise<void> {
  if (options.engine !== undefined) await directoryEngine(io, directory, options.engine)
  const key = await keySource(io, options)?.()
  if ((key && fingerprintOf(key)) === opened.encryption?.keys.masterFingerprint) return
  const how =
    opened.encryption === undefined ? 'without encryption' : key === undefined ? 'with a key' : 'with another key'
  throw new DbError('invalid_password', `the directory ${directory} is already open ${how}`, {
    hint: 'Pass the same key to every open() and EventStore.open().',
  })
}

async function openResources(io: GuestIo, directory: string | undefined, options: Options): Promise<Resources> {
  try {
    const { engine, compaction } = options
    const budget = embeddedBudget(io, options.memory)
    const store = { io, directory, engine, compaction, budget, ...atRestOptions(io, options) }
    const opened = await io.guest.during(openStore(store))
    const events = new NodeSqlEvents(io, opened)
    // Sync connections and the handles of native engines are not the disk's to close.
    io.guest.onFailure(() => Promise.allSettled([events.close(), opened.engine.close()]))
    return { io, directory, opened, events }
  } catch (error) {
    await (io.guest.released ?? io.stop())
    throw error
  }
}

async function closeResources({ io, opened, events }: Resources): Promise<void> {
  await closeOrFail(io, () => events.close().then(() => opened.close()))
  await io.stop()
}

/** Runs a step of closing. If the database fails before or during it, waits until the failure has released everything. */
export async function closeOrFail(io: GuestIo, close: () => Promise<void>): Promise<void> {
  if (io.guest.failure === undefined)
    await io.guest.during(close()).catch((error: unknown) => io.fatal('its shutdown failed', error))
  await io.guest.released
}
