/**
 * Lock tables: rows, tables and advisory keys, each with PostgreSQL's modes and conflicts ("Explicit Locking" in its
 * manual). Requests that conflict are granted first come, first served, unless that order itself closes a cycle of
 * waits. A request that closes any other cycle fails at once with deadlock_detected, so a cycle never stands.
 *
 * Locks only schedule: what decides at commit is the transaction's validated set.
 *
 * Not here: row locks without an entry (row-lock-table.ts), when locks are released (the transaction), the wire's cancel (the session aborts its owner's wait).
 */
import { assert, DbError, knobs } from '../base/index.ts'
import type { WriteCeiling } from './buffer/overlay.ts'

/** Row lock modes, weakest first. */
export const forKeyShare = 0
export const forShare = 1
export const forNoKeyUpdate = 2
export const forUpdate = 3

/** Table lock modes, weakest first, in pg_locks' order. */
export const accessShare = 0
export const rowShare = 1
export const rowExclusive = 2
export const shareUpdateExclusive = 3
export const share = 4
export const shareRowExclusive = 5
export const exclusive = 6
export const accessExclusive = 7

/** Advisory lock modes. */
export const advisoryShare = 0
export const advisoryExclusive = 1

/** conflicts[mode] is a bit set of the modes it conflicts with. */
export const rowConflicts = [0b1000, 0b1100, 0b1110, 0b1111]
export const tableConflicts = [
  0b1000_0000, 0b1100_0000, 0b1111_0000, 0b1111_1000, 0b1110_1100, 0b1111_1100, 0b1111_1110, 0b1111_1111,
]
export const advisoryConflicts = [0b10, 0b11]

/** Who holds and waits: one per session. At most one wait at a time. */
export class LockOwner {
  readonly id: number
  waiting: LockWait | undefined
  /** A wait for another node's answer. */
  remote: { abort(error: DbError): void; readonly forLock: boolean } | undefined
  /** In a cluster, where DDL may have passed this node by: what to wait for before a lock of the table counts. */
  admission: ((table: string, mode: number) => Promise<void> | undefined) | undefined

  /** Limits the buffered writes of its transactions. */
  ceiling: WriteCeiling | undefined

  /** The latest wait that found this owner among the holders of its lock. */
  blocked: LockWait | undefined

  constructor(id: number) {
    this.id = id
  }

  /** Whether another owner on this node waits for one of its locks. */
  get blocksOthers(): boolean {
    const lock = this.blocked?.lock
    return lock !== undefined && lock.queue.length > 0 && lock.holders.includes(this)
  }

  /** Wraps the wait for a remote request, so that cancelling or closing the session rejects it. */
  interruptible<T>(request: Promise<T>, forLock: boolean): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const wait = (this.remote = { abort: reject, forLock })
    const end = (): void => {
      if (this.remote === wait) this.remote = undefined
    }
    request.then(
      (value) => {
        end()
        resolve(value)
      },
      (error) => {
        end()
        reject(error)
      },
    )
    return promise
  }
}

/** Most locks have no queue of their own. */
const nobody: LockWait[] = []

class Lock {
  readonly key: string
  /** Side by side, not as objects: every transaction that uses a table is among its holders, and looks through them. */
  readonly holders: LockOwner[]
  /** A bit for each mode that the holder has. */
  readonly modes: number[]
  queue = nobody

  constructor(key: string, holder: LockOwner, modes: number) {
    this.key = key
    this.holders = [holder]
    this.modes = [modes]
  }

  modesOf(owner: LockOwner): number {
    const at = this.holders.indexOf(owner)
    return at < 0 ? 0 : this.modes[at]
  }

  /** Of a table: whether a lock that conflicts with a weak one is held or awaited. */
  get isStrong(): boolean {
    return this.modes.some((modes) => (modes & strongModes) !== 0) || this.queue.some(({ mode }) => mode >= share)
  }

  /** Whether somebody else holds one of the modes. */
  othersHold(owner: LockOwner | undefined, modes: number): boolean {
    for (let i = 0; i < this.modes.length; i++)
      if ((this.modes[i] & modes) !== 0 && this.holders[i] !== owner) return true
    return false
  }

  add(owner: LockOwner, modes: number): void {
    const at = this.holders.indexOf(owner)
    if (at >= 0) this.modes[at] |= modes
    else {
      this.holders.push(owner)
      this.modes.push(modes)
    }
  }

