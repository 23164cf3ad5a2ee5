/**
 * The event databases of a node: a register of names and settings, and a store with its views for each, opened when
 * somebody asks, or at once when it stays in touch with others.
 *
 *   register      name → {"schema"?, "bySql"?, "deletedAt"?, "absent"?, "peers"?: [{"peer", "token"?, "bypassrls"?}]}
 *   events/NAME   the store         views/NAME   what its views keep
 *
 * Not here: routes (wire/http), where spaces are kept (the caller's `openMap`).
 */

import { DbError, knobs, logStreams, Mutex, nodeLocalSpaces } from '../../base/index.ts'
import { EngineMaps } from '../../events/store/engine-map.ts'
import { type OrderedMap, openEventStore, type SyncReport, type SyncStore } from '../../events/store/index.ts'
import { openViews, stoppedError, type Views } from '../../events/store/views/index.ts'
import { type Io, type Observation, PeriodicTask } from '../../io/index.ts'
import type { LocalStore } from '../../sql/ports/local.ts'
import type { CommitLog, Engine } from '../../storage/index.ts'
import { checkRowSecurity } from '../../wire/http/access.ts'
import type { DatabaseSettings, EventDatabase, EventDatabases } from '../../wire/index.ts'
import { checkPeer, cleanToken, type LivePorts, meetOnce, withoutCredentials } from '../../wire/sync/index.ts'
import type { OpenedStore } from '../store/store.ts'
import { EventLinks } from './event-links.ts'
import { checkNewSchema, compileBatchCheck } from './event-schema.ts'
import { closedDatabases, type EventOptions } from './sql-events.ts'

export interface EventDatabasesOptions extends EventOptions {
  readonly io: Pick<Io, 'clock' | 'random' | 'tasks' | 'scheduler' | 'log' | 'guest'>
  readonly web: LivePorts['web']
  /** The space of that name; the same name gives the same bytes, also after a restart. */
  readonly openMap: (space: string) => Promise<OrderedMap>
  /** Empties spaces, none of which is open. */
  readonly clearMaps: (spaces: readonly string[]) => Promise<void>
  /** Called at the end. */
  readonly onClose?: () => void
}

interface Peer {
  readonly peer: string
  readonly token?: string
  /** The token that began the sync had this scope. */
  readonly bypassrls?: boolean
}

export interface Registered extends DatabaseSettings {
  /** SQL created it, rather than HTTP or `EventStore.open()`. */
  readonly bySql?: boolean
  readonly peers?: readonly Peer[]
  /** When a database of this name was last deleted, in Unix microseconds. Nodes sync only stores that agree on it. */
  readonly deletedAt?: number | undefined
  /** It has not been created since. */
  readonly absent?: true
}

interface Opened {
  readonly database: EventDatabase & LocalStore
  readonly links: EventLinks
}

/** A store that is being filled in order to take another's place. */
export interface Replacement {
  readonly store: SyncStore
  /** Stops the old store's writes, lets `finish` read its last events, and switches. After an error the old one goes on. */
  commit(finish: (old: SyncStore) => Promise<unknown>): Promise<void>
}

export const registerMap = 'register'
const housekeepingMs = 5_000
const encoder = new TextEncoder()
const decoder = new TextDecoder()
/** Above every name, which is UTF-8. */
const end = new Uint8Array([255])

export class NodeEventDatabases implements EventDatabases {
  readonly #options: EventDatabasesOptions
  readonly #register: OrderedMap
  readonly #registered: Map<string, Registered>
  readonly #opened = new Map<string, Promise<Opened>>()
  /** The views that were last opened under each name. Closed ones list nothing. */
  readonly #views = new Map<string, Views>()
  /** `deletedAt` by name. */
  readonly deletions = new Map<string, number>()
  drop: EventDatabases['drop']
  hasRowSecurity: EventDatabases['hasRowSecurity']
  /** Told of every name that is registered, or registered with other settings. */
  onRegistered: ((name: string, settings: Registered) => void) | undefined
  /** Told of views that clients have added by definition here, or removed: undefined. */
  onView: ((name: string, view: string, definition: unknown) => void) | undefined
  /** Called when a database's store and views may be replaced. Their users must `open` it again. */
  readonly onReopened = new Set<(name: string) => void>()
  /** Changes of the register, one after the other. */
  readonly #mutex = new Mutex()
  #closed = false

