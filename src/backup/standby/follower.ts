/**
 * Log shipping: polls a primary's archive and replays each new segment.
 *
 * The archive is the only link. The primary keeps no state for a standby and opens no port to it, and a standby can still
 * read the last segments after the primary's region is lost.
 */

import { DbError, knobs, maxTimestamp, type Timestamp } from '../../base/index.ts'
import { PeriodicTask, sleep, waitAtMost, waitWhile } from '../../io/index.ts'
import type { TransactionStore } from '../../transaction/index.ts'
import { type Manifest, nameOf, type Part, prefixes, timestampOf } from '../repository/manifest.ts'
import { Repository } from '../repository/repository.ts'
import { applyEventEntries } from '../stream/event-entries.ts'
import type { EventStores } from '../stream/source.ts'
import { formatTime } from '../time-text.ts'
import { requestFence } from './fence.ts'
import { type Heartbeat, heartbeatName } from './heartbeat.ts'
import { reseedHint, type StandbyPosition } from './position.ts'
import type { Replayer } from './replayer.ts'

/** A listing costs more than a read, so an idle standby looks for a gap only this often. */
const gapCheckMicros = 5_000_000
/** A promotion or a shutdown gives up on an archive that makes no progress for this long. */
const patienceMs = 10_000
/** A promotion waits this long for a primary that was recently alive to stop. */
const fenceMs = 4_000

export interface StandbySource {
  readonly location: string
  readonly keyFile?: string
}

export interface FollowerTarget {
  readonly store: TransactionStore
  readonly replayer: Replayer
  events(): Promise<EventStores>
}

export class Follower {
  /** The cause of the last failed poll, until one succeeds. */
  error: DbError | undefined
  readonly #target: FollowerTarget
  readonly #source: StandbySource
  readonly #replayer: Replayer
  readonly #loop: PeriodicTask
  readonly #repositoryId: string
  #repository: Repository | undefined
  #next: Timestamp
  #heartbeatMicros = 0
  #gapCheckDue = 0

