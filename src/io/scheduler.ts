/**
 * The cooperative scheduler of a thread (docs/decisions/runtime.md). One turn of the event loop runs, in this order:
 *
 *   protocol work      timers, input and `Tasks.yield`; never queued
 *   short statements   new input, then those that have yielded, then queued transactions, within the turn's budget
 *   long work          long statements and background work, which share one slice
 */
import { floatZero, knobs, probe } from '../base/index.ts'
import { FairQueue, Share } from './fair-queue.ts'
import { MemoryAdmission } from './memory-admission.ts'
import type { Clock, Tasks, Timer } from './ports.ts'
import { Stalls, stallMicros } from './stalls.ts'
import { defaultWeight, Task, type TaskOwner } from './task.ts'

/** The fraction of a busy thread that long work is guaranteed. */
const longShare = 1 / 4
/** Limits how long its earlier use of an idle thread counts against long work. */
const maxDebtMicros = 2_000
/** A thread counts as contended for this long after a short statement. */
const contentionMicros = 500_000
const anticipationMs = 1
/** Estimate: a client that has paused before this many statements in a row will pause again. */
const maxLateRequests = 8
const backgroundWeight = defaultWeight / 2

interface Waiter {
  readonly task: Task
  readonly share: Share
  readonly since: number
  readonly resolve: () => void
}

export class Scheduler {
  readonly clock: Clock
  readonly stalls = new Stalls()
  readonly memory = new MemoryAdmission()
  /** By role. The node's own work has the key 0. */
  readonly shares = new Map<number, Share>()
  /** The running time so far of all tasks, and of short statements. */
  busyMicros = 0
  shortMicros = 0
  /** Set while requests wait for a core. Idle time of this thread is then not free: other processes of a request need it. */
  isCrowded = false
  /** The fraction of the thread that long work gets while the machine is crowded. */
  crowdedShare = 1 / 8
  /** Called in each turn that has work. */
  onTurn: () => void = () => {}
  readonly #tasks: Pick<Tasks, 'yield' | 'after'>
  readonly #short = new FairQueue<Waiter>()
  readonly #long = new FairQueue<Waiter>()
  readonly #admissions = new FairQueue<Waiter>()
  readonly #paced = new Map<string, Task>()
  #callbacks: (() => void)[] = []
  #isTurnDue = false
  #anticipating: Timer | undefined
  #running: Task | undefined
  #runningSince = floatZero
  /** The task that was last taken from a queue, until it suspends. */
  #dispatched: Task | undefined
  #dispatchedFrom = this.#short
  /** In this turn: the running time so far, the short slices still to grant, and whether each queue has been served. */
  #turnMicros = floatZero
  #shortDue = floatZero
  #hasRunShort = false
  #hasAdmitted = false
  #hasRunLong = false
  /** The transactions that were queued when the turn began, less those admitted since. */
  #admissionsDue = floatZero
  /** When a short statement last ran, its task, and when that of another task last did. */
  #shortAt = Number.NEGATIVE_INFINITY
  #shortTask: Task | undefined
  #otherShortAt = Number.NEGATIVE_INFINITY
  /** When a short statement last ran whose client may send its next one at once. */
  #promptAt = Number.NEGATIVE_INFINITY
  /** When work outside the scheduler, such as Raft's or an embedding program's, last delayed a turn. */
  #foreignAt = Number.NEGATIVE_INFINITY
  #suspendedAt = floatZero
  /** A token bucket: the time that long work is owed as of `#creditAt`. */
  #credit = floatZero
  #creditAt = floatZero

  constructor(clock: Clock, tasks: Pick<Tasks, 'yield' | 'after'>) {
    this.clock = clock
    this.#tasks = tasks
  }

  shareOf(role: number): Share {
    if (!this.shares.has(role)) this.shares.set(role, new Share())
    return this.shares.get(role)!
  }

  task(owner: TaskOwner, role = 0): Task {
    const task = new Task(this, this.shareOf(role), owner)
    if (owner.isBackground) task.weight = backgroundWeight
    return task
  }

  /**
   * Await it between the small steps of an asynchronous loop.
   * @param name a constant, such as 'backup'
   * @param priority 'urgent' if transactions wait for the work; the same for each call with the name
   */
  pace(name: string, priority?: 'urgent'): Promise<void> {
    let task = this.#paced.get(name)
    if (task === undefined) {
      task = this.task({ isBackground: true, describe: () => name, isUrgent: () => priority === 'urgent' })
      this.#paced.set(name, task)
    }
    const now = this.clock.monotonicMicros()
    // A simulated clock stands still within a turn, so there each step yields.
    const continues = this.#running === task && now > this.#runningSince && now < task.deadline
    return continues ? Promise.resolve() : task.yield()
  }

