/**
 * The advisory locks of a session: those that it keeps until it releases them or ends, and those of its transaction. In a
 * cluster they are asked for, and the statement waits for the answer.
 *
 * Not here: the functions that take them (session-functions.ts), who else has them (LockTable, node/cluster/advisory-locks.ts).
 */
import { DbError, END, getOrInsert, type Step, WAIT } from '../../../base/index.ts'
import { advisoryExclusive } from '../../../transaction/index.ts'
import type { OwnedTransaction } from '../../../transaction/owned-transaction.ts'
import type { CallContext, PreparedStatements, Waiting } from '../contexts.ts'

interface Held {
  readonly key: string
  readonly mode: number
  /** The value of `changes` when it was taken. */
  readonly taken: number
}

const nameOf = (key: string, mode: number) => `${key} ${mode}`

interface Request {
  readonly name: string
  granted: boolean | undefined
  error: unknown
  promise: Promise<void>
}

export class SessionAdvisoryLocks {
  readonly #session: CallContext & PreparedStatements & Waiting
  readonly #kept: Held[] = []
  readonly #transactions: Held[] = []
  /** By key: how often it was taken in each mode. */
  readonly #counts = new Map<string, [exclusive: number, shared: number]>()
  #asked: Request | undefined
  /** Inside a restricted operation: this many of `#kept` belong to its caller. */
  #hidden = 0
  /** Counts the locks taken and released, for `rewind`. */
  changes = 0
  /** The session-level locks that this request has released. */
  #released: (Held & { readonly released: number })[] = []
  /** After `rewind`: the locks that the earlier run took, by `nameOf`, and those that it released. */
  readonly #retaken = new Map<string, Held[]>()
  #rereleased: Held[] = []
  /** The releases that the locks' leader has yet to confirm. */
  readonly #releasing = new Set<Promise<unknown>>()
  /** The check of the locks that precedes a transaction's commit. */
  #confirmation: { readonly transaction: number; pending?: Promise<void>; error?: unknown } | undefined

  constructor(session: CallContext & PreparedStatements & Waiting) {
    this.#session = session
  }

  get holdsSessionLocks(): boolean {
    return this.#kept.length > 0
  }