  private constructor(options: EventDatabasesOptions, register: OrderedMap, registered: Map<string, Registered>) {
    this.#options = options
    this.#register = register
    this.#registered = registered
    for (const [name, { deletedAt, absent }] of registered) {
      if (deletedAt !== undefined) this.deletions.set(name, deletedAt)
      if (absent) registered.delete(name)
    }
  }

  static async open(options: EventDatabasesOptions): Promise<NodeEventDatabases> {
    const register = await options.openMap(registerMap)
    const entries = await register.scan({ from: new Uint8Array(0), to: end, limit: Number.MAX_SAFE_INTEGER })
    const registered = entries.map(({ key, value }) => [decoder.decode(key), readRegistered(value)] as const)
    const databases = new NodeEventDatabases(options, register, new Map(registered))
    for (const [name, { peers = [] }] of registered) {
      if (peers.length > 0) await databases.#find(name)
    }
    return databases
  }

  registered(): ReadonlyMap<string, Registered> {
    return this.#registered
  }

  *stoppedViews(): Iterable<Observation> {
    for (const [database, views] of this.#views)
      for (const { name, failure } of views.list())
        if (failure !== undefined)
          yield ['storage', `view ${name} of event database ${database}`, stoppedError(name, failure)]
  }

  async list(): Promise<string[]> {
    return [...this.#registered.keys()].sort()
  }

  /** Deletes this node's copy, unless it knows of that deletion or a later one. */
  delete(name: string, deletedAt: number): Promise<void> {
    return this.#mutex.run(async () => {
      if (deletedAt <= (this.deletions.get(name) ?? 0)) return
      await this.#register.write([entryOf(name, { deletedAt, absent: true })])
      const opened = this.#opened.get(name)
      this.deletions.set(name, deletedAt)
      this.#registered.delete(name)
      this.#opened.delete(name)
      this.#views.delete(name)
      for (const listener of this.onReopened) listener(name)
      await opened?.then(closeOpened, () => undefined)
      await this.#clear(name)
    })
  }

