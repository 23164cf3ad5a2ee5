/**
 * The event databases of a cluster's nodes meet by themselves: what one node has registered all have, and the stores of a
 * name exchange what they got, pair by pair, over the connections between nodes.
 *
 *   append at A ─► A's store tells ─► soon: A syncs with every node that is there     and every few seconds, whatever is said
 *   create at A ─► gossip "events NAME" ─► created at B, C            the same of views by definition: "view NAME/VIEW"
 *
 * Each node has all events of its own: a node that is alone, or cut off, goes on reading and appending.
 *
 * Not here: the exchange (events/store/sync.ts), stores outside of the cluster (event-links.ts).
 */
import { DbError, type ErrorCode, getOrInsert } from '../../base/index.ts'
import { serviceEvents } from '../../cluster/index.ts'
import { ByteReader, ByteWriter } from '../../encoding/index.ts'
import type { EngineMaps } from '../../events/store/engine-map.ts'
import { answerSync, type SyncExchange, type SyncStore, syncWith } from '../../events/store/index.ts'
import { viewFromDefinition } from '../../events/store/views/index.ts'
import { PeriodicTask, sleep } from '../../io/index.ts'
import { sendingMs } from '../../io/transfer.ts'
import type { OpenedCluster } from '../cluster/cluster.ts'
import type { NodeEventDatabases, Registered } from './event-databases.ts'
import { EventRepair } from './event-repair.ts'
import { eventTopic } from './sql-events.ts'

const viewTopic = 'view '
const deletedTopic = 'deleted events '
/** Of what is told again after a restart: all that was told since is newer. */
const oldestVersion = 1
/** Appends that follow each other closely travel together. */
const gatherMs = 10
/** Between looks at whether something was missed. */
const sweepMs = 3_000
const requestMs = 10_000

interface Meeting {
  running: boolean
  /** Something was received since the last one began. */
  due: boolean
}

export class EventMesh {
  readonly #databases: NodeEventDatabases
  readonly #opened: OpenedCluster
  /** By name, then by node. */
  readonly #meetings = new Map<string, Map<number, Meeting>>()
  /** By name, then by id: callbacks that wait for a complete sync with any other node. */
  readonly #unreplicated = new Map<string, Map<string, () => void>>()
  readonly #abort = new AbortController()
  readonly #sweep: PeriodicTask
  readonly #repair: EventRepair

  constructor(databases: NodeEventDatabases, maps: EngineMaps, opened: OpenedCluster) {
    this.#databases = databases
    this.#opened = opened
    const { transport, membership } = opened
    transport.onRequest(serviceEvents, (_from, body) => this.#answer(body))
    membership.onInfo(({ key, value }) => {
      if (key.startsWith(eventTopic)) this.#learn(key.slice(eventTopic.length), value)
      else if (key.startsWith(viewTopic)) this.#learnView(key, value)
      else if (key.startsWith(deletedTopic)) this.#learnDeletion(key)
    })
    for (const { key } of membership.infoEntries(deletedTopic)) this.#learnDeletion(key)
    for (const name of databases.deletions.keys()) this.#deleted(name)
    for (const { key, value } of membership.infoEntries(eventTopic)) this.#learn(key.slice(eventTopic.length), value)
    databases.onRegistered = (name, settings) => this.#registered(name, settings)
    databases.onView = (name, view, definition) => {
      const value = definition === undefined ? null : JSON.stringify(definition)
      if (!this.#stopped) membership.publish(`${viewTopic}${this.#label(name)}/${view}`, value)
    }
    for (const [name, settings] of databases.registered()) this.#registered(name, settings)
    this.#sweep = new PeriodicTask(opened.store.io, 'event store sync', sweepMs, () => this.#syncAll()).start()
    this.#repair = new EventRepair(databases, maps, opened, (name, node) => this.#exchange(name, node))
    databases.onReopened.add((name) => {
      this.#meetings.delete(name)
      const settings = databases.registered().get(name)
      if (settings === undefined) this.#deleted(name)
      else this.#registered(name, settings)
    })
  }

  stop(): void {
    this.#abort.abort()
    void this.#sweep.stop()
    void this.#repair.task.stop()
  }

  whenReplicated(name: string, id: string, done: () => void): void {
    const { membership, host } = this.#opened
    if (membership.members.every(({ nodeId, state }) => nodeId === host.nodeId || state === 'left')) done()
    else this.#unreplicated.set(name, (this.#unreplicated.get(name) ?? new Map()).set(id, done))
  }

  async syncNow(name: string, store: SyncStore, reachableOnly = false): Promise<void> {
    const { membership, host } = this.#opened
    for (const { nodeId, state } of membership.members)
      if (nodeId !== host.nodeId && (reachableOnly ? state === 'alive' : state !== 'left'))
        await syncWith(store, this.#exchange(name, nodeId), { signal: this.#abort.signal }).catch((cause: Error) => {
          if (!reachableOnly)
            throw new DbError('connection_failure', `could not sync "${name}" with node ${nodeId}: ${cause.message}`)
        })
  }

  /** Names a database among the nodes. A deleted database and its successor have different labels. */
  #label(name: string): string {
    const deletedAt = this.#databases.deletions.get(name)
    return deletedAt === undefined ? name : `${name}#${deletedAt}`
  }

