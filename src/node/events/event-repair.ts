/**
 * Rebuilds this node's replica of an event database when a block of it is damaged.
 *
 *   another node ──sync──► new store ◄── the old store's events that the node has not acknowledged
 *
 * The old store serves until the new one has replaced it. If no node can supply the events, or the unacknowledged ones are
 * unreadable, it stays and the damage is reported.
 */
import { DbError } from '../../base/index.ts'
import type { EngineMaps } from '../../events/store/engine-map.ts'
import { type SyncExchange, type SyncStore, syncWith } from '../../events/store/index.ts'
import { PeriodicTask } from '../../io/index.ts'
import { mustOpen } from '../../wire/http/event-databases.ts'
import type { OpenedCluster } from '../cluster/cluster.ts'
import { type NodeEventDatabases, type Replacement, registerMap } from './event-databases.ts'

const periodMs = 2_000

export class EventRepair {
  readonly task: PeriodicTask
  readonly #databases: NodeEventDatabases
  readonly #maps: EngineMaps
  readonly #opened: OpenedCluster
  readonly #exchange: (name: string, node: number) => SyncExchange
  /** By name. A failed attempt continues with the events that it has. */
  readonly #unfinished = new Map<string, Replacement>()

  constructor(
    databases: NodeEventDatabases,
    maps: EngineMaps,
    opened: OpenedCluster,
    exchange: (name: string, node: number) => SyncExchange,
  ) {
    this.#databases = databases
    this.#maps = maps
    this.#opened = opened
    this.#exchange = exchange
    this.task = new PeriodicTask(opened.store.io, 'event store repair', periodMs, () => this.#repair()).start()
  }

  async #repair(): Promise<void> {
    const damaged = await this.#maps.repairNames()
    if (damaged.includes(registerMap)) await this.#databases.rewriteRegister(this.#maps)
    const names = [...this.#databases.registered().keys()]
    const due = names.filter((name) => damaged.includes(`events/${name}`) || damaged.includes(`views/${name}`))
    const failed = (await Promise.allSettled(due.map((name) => this.#rebuild(name)))).find(
      (result) => result.status === 'rejected',
    )
    if (failed !== undefined) throw failed.reason
  }

  async #rebuild(name: string): Promise<void> {
    const nodes = this.#opened.host.peers()
    if (nodes.length === 0) return
    const next = this.#unfinished.get(name) ?? (await this.#databases.beginReplacement(name, this.#maps))
    this.#unfinished.set(name, next)
    for (const [i, node] of nodes.entries()) {
      let copied: number
      try {
        copied = await this.#fill(name, next.store, node)
      } catch (error) {
        if (i === nodes.length - 1 || !(error instanceof DbError)) throw error
        continue
      }
      await next.commit((old) => copyEvents(old, copied, next.store))
      this.#unfinished.delete(name)
      this.#opened.store.io.log.warn('event-store-rebuilt', { store: name, from: node })
      return
    }
  }

  /** Returns the old store's position up to which the new one has every event. */
  async #fill(name: string, next: SyncStore, node: number): Promise<number> {
    const old = (await mustOpen(this.#databases, name)).store
    const exchange = this.#exchange(name, node)
    // The first sync names the node's store. The second brings all that it had acknowledged before.
    const { peer } = await syncWith(next, exchange)
    const known = old.peers().find(({ store, incarnation }) => store === peer.store && incarnation === peer.incarnation)
    const again = await syncWith(next, exchange)
    const isSame = again.peer.store === peer.store && again.peer.incarnation === peer.incarnation
    return copyEvents(old, isSame ? (known?.acknowledged ?? 0) : 0, next)
  }
}

/** Copies the events after a position, and returns the position that it has reached. */
async function copyEvents(from: SyncStore, after: number, to: SyncStore): Promise<number> {
  const { syncIds, syncBytes } = from.limits
  const end = from.position
  while (after < end) {
    const { ids, upTo } = await from.idsAfter(after, syncIds, undefined)
    let behind: Uint8Array | undefined
    for (let keys = ids.map(({ key }) => key); keys.length > 0;) {
      const page = await from.records(keys, syncBytes, upTo.position, behind)
      await to.receive(from.mark().store, page.records, undefined)
      keys = keys.slice(page.taken)
      behind = page.behind
    }
    after = upTo.position
  }
  return after
}