  #clear(name: string): Promise<void> {
    return this.#options.clearMaps([`events/${name}`, `views/${name}`])
  }

  /** With `deletedAt`, it does nothing after a later deletion. */
  create(name: string, { schema, bySql, deletedAt: known }: Registered): Promise<boolean> {
    return this.#mutex.run(async () => {
      const deletedAt = this.deletions.get(name)
      if (known !== undefined && known < (deletedAt ?? 0)) return false
      const present = this.#registered.get(name)
      if (present !== undefined && schema === undefined) return false
      if (schema !== undefined) await checkNewSchema(schema)
      // A crash may have interrupted the deletion.
      if (present === undefined && deletedAt !== undefined) await this.#clear(name)
      await this.#write(name, { ...(present ?? { bySql, deletedAt }), schema })
      const opened = this.#opened.get(name)
      if (opened !== undefined)
        this.#opened.set(
          name,
          opened.then((o) => withSchema(o, schema, this.#options.io)),
        )
      return present === undefined
    })
  }

  async open(name: string): Promise<(EventDatabase & LocalStore) | undefined> {
    return (await this.#find(name))?.database
  }

  #find(name: string): Promise<Opened> | undefined {
    const registered = this.#registered.get(name)
    if (registered === undefined) return undefined
    let opened = this.#opened.get(name)
    if (opened === undefined) {
      if (this.#closed) return Promise.reject(closedDatabases())
      opened = this.#open(name, registered)
      this.#opened.set(name, opened)
      opened.catch(() => this.#opened.delete(name))
    }
    return opened
  }

  async #open(name: string, { schema, peers = [] }: Registered): Promise<Opened> {
    const { io, web, openMap } = this.#options
    const { clock, random, tasks, log } = io
    const store = await openEventStore({
      name,
      map: await openMap(`events/${name}`),
      clock,
      random,
      limits: { pageBytes: knobs.eventPageBytes },
    })
    const derived = await openMap(`views/${name}`)
    const views = await openViews({
      map: derived,
      stores: [store],
      clock,
      tasks: io.scheduler.paced('event views'),
      limits: {
        sliceMicros: knobs.contendedSliceMicros,
        batchBytes: knobs.eventPageBytes,
        stateBytes: knobs.viewStateBytes,
      },
    })
    this.#views.set(name, views)
    const links = new EventLinks(store, { web, tasks, random, guest: io.guest }, log, this.#options.syncPeers)
    const viewChanged = (view: string) => this.onView?.(name, view, views.definitions().get(view))
    const opened = { database: { store, views, derived, settings: {}, links: () => links.list(), viewChanged }, links }
    const complete = await withSchema(opened, schema, io)
    for (const peer of peers) this.#link(name, links, peer)
    return complete
  }

  #link(name: string, links: EventLinks, { peer, token, bypassrls = false }: Peer): void {
    links.join(peer, token, () => checkRowSecurity(this, bypassrls, name))
  }

  async meet(store: SyncStore, peer: string, options: { token?: string; signal: AbortSignal }): Promise<SyncReport> {
    const { web, io, syncPeers } = this.#options
    checkPeer(peer, syncPeers)
    return meetOnce(store, { web, tasks: io.tasks }, peer, options)
  }

  async join(name: string, address: string, token: string | undefined, bypassrls = false): Promise<void> {
    checkPeer(address, this.#options.syncPeers)
    if (token !== undefined) cleanToken(token)
    const peer = withoutCredentials(address)
    const link: Peer = { peer, token, ...(bypassrls && { bypassrls }) }
    const opened = await this.#find(name)
    await this.#setPeers(name, (peers) => [...peers.filter((p) => p.peer !== peer), link])
    if (opened !== undefined) this.#link(name, opened.links, link)
  }

  async part(name: string, address: string): Promise<void> {
    const peer = withoutCredentials(address)
    const opened = await this.#find(name)
    await this.#setPeers(name, (peers) => {
      if (peers.some((p) => p.peer === peer)) return peers.filter((p) => p.peer !== peer)
      throw new DbError('undefined_object', `"${name}" has no live sync with ${peer.slice(0, 200)}`)
    })
    await opened?.links.part(peer)
  }

  #setPeers(name: string, change: (peers: readonly Peer[]) => readonly Peer[]): Promise<void> {
    return this.#mutex.run(async () => {
      const registered = this.#registered.get(name)
      if (registered !== undefined) await this.#write(name, { ...registered, peers: change(registered.peers ?? []) })
    })
  }

  async #write(name: string, registered: Registered): Promise<void> {
    await this.#register.write([entryOf(name, registered)])
    this.#registered.set(name, registered)
    this.onRegistered?.(name, registered)
  }

  rewriteRegister(maps: EngineMaps): Promise<void> {
    return this.#mutex.run(() => {
      const deleted = [...this.deletions].map(([name, deletedAt]): [string, Registered] => [
        name,
        { deletedAt, absent: true },
      ])
      const entries = [...new Map([...deleted, ...this.#registered])].map(([name, registered]) =>
        entryOf(name, registered),
      )
      return maps.rewrite(registerMap, entries)
    })
  }

  async beginReplacement(name: string, maps: EngineMaps): Promise<Replacement> {
    const { clock, random } = this.#options.io
    const deletedAt = this.deletions.get(name)
    const [events, views] = [await maps.spare(), await maps.spare()]
    const store = await openEventStore({ name, map: await maps.map(events), clock, random })
    const commit: Replacement['commit'] = (finish) =>
      this.#reopen(name, async (old) => {
        if (deletedAt !== this.deletions.get(name)) return
        await finish(old)
        await maps.replace([
          [`events/${name}`, events],
          [`views/${name}`, views],
        ])
        await store.close()
      })
    return { store, commit }
  }

  /** Opens a database again once `change` has succeeded, which runs while its store takes no writes. Calls of `open` wait. */
  #reopen(name: string, change: (old: SyncStore) => Promise<void>): Promise<void> {
    return this.#mutex.run(async () => {
      const old = await this.#find(name)
      if (old === undefined) return
      const { store } = old.database
      const changed = store.setReadOnly(true).then(() => change(store))
      const opened = changed.then(
        () => closeOpened(old).then(() => this.#open(name, this.#registered.get(name)!)),
        () => store.setReadOnly(false).then(() => old),
      )
      this.#opened.set(name, opened)
      opened.catch(() => this.#opened.delete(name))
      for (const listener of this.onReopened) listener(name)
      await Promise.all([changed, opened])
    })
  }

  async close(): Promise<void> {
    this.#closed = true
    this.#options.onClose?.()
    await this.#mutex.settled()
    for (const opening of this.#opened.values()) await opening.then(closeOpened, () => undefined)
    await this.#register.close()
  }
}