  async #open(label: string): ReturnType<NodeEventDatabases['open']> {
    const [name] = label.split('#')
    return this.#label(name) === label ? this.#databases.open(name) : undefined
  }

  #deleted(name: string): void {
    if (this.#stopped) return
    this.#opened.membership.publish(deletedTopic + this.#label(name), true)
    for (const done of this.#unreplicated.get(name)?.values() ?? []) done()
    this.#unreplicated.delete(name)
  }

  #learnDeletion(key: string): void {
    const [name, deletedAt] = key.slice(deletedTopic.length).split('#')
    this.#inBackground(() => this.#databases.delete(name, Number(deletedAt)))
  }

  get #stopped(): boolean {
    return this.#abort.signal.aborted || this.#opened.store.io.dead
  }

  async #answer(body: Uint8Array): Promise<Uint8Array> {
    const read = new ByteReader(body)
    const name = read.text()
    const database = await this.#open(name)
    if (database === undefined)
      throw new DbError('invalid_catalog_name', `this node has no event database "${name}" yet`)
    return answerSync(database.store, read.rest())
  }

  // ---- which there are

  #learn(label: string, value: unknown): void {
    if (typeof value !== 'string') return
    this.#inBackground(async () => {
      const { schema, bySql }: Registered = JSON.parse(value)
      const [name, deletedAt = 0] = label.split('#')
      if (deletedAt !== 0) await this.#databases.delete(name, Number(deletedAt))
      const known = this.#databases.registered().get(name)
      if (known !== undefined && JSON.stringify(known.schema) === JSON.stringify(schema)) return
      await this.#databases.create(name, { schema, bySql, deletedAt: Number(deletedAt) })
    })
  }

  #registered(name: string, { schema, bySql }: Registered): void {
    if (this.#stopped) return
    const { membership } = this.#opened
    const value = JSON.stringify({ schema, bySql })
    const label = this.#label(name)
    if (membership.info(eventTopic + label) !== value) membership.publish(eventTopic + label, value)
    if (this.#meetings.has(name)) return
    const meetings = new Map<number, Meeting>()
    this.#meetings.set(name, meetings)
    this.#inBackground(async () => {
      const database = await this.#databases.open(name)
      if (database === undefined || this.#stopped) return
      for (const { key, value } of membership.infoEntries(`${viewTopic}${label}/`)) this.#learnView(key, value)
      for (const [view, definition] of database.views.definitions()) {
        const key = `${viewTopic}${label}/${view}`
        if (membership.info(key) === undefined) membership.publish(key, JSON.stringify(definition), oldestVersion)
      }
      database.store.subscribe(() => this.#meetAll(name, database.store, meetings))
      this.#meetAll(name, database.store, meetings)
    })
  }

  /** A view of the newest version that is known is had by all; one that was removed anywhere, by none. */
  #learnView(key: string, value: unknown): void {
    const [name, view] = key.slice(viewTopic.length).split('/')
    this.#inBackground(async () => {
      const views = (await this.#open(name))?.views
      if (views === undefined) return
      const known = views.definitions().get(view) as { readonly version: number } | undefined
      if (value === null && known !== undefined) await views.remove(view)
      if (typeof value !== 'string') return
      const definition = JSON.parse(value) as { readonly version: number }
      if (known === undefined || known.version < definition.version) await views.add(viewFromDefinition(definition))
    })
  }

  // ---- meeting

  #syncAll(): void {
    for (const [name, meetings] of this.#meetings) {
      this.#inBackground(async () => {
        const database = await this.#databases.open(name)
        if (database !== undefined) this.#meetAll(name, database.store, meetings)
      })
    }
  }

  #meetAll(name: string, store: SyncStore, meetings: Map<number, Meeting>): void {
    if (this.#stopped) return
    for (const node of this.#opened.host.peers()) {
      const meeting = getOrInsert(meetings, node, () => ({ running: false, due: false }))
      meeting.due = true
      if (!meeting.running) this.#inBackground(() => this.#meet(name, store, node, meeting))
    }
  }

  async #meet(name: string, store: SyncStore, node: number, meeting: Meeting): Promise<void> {
    meeting.running = true
    try {
      while (meeting.due && !this.#stopped) {
        await sleep(this.#opened.store.io.tasks, gatherMs)
        meeting.due = false
        const waiting = this.#unreplicated.get(name)
        const covered = [...(waiting ?? [])]
        await syncWith(store, this.#exchange(name, node), { signal: this.#abort.signal })
        for (const [id, done] of covered) if (waiting!.delete(id) && !this.#stopped) done()
      }
    } finally {
      meeting.running = false
    }
  }

  #exchange(name: string, node: number): SyncExchange {
    const label = this.#label(name)
    return (request) => {
      const out = new ByteWriter(request.length + name.length + 8)
      out.text(label)
      out.raw(request)
      return this.#opened.transport.request(node, serviceEvents, out.copy(), requestMs + sendingMs(out.length))
    }
  }

  /** What fails because a node or a store is not there is tried again with the next sweep. */
  #inBackground(work: () => Promise<void>): void {
    work().catch((error) => {
      if (this.#stopped) return
      const { io } = this.#opened.store
      if (!(error instanceof DbError)) return io.fatal('could not replicate event databases', error)
      if (!quiet.has(error.code)) io.log.warn('events-not-synced', { error: error.message })
    })
  }
}

const quiet = new Set<ErrorCode>([
  'connection_failure',
  'feature_not_supported',
  'invalid_catalog_name',
  'query_canceled',
  'store_closed',
])