  constructor(target: FollowerTarget, source: StandbySource, position: StandbyPosition) {
    this.#target = target
    this.#source = source
    this.#repositoryId = position.repository
    this.#next = position.next
    this.#replayer = target.replayer
    this.#replayer.lastCommit = position.lastCommit
    this.#replayer.highestStorage = position.highestStorage
    this.#loop = new PeriodicTask(target.store.io, 'archive replay', knobs.standbyPollMs, () =>
      this.#attempt(() => this.#poll()),
    )
  }

  get position(): StandbyPosition {
    const { lastCommit, highestStorage } = this.#replayer
    return { repository: this.#repositoryId, next: this.#next, lastCommit, highestStorage }
  }

  /** The standby has every transaction that the primary committed before this time. */
  get currentAsOf(): Timestamp {
    return Math.max(this.#replayer.visible, this.#heartbeatMicros)
  }

  /** Throws for a wrong key or another cluster's archive. An unreachable archive is retried in the background. */
  async start(): Promise<void> {
    this.#loop.wake()
    try {
      await waitAtMost(this.#target.store.io.tasks, 2_000, this.#open())
    } catch (error) {
      const refusals = ['invalid_parameter_value', 'object_not_in_prerequisite_state']
      if (!(error instanceof DbError) || refusals.includes(error.code)) throw error
    }
  }

  async stop(): Promise<void> {
    await this.#loop.stop()
  }

  /** Asks the primary to stop. Returns the reason if it may still accept writes. */
  async fencePrimary(): Promise<string | undefined> {
    const { store } = this.#target
    await this.stop()
    const seemsAlive = store.wallMicros() - this.currentAsOf < patienceMs * 1000
    try {
      const confirmed = this.#open().then((repository) => requestFence(store.io, repository, seemsAlive ? fenceMs : 0))
      return (await this.#read(confirmed))
        ? undefined
        : 'it has not confirmed, and stops when it next reaches its archive'
    } catch (error) {
      if (!(error instanceof DbError)) throw error
      return `${error.message}. Stop it`
    }
  }

  /** Stops polling and replays the segments that exist now. Leaves `error` set if some could not be read. */
  async drain(): Promise<void> {
    await this.stop()
    const { clock, tasks } = this.#target.store.io
    for (let progressed = clock.monotonicMicros(); clock.monotonicMicros() - progressed < patienceMs * 1000;) {
      const from = this.#next
      await this.#attempt(async () => {
        const repository = await this.#open()
        const last = await this.#lastSegment(repository)
        while (this.#next <= last)
          if (!(await this.#replayNext(repository)) && !(await this.#crossGap(repository))) break
      })
      if (this.error === undefined) return
      if (this.#next > from) progressed = clock.monotonicMicros()
      else if (!this.error.retryable) return
      await sleep(tasks, knobs.standbyPollMs)
    }
  }

  async #lastSegment({ objects }: Repository): Promise<Timestamp> {
    let last = nameOf(prefixes.archive, this.#next)
    for (;;) {
      const { names, next } = await this.#read(objects.list(prefixes.archive, last))
      last = names.at(-1) ?? last
      if (next === undefined) return timestampOf(last)
    }
  }

  /** Once the follower has stopped, fails a read that hangs: the S3 client would retry it for minutes. */
  async #read<T>(reading: Promise<T>): Promise<T> {
    const { tasks } = this.#target.store.io
    if (
      await waitWhile(
        tasks,
        patienceMs,
        () => !this.#loop.stopped,
        reading.then(() => true),
      )
    )
      return reading
    throw new DbError('connection_failure', `the archive did not respond within ${patienceMs / 1000} s`)
  }

  async #attempt(work: () => Promise<void>): Promise<void> {
    try {
      await work()
      this.error = undefined
    } catch (error) {
      if (!(error instanceof DbError)) throw error
      this.#next = (await this.#replayer.abandon()) ?? this.#next
      const { message, hint } = error
      if (message !== this.error?.message) this.#target.store.io.log.warn('standby-stalled', { error: message, hint })
      this.error = error
      this.#repository = undefined
      this.#gapCheckDue = 0
    }
  }

  async #open(): Promise<Repository> {
    const { location } = this.#source
    const repository =
      this.#repository ?? (await this.#read(Repository.open(this.#target.store.io, location, this.#source)))
    if (repository.id === this.#repositoryId) return (this.#repository = repository)
    throw new DbError(
      'object_not_in_prerequisite_state',
      `this standby has diverged from ${repository.location}: it was copied from another archive`,
      { hint: reseedHint },
    )
  }

  async #poll(): Promise<void> {
    const repository = await this.#open()
    const from = this.#next
    while (!this.#loop.stopped && (await this.#replayNext(repository))) this.error = undefined
    if (this.#next > from) return
    const heartbeat = await this.#read(repository.readJson<Heartbeat>(heartbeatName))
    if (heartbeat?.archived === this.#next) this.#heartbeatMicros = Math.max(this.#heartbeatMicros, heartbeat.micros)
    const now = this.#target.store.io.clock.monotonicMicros()
    if (now < this.#gapCheckDue) return
    this.#gapCheckDue = now + gapCheckMicros
    // The destination may have been emptied and reused.
    this.#repository = undefined
    await this.#crossGap(await this.#open())
  }

  /** Returns whether it advanced. Throws snapshot_too_old for a gap that the standby's base backup does not cover. */
  async #crossGap(repository: Repository): Promise<boolean> {
    const { names } = await this.#read(
      repository.objects.list(prefixes.archive, nameOf(prefixes.archive, this.#next), 1),
    )
    if (names.length === 0) return false
    // The next segment may have been written since the last read.
    if (await this.#replayNext(repository)) return true
    const resumes = timestampOf(names[0])
    const { visible } = this.#replayer
    if (resumes > visible)
      throw new DbError(
        'snapshot_too_old',
        `the standby has fallen behind retention: it needs the changes after ${formatTime(visible)}, ` +
          `but ${repository.location} continues at ${formatTime(resumes)}`,
        { hint: reseedHint },
      )
    this.#next = resumes
    return true
  }

  async #replayNext(repository: Repository): Promise<boolean> {
    if ((await this.#read(repository.objects.getRange(nameOf(prefixes.archive, this.#next), 0, 1))) === undefined)
      return false
    const segment = await this.#read(repository.readManifest(prefixes.archive, this.#next))
    await this.#replay(repository, segment)
    this.#next = segment.timestamp
    return true
  }

  /** The position commits last. Quorum records and events merge idempotently, so a segment may be replayed again. */
  async #replay(repository: Repository, { parts, timestamp }: Manifest): Promise<void> {
    const target = this.#target
    const replayer = this.#replayer
    const read = async (part: Part) => ({ section: part.section, bytes: await this.#read(repository.readPart(part)) })
    for await (const { section, bytes } of repository.transfer(parts, read)) {
      if (section === 'changes') {
        await replayer.addChanges(bytes)
        continue
      }
      await replayer.commitBefore(timestamp)
      if (section === 'quorum') await replayer.mergeQuorumEntries(bytes)
      else await applyEventEntries(await target.events(), bytes, maxTimestamp)
    }
    if (timestamp > replayer.visible) await replayer.finish({ ...this.position, next: timestamp })
  }
}