  /** What is held, each once however often it was taken. */
  held(): Iterable<Held> {
    return new Map([...this.#kept, ...this.#transactions].map((h) => [nameOf(h.key, h.mode), h])).values()
  }

  /** Takes a lock, or suspends the running statement until it can be had; false when it is not to wait. */
  take(key: string, mode: number, wait: boolean, transaction: boolean): boolean {
    const { database, owner, running, repetition } = this.#session
    if (!transaction) repetition.forbid()
    const { advisory } = database.store
    if (this.#retaken.size > 0 && this.#retaken.get(nameOf(key, mode))?.pop() !== undefined) this.#count(key, mode, -1)
    else if (database.cluster !== undefined) {
      if (!this.#ask(key, mode, wait)) return false
    } else if (!wait) {
      if (!advisory.tryAcquire(owner, key, mode)) return false
    } else if (!advisory.acquire(owner, key, mode)) {
      const { promise } = owner.waiting!
      running!.blocker = { ready: () => promise }
      running!.suspend(WAIT)
    }
    ;(transaction ? this.#transactions : this.#kept).push({ key, mode, taken: this.changes++ })
    this.#count(key, mode, 1)
    return true
  }

  /** How often the lock is held after the change. */
  #count(key: string, mode: number, change: number): number {
    const counts = getOrInsert(this.#counts, key, (): [number, number] => [0, 0])
    const count = (counts[mode === advisoryExclusive ? 0 : 1] += change)
    if (counts[0] === 0 && counts[1] === 0) this.#counts.delete(key)
    return count
  }

  #ask(key: string, mode: number, wait: boolean): boolean {
    const name = `${key} ${mode} ${wait}`
    if (this.#asked?.name !== name) this.#asked = this.#request(name, key, mode, wait)
    const { granted, error, promise } = this.#asked
    if (granted === undefined && error === undefined) {
      const running = this.#session.running!
      running.blocker = { ready: () => promise }
      running.suspend(WAIT)
    }
    this.#asked = undefined
    if (error !== undefined) throw error
    return granted!
  }

  #request(name: string, key: string, mode: number, wait: boolean): Request {
    const { database, owner, processId } = this.#session
    const cluster = database.cluster!
    const one: Request = { name, granted: undefined, error: undefined, promise: Promise.resolve() }
    const wanted = new AbortController()
    const request = cluster.lockAdvisory(processId, key, mode, wait, wanted.signal)
    one.promise = owner.interruptible(request, true).then(
      (granted) => {
        one.granted = granted
      },
      (error) => {
        one.error = error
        wanted.abort()
        // It may have been granted just before.
        request.then(
          (granted) => granted && cluster.unlockAdvisory(processId, key, mode),
          () => {},
        )
      },
    )
    return one
  }

  /** Releases one that the session keeps; false when there is none. */
  release(key: string, mode: number): boolean {
    this.#session.repetition.forbid()
    const at = this.#kept.findLastIndex((h) => h.key === key && h.mode === mode)
    const again = this.#rereleased.findIndex((h) => h.key === key && h.mode === mode)
    if (again < 0 && at < this.#hidden) return false
    const [held] = again < 0 ? this.#kept.splice(at, 1) : this.#rereleased.splice(again, 1)
    if (again < 0) this.#letGo([held])
    this.#released.push({ ...held, released: this.changes++ })
    return true
  }

  /** Prepares for the calls since `changes` had this value to be made again. Their locks stay held until `endReplay`. */
  rewind(changes: number): void {
    for (const list of [this.#kept, this.#transactions])
      while (list.length > 0 && list.at(-1)!.taken >= changes) {
        const held = list.pop()!
        const name = nameOf(held.key, held.mode)
        if (this.#retaken.get(name)?.push(held) === undefined) this.#retaken.set(name, [held])
      }
    for (const one of this.#released) if (one.released >= changes && one.taken < changes) this.#rereleased.push(one)
    this.#released = this.#released.filter(({ released }) => released < changes)
  }

  endReplay(): void {
    for (const locks of this.#retaken.values()) this.#letGo(locks)
    this.#retaken.clear()
    this.#rereleased = []
  }

  forgetReleases(): void {
    if (this.#released.length > 0) this.#released = []
  }

  /** Releases all that the session keeps. */
  releaseAll(): void {
    this.#session.repetition.forbid()
    this.#letGo(this.#kept.splice(this.#hidden))
  }

  /** Protects the session-level locks from release. The returned function ends that, and releases those taken since. */
  isolate(): () => void {
    const [before, count] = [this.#hidden, this.#kept.length]
    this.#hidden = count
    return () => {
      this.#hidden = before
      this.#letGo(this.#kept.splice(count))
    }
  }

  /** Call it when the session ends. */
  end(): void {
    this.endReplay()
    this.#hidden = 0
    this.releaseAll()
  }

  /** How many the transaction has, for `releaseSince`. */
  get mark(): number {
    return this.#transactions.length
  }

  /** Releases those that the transaction has taken since; all of them at its end. */
  releaseSince(mark: number): void {
    if (this.#transactions.length > mark) this.#letGo(this.#transactions.splice(mark))
  }

  /** END or WAIT. Call before a commit, which must fail if another session may have had one of the locks. */
  confirm(tx: OwnedTransaction): Step {
    const { database, processId, owner } = this.#session
    if (this.#counts.size === 0 || database.cluster === undefined) return END
    const transaction = tx.id
    if (this.#confirmation?.transaction !== transaction) {
      const locks = [...this.held()]
      const check = (): Promise<void> | undefined =>
        database.cluster!.confirmAdvisory(processId, locks)?.then((kept) => {
          if (!kept) throw advisoryLockLost()
        })
      // A commit request could be delayed beyond the lease.
      tx.checkWhenPrepared?.(check)
      const renewal = check()
      const end = (error: unknown): void => void (this.#confirmation = { transaction, error })
      this.#confirmation = { transaction, pending: renewal && owner.interruptible(renewal, false).then(end, end) }
    }
    const { pending, error } = this.#confirmation
    if (error !== undefined) throw error
    if (pending === undefined) return END
    this.#session.blocker = { ready: () => pending }
    return WAIT
  }

  /** END or WAIT. Call before a request ends, so that its client finds the released locks free on every node. */
  awaitReleases(): Step {
    if (this.#releasing.size === 0) return END
    this.#session.blocker = { ready: async () => void (await Promise.all(this.#releasing)) }
    return WAIT
  }

  #letGo(locks: readonly Held[]): void {
    const { cluster, store } = this.#session.database
    for (const { key, mode } of locks) {
      const left = this.#count(key, mode, -1)
      const sent: Promise<unknown> | undefined = cluster
        ?.unlockAdvisory(this.#session.processId, key, mode)
        ?.then(() => this.#releasing.delete(sent!))
      if (sent !== undefined) this.#releasing.add(sent)
      if (cluster === undefined && left === 0) store.advisory.release(this.#session.owner, key, mode)
    }
  }
}

export function advisoryLockLost(): DbError {
  return new DbError('admin_shutdown', 'terminating connection because one of its advisory locks was lost', {
    detail: 'Its node was unreachable, and another session may have taken the lock meanwhile.',
    hint: 'Connect again, and take the lock again.',
  })
}