  /** False when the owner is no holder. */
  remove(owner: LockOwner, modes: number): boolean {
    const at = this.holders.indexOf(owner)
    if (at < 0) return false
    this.modes[at] &= ~modes
    if (this.modes[at] !== 0) return true
    const last = this.holders.length - 1
    this.holders[at] = this.holders[last]
    this.modes[at] = this.modes[last]
    this.holders.pop()
    this.modes.pop()
    return true
  }
}

const allModes = 0xff

export class LockWait {
  readonly owner: LockOwner
  readonly mode: number
  readonly lock: Lock
  readonly table: LockTable
  readonly promise: Promise<void>
  error: DbError | undefined
  granted = false
  resolve!: () => void

  constructor(owner: LockOwner, mode: number, lock: Lock, table: LockTable) {
    this.owner = owner
    this.mode = mode
    this.lock = lock
    this.table = table
    this.promise = new Promise((resolve) => {
      this.resolve = resolve
    })
  }

  /** Gives the wait up: the waiter's next `acquire` of this lock throws the error. */
  abort(error: DbError): void {
    if (this.granted || this.error) return
    this.error = error
    this.table.abandon(this)
    this.resolve()
  }
}

/** Ends the owner's wait, if it has one: whoever awaits it gets the error, and a lock granted meanwhile goes back. */
export function endWait(owner: LockOwner, error: DbError): void {
  const wait = owner.waiting
  if (wait === undefined) return
  wait.abort(error)
  wait.table.giveUp(owner)
}

export interface HeldLock {
  readonly key: string
  readonly mode: number
  readonly owner: LockOwner
  readonly granted: boolean
}

/** Weak table locks that are held outside the lock table (threads/worker-sessions.ts). */
export interface FastPath {
  /** Runs before a strong lock is requested. It grants the key's weak locks in the lock table, and allows no new ones. */
  contest(key: string): void
  /** Runs when the key has no strong holder or waiter. */
  relax(key: string): void
  held(): Iterable<HeldLock>
}

const strongModes = allModes & ~((1 << share) - 1)

export class LockTable {
  /** Counts the calls of `tryAcquire` that met a conflict. */
  refusals = 0
  fastPath: FastPath | undefined
  readonly #locks = new Map<string, Lock>()
  /** Keys that ACCESS EXCLUSIVE was asked of, and perhaps still is. */
  readonly #closed = new Set<string>()
  readonly #conflicts: readonly number[]
  readonly #describe: (key: string) => string

  /** @param describe how an error names a key. */
  constructor(conflicts: readonly number[], describe: (key: string) => string) {
    this.#conflicts = conflicts
    this.#describe = describe
  }

