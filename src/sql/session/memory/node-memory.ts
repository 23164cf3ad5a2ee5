/**
 * The memory accounts of a thread's SQL layer, and its response to pressure:
 *
 *   store ─┬─ transactions                            above the queries' share   caches shrink
 *          ├─ plans                                   above half the limit       operators spill early, and few large statements advance
 *          ├─ feeds                                   above the limit            the largest statement fails
 *          └─ sessions ── role ── session ── statement
 */
import { DbError, knobs, largeAllocationBytes, MemoryAccount, probe } from '../../../base/index.ts'
import type { TransactionStore } from '../../../transaction/index.ts'
import { parsedForms } from '../../regexp/parse-cache.ts'

/** The part of the heap that sessions may hold. Estimates are low, and results are copied. */
const heapShare = 0.3
/** How far the limit may be passed while cancelled statements unwind. */
const overshoot = 1.25

export interface MemoryHolder {
  readonly account: MemoryAccount
  /** Whether it runs a statement that a cancellation would end, or that one is ending. */
  readonly state: 'idle' | 'running' | 'failing'
  fail(error: DbError): void
}

/** Watches a server's resident memory. */
export interface ResidentGuard {
  /** Cheap. Call it while allocating much without yielding. */
  check(): void
  /** Frees garbage and cached blocks if necessary. Returns whether the process can then grow by so many bytes. */
  makeRoom(bytes: number): boolean
}

export interface RoleMemory {
  readonly sessions: MemoryAccount
  /** Its uncommitted writes. This account has no parent, because the store's account of transactions counts them too. */
  readonly writes: MemoryAccount
  /** Once a query of a role with a ceiling has moved: the KiB that it holds on each thread, and last their sum. */
  counters?: Int32Array
}

export const mebibytes = (bytes: number): string => `${Math.ceil(bytes / 2 ** 20)} MiB`

export class NodeMemory {
  readonly sessions: MemoryAccount
  readonly plans: MemoryAccount
  readonly feeds: MemoryAccount
  readonly roles = new Map<number, RoleMemory>()
  /** The sessions that hold any. */
  readonly holders = new Set<MemoryHolder>()
  /** Called while memory is scarce. */
  onPressure: () => void = () => {}
  guard: ResidentGuard | undefined
  /** See `noteExcess`. */
  #excessBytes = 0
  /** Whether the cache alone cannot make up for them. */
  #isFull = false
  /** The bytes required since the last `makeRoom`. */
  #uncheckedBytes = 0
  readonly #planBytes: number
  readonly #store: TransactionStore
  /** With worker threads: the KiB that each thread's sessions hold, and last their sum. */
  #counters: Int32Array | undefined
  #thread = 0