  /** `pace` for code that knows only how to yield. */
  paced(name: string): Pick<Tasks, 'yield'> {
    return { yield: () => this.pace(name) }
  }

  /** Runs the callback in the next turn, before any queued task. */
  soon(callback: () => void): void {
    this.#callbacks.push(callback)
    this.#requestTurn()
  }

  /** Whether transactions are queued, or the turn's budget is spent. */
  get isOverloaded(): boolean {
    return this.#admissions.size > 0 || this.#turnMicros >= knobs.turnBudgetMicros
  }

  /** Whether even the statements of open transactions must wait, so that heartbeats are not late. */
  get isTurnFull(): boolean {
    return this.#turnMicros >= knobs.maxTurnMicros
  }

  /**
   * Whether the task's next transaction has to wait for `admit`. Once a turn has served its backlog, a transaction may overtake
   * those of its own role. Otherwise callers in this process, which return within the turn, would never let the queue empty.
   */
  mustQueue(task: Task): boolean {
    if (!this.isOverloaded) return false
    return (
      this.#turnMicros >= knobs.turnBudgetMicros || this.#admissionsDue > 0 || !this.#admissions.hasOnly(task.share)
    )
  }

  /** Whether the task, or a new one, competes with other tasks for this thread. */
  isContended(task?: Task): boolean {
    if (this.clock.monotonicMicros() - this.#shortBeside(task) < contentionMicros) return true
    for (const { task: other } of this.#long) if (other !== task && !other.owner.isBackground) return true
    return false
  }

  /**
   * Queues a new transaction. Admission waits only for the CPU, never for another transaction's end, so it cannot
   * deadlock with locks. Returns a function that withdraws it.
   */
  admit(task: Task, admitted: () => void): () => void {
    probe('transactionQueued')
    const waiter = this.#add(this.#admissions, task, admitted)
    return () => this.#remove(this.#admissions, waiter)
  }

  /** The methods below are for `Task`. */
  enqueue(task: Task): Promise<void> {
    this.suspend(task)
    const isLong = task.isLong || this.memory.restricts(task)
    const isPromoted = isLong && task.owner.isUrgent?.() === true
    if (isPromoted) probe('taskPromoted')
    return new Promise((resolve) => void this.#add(isLong && !isPromoted ? this.#long : this.#short, task, resolve))
  }

  resume(task: Task): void {
    if (this.#running === task) return
    if (this.#running !== undefined) this.suspend(this.#running)
    this.#running = task
    this.#runningSince = this.clock.monotonicMicros()
    task.deadline = this.#runningSince + task.leftMicros
    if (!Number.isNaN(task.idleSince)) {
      // A timer may take twice its delay.
      task.lateRequests = this.#runningSince - task.idleSince < 2000 * anticipationMs ? 0 : task.lateRequests + 1
      task.idleSince = Number.NaN
    }
    // The next turn ends the slice of a task that awaits something without suspending.
    if (task.owner.isBackground) this.#requestTurn()
  }

  suspend(task: Task): void {
    if (this.#running !== task) return
    const now = (this.#suspendedAt = this.clock.monotonicMicros())
    const micros = now - this.#runningSince
    this.#running = undefined
    if (task.isLong)
      this.#credit = Math.max(this.isCrowded ? -stallMicros : -maxDebtMicros, this.#creditOf(now) - micros)
    else this.#noteShort(task, now, micros)
    // A collection or a preemption stretches one slice, which must not make a short statement long.
    task.usedMicros += Math.min(micros, Math.max(0, task.leftMicros) + knobs.shortSliceMicros)
    task.leftMicros -= micros
    task.share.cpuMicros += micros
    this.#turnMicros += micros
    this.busyMicros += micros
    const { owner } = task
    if (micros > stallMicros)
      this.stalls.note(owner.isBackground ? 'background' : 'statement', owner.describe(), micros)
    // Only a turn resets the budget.
    if (this.#turnMicros > knobs.shortSliceMicros) this.#requestTurn()
    const isDispatched = this.#dispatched === task
    if (!isDispatched && this.#admissions.size === 0) return
    const weighted = (Math.max(1, micros) * defaultWeight) / task.weight
    // The later statements of a transaction count against its role's next admission.
    if (this.#admissions.size > 0) this.#admissions.charge(task.share, weighted)
    if (!isDispatched) return
    if (this.#dispatchedFrom !== this.#admissions) this.#dispatchedFrom.charge(task.share, weighted)
    this.#dispatch()
  }

  finish(task: Task): void {
    this.suspend(task)
    task.idleSince = this.#suspendedAt
    this.memory.forget(task)
  }

  #noteShort(task: Task, now: number, micros: number): void {
    if (task.lateRequests < maxLateRequests) this.#promptAt = now
    if (this.#shortTask !== task) this.#otherShortAt = this.#shortAt
    this.#shortTask = task
    this.#shortAt = now
    this.shortMicros += micros
  }

  #shortBeside(task: Task | undefined): number {
    return this.#shortTask === task ? this.#otherShortAt : this.#shortAt
  }

  #creditOf(now: number): number {
    this.#credit = Math.min(
      knobs.idleSliceMicros,
      this.#credit + (now - this.#creditAt) * (this.isCrowded ? this.crowdedShare : longShare),
    )
    this.#creditAt = now
    return this.#credit
  }

  #add(queue: FairQueue<Waiter>, task: Task, resolve: () => void): Waiter {
    const waiter = { task, share: task.share, since: this.clock.monotonicMicros(), resolve }
    queue.add(waiter)
    this.#requestTurn()
    return waiter
  }

  #remove(queue: FairQueue<Waiter>, waiter: Waiter): void {
    if (queue.delete(waiter)) waiter.share.waitMicros += this.clock.monotonicMicros() - waiter.since
  }

  #requestTurn(): void {
    if (this.#isTurnDue) return
    this.#isTurnDue = true
    void this.#tasks.yield().then(this.#turn)
  }

  readonly #turn = (): void => {
    if (this.#running !== undefined) {
      this.#hasRunLong = true
      this.suspend(this.#running)
    } else if (this.#hasRunLong) {
      const now = this.clock.monotonicMicros()
      if (now - this.#suspendedAt > knobs.contendedSliceMicros) this.#foreignAt = now
    }
    const callbacks = this.#callbacks
    this.#callbacks = []
    this.#isTurnDue = this.#hasRunShort = this.#hasAdmitted = this.#hasRunLong = false
    this.#dispatched = undefined
    this.#turnMicros = 0
    this.#shortDue = this.#short.size
    this.#admissionsDue = this.#admissions.size
    this.onTurn()
    for (const callback of callbacks) callback()
    this.#dispatch()
  }

  /** Starts the turn's next task. Every queue is served at least once in a turn, so none starves. */
  #dispatch(): void {
    this.#dispatched = undefined
    if (this.#hasRunLong) return
    const hasBudget = this.#turnMicros < knobs.turnBudgetMicros
    if (this.#shortDue > 0 && (hasBudget || !this.#hasRunShort)) {
      this.#shortDue--
      this.#hasRunShort = true
      const waiter = this.#short.next()
      this.#grant(this.#short, waiter, waiter.task.isLong ? 2 * knobs.contendedSliceMicros : knobs.shortSliceMicros)
    } else if (this.#admissions.size > 0 && (hasBudget || !this.#hasAdmitted)) {
      this.#hasAdmitted = true
      this.#admissionsDue--
      this.#grant(this.#admissions, this.#admissions.next(), knobs.shortSliceMicros)
    } else if (this.#long.size > 0) this.#dispatchLong()
  }

  #dispatchLong(): void {
    const now = this.clock.monotonicMicros()
    const waiter = this.memory.next(this.#long, now)
    if (waiter === undefined) return this.#requestTurnLater()
    const sinceShort = now - this.#shortBeside(waiter.task)
    const credit = this.#creditOf(now)
    const isExpected = Math.max(sinceShort, now - this.#promptAt) < anticipationMs * 1000
    if (knobs.anticipation && credit < 0 && (this.isCrowded || isExpected)) {
      probe('anticipation')
      return this.#requestTurnLater()
    }
    const isContended = this.isCrowded || sinceShort < contentionMicros || now - this.#foreignAt < contentionMicros / 20
    const owed = Math.min(credit, this.#turnMicros)
    this.#hasRunLong = true
    this.memory.noteGrant(waiter, now)
    this.#grant(this.#long, waiter, isContended ? Math.max(knobs.contendedSliceMicros, owed) : knobs.idleSliceMicros)
  }

  #requestTurnLater(): void {
    this.#anticipating ??= this.#tasks.after(anticipationMs, () => {
      this.#anticipating = undefined
      this.#requestTurn()
    })
  }

  #grant(queue: FairQueue<Waiter>, waiter: Waiter, micros: number): void {
    this.#remove(queue, waiter)
    this.#dispatched = waiter.task
    this.#dispatchedFrom = queue
    waiter.task.leftMicros = micros
    waiter.resolve()
    this.#requestTurn()
  }
}