  /** True when granted (or already held as strong); false when the owner must await `owner.waiting.promise` and call again. */
  acquire(owner: LockOwner, key: string, mode: number): boolean {
    const wait = owner.waiting
    if (wait !== undefined) {
      assert(wait.lock.key === key && wait.table === this, 'one wait at a time')
      if (wait.error) {
        owner.waiting = undefined
        throw wait.error
      }
      if (!wait.granted) return false
      owner.waiting = undefined
      return true
    }
    if (this.#take(owner, key, mode)) return true
    const lock = this.#locks.get(key)!
    const waiting = new LockWait(owner, mode, lock, this)
    if (lock.queue === nobody) lock.queue = []
    lock.queue.splice(this.#placeOf(lock, owner), 0, waiting)
    owner.waiting = waiting
    for (const holder of lock.holders) if (holder !== owner && !holder.blocksOthers) holder.blocked = waiting
    for (let cycle = cycleOf(waiting); cycle !== undefined; cycle = cycleOf(waiting)) {
      const polite = cycle.find((one) => one.table.#isFree(one))
      if (polite === undefined) {
        this.giveUp(owner)
        throw new DbError('deadlock_detected', 'deadlock detected', {
          detail: `Process ${owner.id} waits for ${this.#describe(key)}, held by a process that waits for it.`,
          hint: 'Retry the transaction. Acquire locks in a consistent order to avoid deadlocks.',
        })
      }
      grant(polite)
    }
    if (waiting.granted) owner.waiting = undefined
    return waiting.granted
  }

  /** Like `acquire`, but answers false instead of waiting. */
  tryAcquire(owner: LockOwner, key: string, mode: number): boolean {
    if (!this.#take(owner, key, mode)) {
      this.refusals++
      return false
    }
    // Any other wait goes on: locks that come with a lease find their owners waiting for something else.
    if (owner.waiting?.granted && owner.waiting.lock.key === key) owner.waiting = undefined
    return true
  }

  /** Adds a holder whose lock was granted without an entry. */
  grant(owner: LockOwner, key: string, mode: number): void {
    const lock = this.#locks.get(key)
    if (lock === undefined) this.#enter(new Lock(key, owner, 1 << mode))
    else lock.add(owner, 1 << mode)
  }

  /** Gives up a mode of the key; without one, all that the owner holds on it. */
  release(owner: LockOwner, key: string, mode?: number): void {
    const lock = this.#locks.get(key)
    if (lock?.remove(owner, mode === undefined ? allModes : 1 << mode)) this.#wake(lock)
  }

  /** Replaces the owner's modes on a row with a weaker one. */
  downgrade(owner: LockOwner, key: string, mode: number): void {
    const lock = this.#locks.get(key)
    if (!lock?.remove(owner, allModes)) return
    lock.add(owner, 1 << mode)
    this.#wake(lock)
  }

  /** What the owner holds: each key once for each mode. */
  heldBy(owner: LockOwner): { key: string; mode: number }[] {
    const out: { key: string; mode: number }[] = []
    for (const lock of this.#locks.values()) {
      const modes = lock.modesOf(owner)
      for (let mode = 0; modes >>> mode !== 0; mode++) if (modes & (1 << mode)) out.push({ key: lock.key, mode })
    }
    return out
  }

  protected hasEntry(key: string): boolean {
    return this.#locks.has(key)
  }

  /** Runs when an entry is added or removed. */
  protected countEntry?(key: string, delta: 1 | -1): void

  /** Gives up everything that the owner holds. */
  releaseAll(owner: LockOwner): void {
    for (const lock of [...this.#locks.values()]) this.release(owner, lock.key)
  }

  /** Whether the owner holds the key in this very mode: SHARE is "stronger" than ROW EXCLUSIVE, and does not stand for it. */
  holds(owner: LockOwner, key: string, mode: number): boolean {
    return (this.modesOf(owner, key) & (1 << mode)) !== 0
  }

  /** @param modes a bit set */
  protected othersHold(owner: LockOwner | undefined, key: string, modes: number): boolean {
    return this.#locks.get(key)?.othersHold(owner, modes) === true
  }

  /** The modes that the owner holds on the key, as a bit set. */
  modesOf(owner: LockOwner, key: string): number {
    return this.#locks.get(key)?.modesOf(owner) ?? 0
  }

  /** Keys that others hold in ACCESS EXCLUSIVE mode, or wait for in it. */
  closedTo(owner: LockOwner): string[] {
    const out: string[] = []
    for (const key of this.#closed) {
      const lock = this.#locks.get(key)
      if (lock?.othersHold(owner, 1 << accessExclusive) || lock?.queue.some((wait) => wait.mode === accessExclusive))
        out.push(key)
      else if (!this.holds(owner, key, accessExclusive)) this.#closed.delete(key)
    }
    return out
  }

  /** Who waits for whom. */
  *waits(): Iterable<readonly [waiter: LockOwner, holder: LockOwner]> {
    for (const lock of this.#locks.values())
      for (const wait of lock.queue) for (const holder of this.blockers(wait)) yield [wait.owner, holder]
  }

  /** Gives up every wait for a key that `matches`. */
  abortWaits(matches: (key: string) => boolean, error: DbError): void {
    for (const lock of [...this.#locks.values()])
      if (lock.queue.length > 0 && matches(lock.key)) for (const wait of [...lock.queue]) wait.abort(error)
  }

  /** Everything held and waited for, for pg_locks. */
  *held(): Iterable<HeldLock> {
    yield* this.fastPath?.held() ?? []
    for (const lock of this.#locks.values()) {
      for (const [i, owner] of lock.holders.entries()) {
        for (let mode = 0; mode < 8; mode++) {
          if (lock.modes[i] & (1 << mode)) yield { key: lock.key, mode, owner, granted: true }
        }
      }
      for (const wait of lock.queue) yield { key: lock.key, mode: wait.mode, owner: wait.owner, granted: false }
    }
  }

  /** Ends the owner's wait, if it has one, whatever came of it. */
  giveUp(owner: LockOwner): void {
    const wait = owner.waiting
    if (wait === undefined) return
    owner.waiting = undefined
    if (wait.granted) this.release(owner, wait.lock.key, wait.mode)
    else if (wait.error === undefined) this.abandon(wait)
  }

  /** Takes a wait out of its queue; those behind it may go on. */
  abandon(wait: LockWait): void {
    const at = wait.lock.queue.indexOf(wait)
    if (at >= 0) wait.lock.queue.splice(at, 1)
    this.#wake(wait.lock)
  }

  /** Owners that a wait waits for: conflicting holders and conflicting waits queued before it. */
  blockers(wait: LockWait): LockOwner[] {
    const { lock, mode, owner } = wait
    const out = lock.holders.filter((holder, i) => holder !== owner && (lock.modes[i] & this.#conflicts[mode]) !== 0)
    for (const ahead of lock.queue) {
      if (ahead === wait) break
      if (ahead.owner !== owner && (this.#conflicts[mode] & (1 << ahead.mode)) !== 0) out.push(ahead.owner)
    }
    return out
  }

  /** Grants what conflicts with no holder, and with nobody who would wait before it. */
  #take(owner: LockOwner, key: string, mode: number): boolean {
    if (mode === accessExclusive) this.#closed.add(key)
    if (mode >= share) this.fastPath?.contest(key)
    const lock = this.#locks.get(key)
    if (lock === undefined) {
      this.#enter(new Lock(key, owner, 1 << mode))
      return true
    }
    const conflicts = this.#conflicts[mode]
    if (lock.othersHold(owner, conflicts)) return false
    // As in PostgreSQL, a row lock waits only for holders.
    if (this.#conflicts !== rowConflicts)
      for (let i = this.#placeOf(lock, owner) - 1; i >= 0; i--) if (conflicts & (1 << lock.queue[i].mode)) return false
    lock.add(owner, 1 << mode)
    return true
  }

  #enter(lock: Lock): void {
    this.#locks.set(lock.key, lock)
    this.countEntry?.(lock.key, 1)
  }

  /** Where the owner joins the queue: at its end, but before the first who waits for what it holds already. */
  #placeOf(lock: Lock, owner: LockOwner): number {
    const { queue } = lock
    const held = queue.length === 0 ? 0 : lock.modesOf(owner)
    if (held !== 0) for (let i = 0; i < queue.length; i++) if (this.#conflicts[queue[i].mode] & held) return i
    return queue.length
  }

  /** Whether no holder is in the way of a wait. */
  #isFree({ lock, owner, mode }: LockWait): boolean {
    return !lock.othersHold(owner, this.#conflicts[mode])
  }

  #wake(lock: Lock): void {
    let ahead = 0
    for (let i = 0; i < lock.queue.length;) {
      const wait = lock.queue[i]
      if ((this.#conflicts[wait.mode] & ahead) === 0 && this.#isFree(wait)) grant(wait)
      else {
        ahead |= 1 << wait.mode
        i++
      }
    }
    if (this.fastPath !== undefined && !lock.isStrong) this.fastPath.relax(lock.key)
    if (lock.holders.length > 0) return
    if (this.#closed.size > 0) this.#closed.delete(lock.key)
    if (this.#locks.size > knobs.keptLockEntries && this.#locks.delete(lock.key)) this.countEntry?.(lock.key, -1)
  }
}

function grant(wait: LockWait): void {
  const { lock } = wait
  lock.queue.splice(lock.queue.indexOf(wait), 1)
  lock.add(wait.owner, 1 << wait.mode)
  wait.granted = true
  if (lock.queue.length > 0) wait.owner.blocked = lock.queue[0]
  wait.resolve()
}

/** What the owner stands in a queue for. */
function queuedWait({ waiting }: LockOwner): LockWait | undefined {
  return waiting === undefined || waiting.granted || waiting.error !== undefined ? undefined : waiting
}

/** The waits of a shortest cycle through `start`, if there is one. */
function cycleOf(start: LockWait): LockWait[] | undefined {
  if (start.granted || !leadsToOwner(start)) return undefined
  const cameFrom = new Map<LockWait, LockWait | undefined>([[start, undefined]])
  for (const wait of cameFrom.keys()) {
    for (const blocker of wait.table.blockers(wait)) {
      const next = queuedWait(blocker)
      if (next === start) {
        const cycle: LockWait[] = []
        for (let one: LockWait | undefined = wait; one !== undefined; one = cameFrom.get(one)) cycle.push(one)
        return cycle
      }
      if (next !== undefined && !cameFrom.has(next)) cameFrom.set(next, wait)
    }
  }
  return undefined
}

/**
 * Whether there is a way from lock to holder to lock that ends at the newest waiter, as every cycle through it needs. Queues
 * are not looked at: those in one wait for the same lock, and the edges among a thousand of them are half a million.
 */
function leadsToOwner({ lock, owner }: LockWait): boolean {
  const locks = [lock]
  for (const { holders } of locks) {
    for (const holder of holders) {
      if (holder === owner) return true
      const next = queuedWait(holder)?.lock
      if (next !== undefined && !locks.includes(next)) locks.push(next)
    }
  }
  return false
}
