/**
 * Runs a subscriber's queries in copies of its session. A lane takes the statements in turn and runs one query at a time. When
 * that query waits or is slow, the lane continues in another session.
 */
import { getOrInsert, knobs, probe, WAIT } from '../../base/index.ts'
import type { Clock } from '../../io/index.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import type { SessionImage } from '../../sql/ports/session-image.ts'
import type { CommandContext } from '../../sql/session/contexts.ts'
import { recordingCopy } from '../../sql/session/database/internal-sessions.ts'
import { applyImage } from '../../sql/session/session-image.ts'
import { PlanContext } from '../../sql/session/statements/plan-context.ts'
import { Pacer } from './pacer.ts'

/** Updates always compete with requests. The other lanes do for this share of the time, and beyond it count as long work. */
const promptShare = 0.2

/** A refresh follows DDL or the passage of time. */
export type LaneName = 'update' | 'first' | 'slow' | 'refresh'

export interface RunCost {
  cpuMicros: number
  waitMicros: number
}

export interface Runnable {
  /** Equal for the queries of one statement. */
  readonly statement: object
  run(session: CommandContext): Writing
  /** @param failure what the run threw. Its transaction has ended */
  finish(session: CommandContext, cost: RunCost, failure: { readonly error: unknown } | undefined): void
}

/** Ends a run that would wait for a table. It must not keep its other locks meanwhile, or DDL could deadlock with it. */
export class TableLocked {
  readonly table: string

  constructor(table: string) {
    this.table = table
  }
}

class Lane {
  readonly pacer: Pacer | undefined
  /** By statement, least recently served first. */
  readonly queued = new Map<object, Set<Runnable>>()
  readonly running = new Map<object, number>()
  workers = 0
  /** The workers that no query holds up. */
  movingWorkers = 0

  constructor(name: LaneName, clock: Clock) {
    this.pacer = name === 'update' ? undefined : new Pacer(clock, promptShare, knobs.maxLiveRoutingPauseMs)
  }

  get next(): Runnable | undefined {
    for (const [statement, [first]] of this.queued)
      if ((this.running.get(statement) ?? 0) < knobs.maxLiveRunsPerStatement) return first
    return undefined
  }

  /** Also moves the statement to the end. */
  remove(query: Runnable): boolean {
    const queries = this.queued.get(query.statement)
    if (!queries?.delete(query)) return false
    this.queued.delete(query.statement)
    if (queries.size > 0) this.queued.set(query.statement, queries)
    return true
  }

  countRunning({ statement }: Runnable, change: number): void {
    const count = (this.running.get(statement) ?? 0) + change
    if (count === 0) this.running.delete(statement)
    else this.running.set(statement, count)
  }
}

export class RunQueue {
  /** Leads the shared bindings and plans to the session whose turn it is. */
  readonly context: PlanContext
  readonly #client: CommandContext
  readonly #lanes = new Map<LaneName, Lane>()
  readonly #idle: CommandContext[] = []
  #image: SessionImage = {}

  constructor(client: CommandContext) {
    this.#client = client
    this.context = new PlanContext(client)
  }

  /** Whether more updates are about to run. */
  get hasUpdates(): boolean {
    return this.#lanes.get('update')?.next !== undefined
  }

  /** Gives later runs these settings and roles. */
  reset(image: SessionImage): void {
    this.#image = image
    this.trim(0)
  }

  trim(idleSessions: number): void {
    for (const session of this.#idle.splice(idleSessions)) session.close()
  }

  add(name: LaneName, query: Runnable): void {
    const lane = getOrInsert(this.#lanes, name, () => new Lane(name, this.#client.clock))
    lane.queued.set(query.statement, (lane.queued.get(query.statement) ?? new Set<Runnable>()).add(query))
    this.#staff(lane)
  }

  /** Returns false if the query has started. */
  remove(name: LaneName, query: Runnable): boolean {
    return this.#lanes.get(name)!.remove(query)
  }

  #staff(lane: Lane): void {
    if (lane.movingWorkers > 0 || lane.workers >= knobs.maxLiveRuns || lane.next === undefined) return
    if (lane.workers > 0) probe('liveRunOvertaken')
    void this.#work(lane)
  }

  async #work(lane: Lane): Promise<void> {
    const image = this.#image
    const session = this.#idle.pop() ?? this.#newSession()
    const { task } = session
    lane.workers++
    lane.movingWorkers++
    for (
      let isFirst = true;
      image === this.#image && lane.movingWorkers === 1 && lane.next !== undefined;
      isFirst = false
    ) {
      const isPrompt = !lane.pacer?.pauseMs
      task.usedMicros = isPrompt ? 0 : knobs.longStatementMicros
      if (isFirst || task.isSpent()) await task.yield()
      const query: Runnable | undefined = lane.next
      if (query === undefined || image !== this.#image) break
      const { cpuMicros } = await this.#run(lane, session, query)
      if (isPrompt) lane.pacer?.charge(cpuMicros)
    }
    task.finish()
    lane.workers--
    lane.movingWorkers--
    if (image === this.#image) this.#idle.push(session)
    else session.close()
    this.#staff(lane)
  }

  async #run(lane: Lane, session: CommandContext, query: Runnable): Promise<RunCost> {
    const { task, clock, owner, database } = session
    const cost: RunCost = { cpuMicros: 0, waitMicros: 0 }
    const steps = query.run(session)
    let failure: { readonly error: unknown } | undefined
    let isMoving = true
    lane.remove(query)
    lane.countRunning(query, 1)
    try {
      for (;;) {
        const began = clock.monotonicMicros()
        this.context.session = session
        const { done, value } = steps.next()
        const paused = clock.monotonicMicros()
        cost.cpuMicros += paused - began
        if (done) break
        if (owner.waiting?.table === database.store.tables) throw new TableLocked(owner.waiting.lock.key)
        if (isMoving && (value === WAIT || cost.cpuMicros >= knobs.longStatementMicros)) {
          isMoving = false
          lane.movingWorkers--
          this.#staff(lane)
        }
        await (value === WAIT ? task.wait(session.ready()) : task.yield())
        if (value === WAIT) cost.waitMicros += clock.monotonicMicros() - paused
        if (session.cancelled !== undefined) throw session.cancelled
      }
    } catch (error) {
      failure = { error }
      this.context.session = session
      steps.return()
      session.fail()
    }
    this.context.session = this.#client
    if (!isMoving) lane.movingWorkers++
    lane.countRunning(query, -1)
    query.finish(session, cost, failure)
    return cost
  }

  #newSession(): CommandContext {
    const session = recordingCopy(this.#client)
    applyImage(session, this.#image)
    return session
  }
}
