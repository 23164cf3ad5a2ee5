/** Reference-counted data directories: `open()` and `EventStore.open()` in one process share a lock, log and engine. */

import { resolve } from 'node:path'
import { DbError } from '../../base/index.ts'
import { type NodeIo, nodeIo } from '../../io/node/index.ts'
import { realPath } from '../../io/node/real-path.ts'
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
  readonly io: NodeIo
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
  while (entries.get(key)?.closing !== undefined) await Promise.allSettled([entries.get(key)?.closing])
  const entry = entries.get(key) ?? {
    resources: openResources(directory, options),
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
    entry.closing = closeResources(resources).finally(() => entries.delete(key))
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

/** Returns a copy-on-write copy in memory, whose event databases sync with no peer. */
export async function forkDirectory(source: DirectoryReference): Promise<DirectoryReference> {
  const io = nodeIo({ log: source.io.log })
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

async function openResources(directory: string | undefined, options: Options): Promise<Resources> {
  const io = nodeIo({ logLevel: 'warn' })
  try {
    const { engine, compaction } = options
    const budget = embeddedBudget(io, options.memory)
    const opened = await openStore({ io, directory, engine, compaction, budget, ...atRestOptions(io, options) })
    return { io, directory, opened, events: new NodeSqlEvents(io, opened) }
  } catch (error) {
    await io.stop()
    throw error
  }
}

async function closeResources({ io, opened, events }: Resources): Promise<void> {
  await events.close()
  await opened.close()
  await io.stop()
}
