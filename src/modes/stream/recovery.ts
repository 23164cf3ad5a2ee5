/**
 * Recovery of the changes that the broker does not deliver, from the cheapest source that has them:
 *
 *   log sync         the origin's own log
 *   checkpoint sync  any peer's table
 *   replay           the broker's retained messages, for a table that skipped them
 */
import { DbError, knobs, type Timestamp } from '../../base/index.ts'
import { ByteReader } from '../../encoding/index.ts'
import {
  classify,
  type Delivery,
  decodeMessage,
  dominates,
  entryOf,
  isBefore,
  type Link,
  originsOf,
  type Peer,
  type PeerState,
  type Position,
  positionAt,
  type Registry,
  type Vector,
} from '../../replication/stream/index.ts'
import { TableFailure } from './apply-batch.ts'
import { replayTable } from './broker-replay.ts'
import { pullTable } from './checkpoint.ts'
import type { LogApplier } from './log-applier.ts'
import type { Replica } from './replica.ts'

/** A position that stays behind for this long while nothing else arrives is stalled; for five times as long, in any case. */
const stallMs = 2_000

export interface RecoveryStats {
  logSyncs: number
  checkpointRows: number
  repairedRows: number
}

interface Attempt {
  readonly descriptor: unknown
  /** The earliest time of the table's next attempt, unless its descriptor changes. */
  nextMicros: number
  /** The time spent on rows that the table rejected, which sets the backoff. Waiting for a silent peer does not count. */
  failedMicros?: number
  /** The holes that were replayed. */
  replayed?: string
}

/** The recovery work of one broker connection. */
export class Recovery {
  /** When a table last finished a checkpoint sync. */
  recoveredAt: Timestamp = 0
  /** When rows of a checkpoint last arrived, on the monotonic clock. */
  checkpointMicros = Number.NEGATIVE_INFINITY
  readonly #replica: Replica
  readonly #applier: LogApplier
  readonly #registry: Registry
  readonly #link: Link
  readonly #stats: RecoveryStats
  readonly #active = { 'checkpoint sync': 0, 'log sync': 0 }
  readonly #behind = new Map<number, { readonly position: Position; readonly sinceMicros: number }>()
  readonly #attempts = new Map<string, Attempt>()
  /** The tables whose recovery is running beside that of the others. */
  readonly #aside = new Set<string>()

  constructor(replica: Replica, applier: LogApplier, registry: Registry, link: Link, stats: RecoveryStats) {
    this.#replica = replica
    this.#applier = applier
    this.#registry = registry
    this.#link = link
    this.#stats = stats
  }

