/** A peer's work while it is connected to the broker: heartbeats, publishing, consuming and recovery. */
import { DbError, knobs } from '../../base/index.ts'
import {
  type ChangeReader,
  decodeMessage,
  dominates,
  type Heartbeat,
  isBefore,
  join,
  type Link,
  liveMs,
  meet,
  type PeerState,
  positionAfter,
  type Registry,
  type Scope,
  type Vector,
  withoutEntry,
} from '../../replication/stream/index.ts'
import type { StreamOptions, StreamStats } from '../../sql/ports/stream.ts'
import type { LogApplier } from './log-applier.ts'
import { Recovery } from './recovery.ts'
import type { Replica } from './replica.ts'

/** After its first heartbeat has come back, a peer listens this long for the others before it publishes. */
const handshakeMs = 200
const tickMs = 250

export interface ConnectionHost {
  readonly name: string
  readonly replica: Replica
  readonly applier: LogApplier
  readonly registry: Registry
  readonly options: StreamOptions
  readonly stats: StreamStats
  /** Whether this peer yields to another with its identity. */
  readonly yields: boolean
  /** Whether a peer has changes of this origin that its log lacks. */
  readonly wasRestored: boolean
  heartbeat(): Heartbeat
}

export class Connection {
  readonly link: Link
  readonly recovery: Recovery
  /** Set it when this peer's own heartbeat arrives. */
  echoed = false
  /** The handshake is over. */
  joined = false
  readonly #host: ConnectionHost
  readonly #scope: Scope
  #urgent = false
  /** The positions that this peer must reach to be online. Undefined while it recovers. */
  #target: Vector | undefined
  #reader: ChangeReader | undefined

  constructor(host: ConnectionHost, link: Link) {
    this.#host = host
    this.link = link
    this.#scope = link.scope
    this.recovery = new Recovery(host.replica, host.applier, host.registry, link, host.stats)
  }

  get state(): PeerState {
    const { registry, replica, yields, wasRestored } = this.#host
    if (yields) return 'duplicate'
    const recovering = this.recovery.state ?? (!this.joined || wasRestored ? 'recovery' : undefined)
    if (recovering !== undefined) {
      this.#target = undefined
      return recovering
    }
    // A checkpoint may hold part of a transaction that the log has yet to deliver. Later heartbeats cover it.
    const { checkpointMicros } = this.recovery
    if (
      this.#target === undefined &&
      registry.live.some(({ heardMicros }) => heardMicros! < checkpointMicros + tickMs * 1000)
    )
      return 'catch-up'
    this.#target ??= this.#reported()
    const { vector } = replica.progress
    // Changes that no live peer reports any more may be lost.
    return dominates(vector, this.#target) || dominates(vector, meet(this.#target, this.#reported()))
      ? 'online'
      : 'catch-up'
  }

  /** Returns the other peers' changes that the live ones have. */
  #reported(): Vector {
    const { registry, replica } = this.#host
    const vectors = registry.live.map(({ id, heartbeat }): Vector => [id, heartbeat!.head, ...heartbeat!.positions])
    return withoutEntry(vectors.reduce(join, []), replica.log.id)
  }

  /** Sends the next heartbeat now. */
  announce(): void {
    this.#urgent = true
    this.#scope.notify()
  }

  async start(): Promise<void> {
    const scope = this.#scope
    scope.loop(() => this.#beat())
    scope.loop(() => this.#watch())
    scope.loop(() => this.#consume())
    await scope.until(() => this.echoed)
    await scope.sleep(handshakeMs)
    this.joined = true
    scope.notify()
    scope.loop(() => this.#publish())
    scope.loop(async () => {
      // The subscription may be waiting beyond the end of a topic that lost messages.
      if (await this.recovery.syncStalled()) this.#resubscribe()
      await scope.sleep(tickMs)
    })
    scope.loop(async () => {
      await this.recovery.syncTables()
      await scope.sleep(tickMs)
    })
  }

  async #beat(): Promise<void> {
    this.#urgent = false
    await this.link.sendHeartbeat(this.#host.heartbeat())
    await this.#scope.sleep(tickMs / 10)
    await this.#scope.until(() => this.#urgent, knobs.streamHeartbeatMs)
  }

  /** Counts ticks, not time, so that a stall of this process does not look like a broken connection. */
  async #watch(): Promise<void> {
    const { heardMicros } = this.link
    for (let tick = 0; tick < liveMs / knobs.streamHeartbeatMs; tick++) await this.#scope.sleep(knobs.streamHeartbeatMs)
    if (this.link.heardMicros === heardMicros) throw new DbError('connection_failure', 'the broker does not respond')
  }

  /** One batch is in flight at a time, so the broker's back-pressure leaves the rest in the log. */
  async #publish(): Promise<void> {
    const { replica, options, stats } = this.#host
    const { log } = replica
    await this.#scope.until(() => isBefore(log.published, log.head) && !this.#host.yields)
    const { head } = log
    const rate = options.publishBytesPerSecond ?? Number.POSITIVE_INFINITY
    const messages: Uint8Array[] = []
    let bytes = 0
    for (const message of await log.read(log.published)) {
      if (bytes >= rate / 10) break
      messages.push(message)
      bytes += message.length
    }
    if (messages.length > 0) await this.link.publish(this.#host.name, messages)
    log.published = messages.length > 0 ? positionAfter(decodeMessage(messages[messages.length - 1])) : head
    stats.publishedBytes += bytes
    this.#scope.notify()
    if (Number.isFinite(rate)) await this.#scope.sleep((1000 * bytes) / rate)
  }

  async #consume(): Promise<void> {
    const { replica, applier } = this.#host
    const { clock } = replica.database.io
    const reader = (this.#reader = await this.link.readChanges(replica.progress.offset))
    for (let savedMicros = 0; ;) {
      const batch = await reader.next().catch((error: unknown) => {
        if (this.#reader === reader) throw error
      })
      if (batch === undefined) return
      for (let rest = await applier.apply(batch.deliveries); rest.length > 0; rest = await applier.apply(rest))
        await this.recovery.fillGap(rest[0])
      if (clock.monotonicMicros() - savedMicros < knobs.streamOffsetSaveMs * 1000) continue
      savedMicros = clock.monotonicMicros()
      await replica.change(async ({ progress }) => void (progress.offset = batch.offset))
    }
  }

  #resubscribe(): void {
    const reader = this.#reader
    this.#reader = undefined
    reader?.close()
  }
}