async function closeOpened({ links, database }: Opened): Promise<void> {
  await links.close()
  await database.views.close()
  await database.store.close()
}

function entryOf(name: string, registered: Registered): { key: Uint8Array; value: Uint8Array } {
  return { key: encoder.encode(name), value: encoder.encode(JSON.stringify(registered)) }
}

function readRegistered(value: Uint8Array): Registered {
  const registered: Registered = JSON.parse(decoder.decode(value))
  // Release 0.0.1 stored addresses with their credentials.
  return { ...registered, peers: registered.peers?.map((link) => ({ ...link, peer: withoutCredentials(link.peer) })) }
}

async function withSchema(
  { database, links }: Opened,
  schema: object | undefined,
  { scheduler }: Pick<Io, 'scheduler'>,
): Promise<Opened> {
  if (schema === undefined) return { database, links }
  const check = await compileBatchCheck(schema, scheduler.paced('validating events'))
  return { database: { ...database, settings: { schema }, check }, links }
}

/** Among the machinery's keys that are the node's own (replication/partitions/descriptor.ts). */
const prefix = Uint8Array.of(0, 0, 0, 0, nodeLocalSpaces.events)

export function openNodeMaps(io: Io, log: CommitLog | undefined, engine: Engine): Promise<EngineMaps> {
  return EngineMaps.open({ log, engine, stream: logStreams.events, prefix, tasks: io.tasks })
}

/** Those of a node: durable where its storage is. */
export async function openEventDatabases(
  io: Io,
  { log, engine }: OpenedStore,
  { syncPeers }: EventOptions = {},
  given?: EngineMaps,
): Promise<NodeEventDatabases> {
  const { nodeWeb: web } = await import('../../io/node/node-web.ts')
  const maps = given ?? (await openNodeMaps(io, log, engine))
  const openMap = (space: string) => maps.map(space)
  const reclaiming = new PeriodicTask(io, 'event store garbage collection', housekeepingMs, () => void maps.reclaim())
  if (log !== undefined) reclaiming.runNow()
  const databases = await NodeEventDatabases.open({
    io,
    web,
    openMap,
    clearMaps: (spaces) => maps.clear(spaces),
    syncPeers,
    onClose: () => void reclaiming.stop(),
  })
  io.problems.watch(() => databases.stoppedViews())
  return databases
}