  constructor(store: TransactionStore) {
    const { budget, accounts, io } = store
    const ofBudget = budget?.isExplicit ? budget.sessions : Number.POSITIVE_INFINITY
    this.#store = store
    this.sessions = accounts.child(Math.floor(Math.min(ofBudget, io.tasks.heapBytes * heapShare)))
    this.#planBytes = Math.min(knobs.maxPlanCacheBytes, budget?.plans ?? io.tasks.heapBytes / 16)
    this.plans = accounts.child(this.#planBytes)
    this.feeds = accounts.child()
  }

  share(counters: Int32Array, thread: number): void {
    this.#counters = counters
    this.#thread = thread
    this.changed()
  }

  role(role: number): RoleMemory {
    if (!this.roles.has(role)) this.roles.set(role, { sessions: this.sessions.child(), writes: new MemoryAccount() })
    return this.roles.get(role)!
  }

  /** Returns the role's counters, for a worker thread. */
  shareRole(oid: number): Int32Array {
    const role = this.role(oid)
    role.counters ??= new Int32Array(new SharedArrayBuffer(this.#counters!.byteLength))
    this.usedBy(role)
    return role.counters
  }

  /** Returns the bytes that a role holds on all threads, and tells them this one's part. */
  usedBy({ sessions, writes, counters }: RoleMemory): number {
    const own = sessions.used + writes.used
    if (counters === undefined) return own
    publish(counters, this.#thread, own)
    return own + this.#elsewhere(counters)
  }

  /** Call when a worker thread has ended. */
  forgetThread(thread: number): void {
    publish(this.#counters!, thread, 0)
    for (const { counters } of this.roles.values()) if (counters !== undefined) publish(counters, thread, 0)
  }

  #elsewhere(counters: Int32Array): number {
    return 1024 * (counters[counters.length - 1] - counters[this.#thread])
  }

  /** The bytes that count against the limit, on all threads. */
  get used(): number {
    const elsewhere = this.#counters === undefined ? 0 : this.#elsewhere(this.#counters)
    const { budget, memory } = this.#store
    // Keys of uncommitted writes cannot spill.
    const unspilled = budget?.isExplicit
      ? Math.min(Math.max(0, memory.used - budget.transactions), this.sessions.limit / 2)
      : 0
    return this.sessions.used + this.feeds.used + elsewhere + unspilled
  }

  get isScarce(): boolean {
    return this.#isFull || 2 * this.used > this.sessions.limit
  }

  /**
   * The process needs so many more bytes for memory that no account sees. The cache gives them up first, then transactions and plans,
   * each down to a quarter. Negative bytes go back in reverse, and the cache may then exceed its share.
   */
  noteExcess(bytes: number): void {
    const { budget, memory, engine } = this.#store
    const least = budget!.cache - budget!.maxCache
    if (bytes <= 0 && this.#excessBytes === least) return
    const [ofCache, ofOthers] = [0.75 * budget!.cache, budget!.transactions + this.#planBytes]
    if (bytes > 0 && engine.lendCache !== undefined) {
      // Space that the cache has not filled frees nothing.
      const { blockCacheBytes, indexBytes = 0 } = engine.stats()
      const unfilled = budget!.cache - this.#borrowedBytes - blockCacheBytes - indexBytes
      this.#excessBytes = Math.max(this.#excessBytes, Math.min(unfilled, ofCache))
    }
    this.#excessBytes = Math.max(least, Math.min(this.#excessBytes + bytes, ofCache + 0.75 * ofOthers))
    const kept = 1 - Math.max(0, this.#excessBytes - ofCache) / ofOthers
    memory.limit = Math.floor(kept * budget!.transactions)
    this.plans.limit = Math.floor(kept * this.#planBytes)
    this.#isFull = kept < 1
    this.changed()
  }

  /** The bytes of the cache's share that sessions hold. */
  get #borrowedBytes(): number {
    return Math.max(0, this.used - this.#store.budget!.queries)
  }

  /** Call it after a charge or a release. */
  changed(): void {
    if (this.#counters !== undefined) publish(this.#counters, this.#thread, this.sessions.used)
    const { budget, engine } = this.#store
    if (budget !== undefined) engine.lendCache?.(this.#borrowedBytes + this.#excessBytes)
    if (!this.isScarce) return
    parsedForms.clear()
    this.onPressure()
  }

  /** Makes space for so many more bytes, in the accounts and in the process. Throws out_of_memory. */
  require(requester: MemoryHolder, bytes: number): void {
    this.#requireInAccounts(requester, bytes)
    if (this.guard === undefined || (this.#uncheckedBytes += bytes) < largeAllocationBytes) return
    this.#uncheckedBytes = 0
    // Small statements go on in a full process.
    if (requester.account.used + bytes < this.sessions.limit / 8) this.guard.check()
    else if (!this.guard.makeRoom(bytes)) throw this.exhausted()
  }

  /** Fails larger statements, or throws if the requester has to fail instead. */
  #requireInAccounts(requester: MemoryHolder, bytes: number): void {
    const { limit } = this.sessions
    const total = this.used + bytes
    if (total <= limit) return
    let [largest, most, unwinding, greatest] = [requester, requester.account.used + bytes, 0, 0]
    for (const holder of this.holders) {
      const { state, account } = holder
      if (holder === requester) continue
      greatest = Math.max(greatest, account.used)
      if (state === 'failing') unwinding += account.used
      else if (state === 'running' && account.used > most) [largest, most] = [holder, account.used]
    }
    // Without a chosen budget, only lattice.statement_memory limits a statement that has the memory to itself.
    if (!this.#store.budget?.isExplicit && total - unwinding - Math.max(most, greatest) < limit / 8) return
    const isSmall = requester.account.used + bytes < limit / 256
    if (total - unwinding > limit && largest !== requester) {
      probe('largestStatementFailed')
      largest.fail(this.exhausted())
      unwinding += most
    }
    if (!isSmall && (total - unwinding > limit || total > limit * overshoot)) throw this.exhausted()
  }

  exhausted(): DbError {
    const { budget } = this.#store
    const source = budget?.isExplicit ? `a memory budget of ${mebibytes(budget.total)}` : "the size of the node's heap"
    return new DbError('out_of_memory', "statement exceeds the node's memory budget", {
      detail: `All sessions together may hold ${mebibytes(this.sessions.limit)}, given ${source}.`,
      hint: 'Raise --memory (memory.total), work on fewer rows or shorter values at once, load data with COPY, or retry when fewer large statements run.',
    })
  }
}

/** Sets a thread's counter. */
function publish(counters: Int32Array, thread: number, bytes: number): void {
  const kib = Math.floor(bytes / 1024)
  Atomics.add(counters, counters.length - 1, kib - Atomics.exchange(counters, thread, kib))
}