  get #now(): number {
    return this.#replica.database.io.clock.monotonicMicros()
  }

  /** Undefined if there is nothing to recover, apart from paused tables. */
  get state(): PeerState | undefined {
    if (this.#active['checkpoint sync'] > 0) return 'checkpoint sync'
    if (this.#active['log sync'] > 0) return 'log sync'
    for (const name of this.#replica.tables.keys()) {
      const { holes, problem } = this.#replica.progress.table(name)
      if (problem === undefined && (holes.length > 0 || this.#unpulled(name).length > 0)) return 'recovery'
    }
    return undefined
  }

  /** Moves an origin's position up to a message that left a gap. */
  async fillGap({ origin, message }: Delivery): Promise<void> {
    const { previous, timestamp, part } = message
    const untilKnownMs = (this.#link.openedMicros - this.#now) / 1000 + 2 * knobs.streamHeartbeatMs
    await this.#link.scope.until(() => this.#registry.isLive(origin), Math.max(0, untilKnownMs))
    const target = { timestamp: previous, next: timestamp, parts: part }
    if (!(await this.#syncLog(origin, target))) await this.#applier.jump(origin, part > 0 ? timestamp : previous)
  }

  /** Recovers the changes that peers report but the broker does not deliver. Returns whether there were any. */
  async syncStalled(): Promise<boolean> {
    let stalled = false
    for (const [origin, target] of this.#reported()) {
      const position = this.#replica.progress.position(origin)
      if (position.timestamp >= target) this.#behind.delete(origin)
      else if (this.#behind.get(origin)?.position !== position)
        this.#behind.set(origin, { position, sinceMicros: this.#now })
      else if (this.#replica.busy === 0) {
        const { sinceMicros } = this.#behind.get(origin)!
        const quietMicros = this.#now - Math.max(sinceMicros, this.#applier.appliedMicros)
        if (quietMicros < stallMs * 1000 && this.#now - sinceMicros < 5 * stallMs * 1000) continue
        stalled = true
        if (!(await this.#syncLog(origin, positionAt(target)))) await this.#applier.jump(origin, target)
      }
    }
    return stalled
  }

  /** Returns the furthest published position of each origin that a live peer knows. */
  #reported(): Map<number, Timestamp> {
    const targets = new Map<number, Timestamp>()
    for (const { id, heartbeat } of this.#registry.live) {
      const vector = [id, heartbeat!.published, ...heartbeat!.positions]
      for (const origin of originsOf(vector))
        targets.set(origin, Math.max(targets.get(origin) ?? 0, entryOf(vector, origin)))
    }
    targets.delete(this.#replica.log.id)
    return targets
  }

  /** Returns false if the origin is not live or its log cannot supply the changes. */
  async #syncLog(origin: number, target: Position): Promise<boolean> {
    const position = (): Position => this.#replica.progress.position(origin)
    while (isBefore(position(), target)) {
      if (!this.#registry.isLive(origin)) return false
      const before = position()
      const response = await this.#link.request(origin, 'log', before, stallMs)
      if (response === undefined) continue
      const deliveries: Delivery[] = []
      for (const reader = new ByteReader(response.payload!); !reader.done;)
        deliveries.push({ origin, message: decodeMessage(reader.block()) })
      const trimmed = deliveries.length === 0 || classify(before, deliveries[0].message) === 'gap'
      const [gap] = await this.#during('log sync', () => this.#applier.apply(deliveries), trimmed)
      if (gap !== undefined)
        await this.#applier.jump(origin, gap.message.part > 0 ? gap.message.timestamp : gap.message.previous)
      if (position() === before) return false
      this.#stats.logSyncs++
    }
    return true
  }

  /** Makes one attempt for each table that misses changes. */
  async syncTables(): Promise<void> {
    for (const [name, { descriptor }] of this.#replica.tables) {
      const isComplete = this.#holes(name).length + this.#unpulled(name).length === 0
      // The peer whose checkpoint did not fit may have gone.
      if (isComplete && this.#replica.progress.table(name).problem !== undefined)
        await this.#replica.change(async ({ progress }) => progress.cover(name, []))
      if (isComplete || this.#aside.has(name)) continue
      const last = this.#attempts.get(name)
      if (last?.descriptor === descriptor && this.#now < last.nextMicros) continue
      const attempt = last?.descriptor === descriptor ? last : { descriptor, nextMicros: 0 }
      this.#attempts.set(name, attempt)
      // A paused table may be slow. Other owners' tables must not wait for it.
      if (!this.#replica.isShared || this.#replica.progress.table(name).problem === undefined)
        await this.#attempt(name, attempt, false)
      else {
        this.#aside.add(name)
        this.#link.scope.spawn(() => this.#attempt(name, attempt, true).finally(() => this.#aside.delete(name)))
      }
    }
  }

  async #attempt(name: string, attempt: Attempt, aside: boolean): Promise<void> {
    attempt.failedMicros = 0
    const failure = await this.#syncTable(name, attempt, aside)
    const done = this.#holes(name).length + this.#unpulled(name).length === 0
    const restMicros = (aside ? 1 : 10) * attempt.failedMicros
    attempt.nextMicros = done ? 0 : this.#now + Math.max(knobs.streamRecoveryRetryMs * 1000, restMicros)
    if (done) this.recoveredAt = this.#replica.database.io.clock.wallMicros()
    else if (failure !== undefined) await this.#pause(name, failure)
  }

  async #syncTable(name: string, attempt: Attempt, aside: boolean): Promise<TableFailure | undefined> {
    let failure: TableFailure | undefined
    const guarded = <T>(work: () => Promise<T>, started = this.#now): Promise<T | undefined> =>
      this.#during('checkpoint sync', work, this.#replica.progress.table(name).problem !== undefined).catch(
        (error: unknown) => {
          if (!(error instanceof TableFailure)) throw error
          failure = error
          attempt.failedMicros! += this.#now - started
          return undefined
        },
      )
    const { holes } = this.#replica.progress.table(name)
    const untried = new Set(this.#registry.peers.map(({ id }) => id))
    const rank = ({ id, heartbeat }: Peer): number =>
      Number(heartbeat!.state !== 'online') + Number(entryOf(holes, id) === 0) / 2
    for (const { id: donor } of this.#registry.live.sort((a, b) => rank(a) - rank(b))) {
      if (this.#holes(name).length === 0 && !this.#unpulled(name).includes(donor)) continue
      if (!this.#hasApplied(donor, holes)) continue
      const onPage = (rows: number): void => {
        this.#stats.checkpointRows += rows
        if (rows > 0) this.checkpointMicros = this.#now
      }
      if (
        (await guarded(() => pullTable(this.#replica, { link: this.#link, donor, name, aside, onPage }))) !== undefined
      )
        untried.delete(donor)
    }
    const absent = this.#holes(name).filter((id) => id !== this.#replica.log.id && !this.#registry.isLive(id))
    const signature = String(absent.map((id) => entryOf(holes, id)))
    if (absent.length > 0 && attempt.replayed !== signature) {
      await guarded(() => replayTable(this.#replica, this.#applier, this.#link, name, absent))
      attempt.replayed = signature
    }
    // No registered peer has more. The remaining changes were lost together with their origin.
    if (untried.size === 0 && failure === undefined && this.#holes(name).length > 0)
      await this.#replica.change(async ({ progress }) => progress.cover(name, holes))
    return failure
  }

  /** A donor that has yet to apply this peer's own lost changes would be tried in vain. */
  #hasApplied(donor: number, holes: Vector): boolean {
    const self = this.#replica.log.id
    return entryOf(this.#registry.get(donor)!.heartbeat!.positions, self) >= entryOf(holes, self)
  }

  async #pause(name: string, { message }: TableFailure): Promise<void> {
    const { log } = this.#replica.database.io
    if (this.#replica.progress.table(name).problem !== message)
      log.warn('stream-table-paused', { table: name, reason: message })
    await this.#replica.change(async ({ progress }) => {
      const { problem, paused } = progress.table(name)
      if (problem !== message || paused.length < this.#holes(name).length)
        progress.pause(name, this.#holes(name), message)
    })
  }

  /** Compares every table with every live peer and repairs this peer's rows. Returns their number. */
  async check(): Promise<number> {
    const replica = this.#replica
    const accepts = (vector: Vector): boolean =>
      dominates(
        replica.progress.vector,
        originsOf(vector).flatMap((id) => (this.#registry.isLive(id) ? [id, entryOf(vector, id)] : [])),
      )
    let repaired = 0
    let failure: TableFailure | undefined
    for (const name of replica.tables.keys())
      for (const { id: donor, name: peer } of this.#holes(name).length > 0 ? [] : this.#registry.live) {
        const rows = await pullTable(replica, { link: this.#link, donor, name, accepts }).catch((error: unknown) => {
          if (!(error instanceof TableFailure)) throw error
          failure ??= error
          return 0
        })
        if (rows === undefined)
          throw new DbError('connection_failure', `peer "${peer}" did not respond`, { hint: 'Retry.' })
        if (rows > 0) replica.database.io.log.warn('stream-rows-repaired', { table: name, peer, rows })
        repaired += rows
        this.#stats.repairedRows += rows
      }
    if (failure !== undefined) throw failure
    return repaired
  }

  #holes(name: string): number[] {
    return originsOf(this.#replica.progress.table(name).holes)
  }

  /** Returns the live peers that hold versions which no log carries and the table has not pulled. */
  #unpulled(name: string): number[] {
    const { pulled } = this.#replica.progress.table(name)
    return this.#registry.live
      .filter(({ id, heartbeat }) => heartbeat!.generation > entryOf(pulled, id))
      .map(({ id }) => id)
  }

  /** Shows a state while the work runs, unless it is `quiet`. */
  async #during<T>(state: 'checkpoint sync' | 'log sync', work: () => Promise<T>, quiet = false): Promise<T> {
    if (quiet) return work()
    this.#active[state]++
    this.#link.scope.notify()
    try {
      return await work()
    } finally {
      this.#active[state]--
    }
  }
}
