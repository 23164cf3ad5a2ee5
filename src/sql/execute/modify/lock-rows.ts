/**
 * Locking the rows that a statement has found, for UPDATE, DELETE and SELECT … FOR UPDATE.
 *
 * Under READ COMMITTED, a row that changed after the snapshot is read again and the condition is tested again, as in
 * PostgreSQL. A join without a `JoinRecheck`, or a changed primary key, restarts the statement. Higher levels raise 40001.
 */

import { DbError, END, knobs, ROW, type Step, storageOfKey, WAIT } from '../../../base/index.ts'
import { OutOfLine } from '../../../encoding/index.ts'
import { forKeyShare, forUpdate, rerunStatement } from '../../../transaction/index.ts'
import { isReferenceTable } from '../../catalog/regional-tables.ts'
import { referencesTo } from '../constraints/foreign-keys.ts'
import { excludeChildren, isGuarded } from '../constraints/reference-guards.ts'
import { type Eval, type Execution, type NodeDescription, Operator, patiently } from '../execution.ts'
import { foundHasLargeValues, LargeValueReader } from '../large-values.ts'
import { Lookahead } from '../lookahead.ts'
import type { RowDecoder } from '../scan/decoder.ts'
import { resultIfSettled, settled } from '../settled.ts'
import { requireRealRun } from '../speculation.ts'
import type { TableAccess } from '../tables.ts'
import { foundXmin } from '../version-columns.ts'
import { MovedRowSearch } from './moved-row-search.ts'
import { movedAt } from './moved-rows.ts'
import { concurrent, latest, newest, retry } from './row-locks.ts'
import type { Writing } from './row-writer.ts'

/** How a locked row is looked at again. */
export interface Recheck {
  /** Only one relation is read: its newest version can be tested by itself. */
  readonly single: boolean
  /** @param key of the row: a partition may have other layouts than the next. */
  readonly decoder: (key: Uint8Array) => RowDecoder
  readonly table: (key: Uint8Array) => TableAccess
  readonly condition: Eval | undefined
  /** Returns the register of `xmin`, if the statement reads it. */
  readonly xmin: () => number | undefined
  /** Called before a restart for a changed primary key. */
  readonly onMoved?: (at: number) => void
}

/** Tests a joined row again after its locked rows were refreshed. */
export interface JoinRecheck {
  readonly uses: ReadonlySet<number>
  passes(x: Execution): Writing<boolean>
}

/** For a row whose conditions a `JoinRecheck` tests. */
export const refreshOnly = (recheck: Recheck): Recheck => ({ ...recheck, single: true, condition: undefined })

/** Returns a function that restores an operator's row. A join goes on from its registers, which a recheck overwrites. */
export function savedRow({ r }: Execution, input: Operator): () => void {
  const saved = Array.from(input.produced(), (register) => [register, r[register]] as const)
  return () => {
    for (const [register, value] of saved) r[register] = value
  }
}

/** Locks a row the statement found, and brings the registers up to date. False: the row no longer qualifies. */
export function lockFound(
  x: Execution,
  key: Uint8Array,
  mode: number,
  recheck: Recheck,
  policy: 'wait' | 'nowait' | 'skip' = 'wait',
  locks = x.tx.lockCount,
): Writing<boolean> {
  const { tx } = x
  const step = tx.lockRow(key, mode, policy)
  if (step === WAIT) return retry(lockFound, x, key, mode, recheck, policy, locks)
  if (step === END || tx.store.isLatest(tx.snapshot, storageOfKey(key))) return settled(step === ROW)
  const at = tx.newest(key)
  return at >= 0 && at <= tx.snapshot ? settled(true) : recheckLocked(x, key, mode, recheck, locks, at)
}

/** @param at the result of `Transaction.newest` */
function* recheckLocked(
  x: Execution,
  key: Uint8Array,
  mode: number,
  recheck: Recheck,
  locks: number,
  at: number,
): Writing<boolean> {
  if ((at < 0 ? yield* retry(newest, x, key) : at) <= x.tx.snapshot) return true
  // A statement that has read only its transaction's own writes has no snapshot yet, and starting over would choose none.
  if (x.tx.snapshot === 0 && x.tx.overlay.writtenBy(key) >= 0) return true
  const table = recheck.table(key)
  if (table.descriptor.partitionOf !== undefined && (yield* movedAt(x, key, 'partition')) > x.tx.snapshot)
    throw new DbError(
      'serialization_failure',
      'tuple to be locked was already moved to another partition due to concurrent update',
    )
  if (table.key.columns.length > 0 && (yield* movedAt(x, key, 'key')) > x.tx.snapshot) {
    if (x.tx.isolation !== 'read committed') throw concurrent('update')
    recheck.onMoved?.(yield* movedAt(x, key, 'key'))
    x.tx.unlockSince(locks)
    throw rerunStatement
  }
  if ((yield* latest(x, key)) !== ROW) {
    if (x.tx.isolation !== 'read committed') throw concurrent('delete')
    // Another one may want to add it again.
    x.tx.unlockSince(locks)
    return false
  }
  if (x.tx.isolation !== 'read committed') {
    if (mode === forKeyShare && (yield* keepsKeys(x, table, key))) return true
    throw concurrent('update')
  }
  if (!recheck.single) throw rerunStatement
  const { found } = x.tx
  if (foundHasLargeValues(found)) yield* new LargeValueReader(x.tx, x, table, 'latest').assembleFound(key)
  recheck.decoder(key).decode(x.r, found.slab.bytes, found.slab.view, found.valueStart)
  const xmin = recheck.xmin()
  if (xmin !== undefined) x.r[xmin] = foundXmin(x, table, key)
  return recheck.condition === undefined || (yield* patiently(x, recheck.condition)) === true
}

/** Whether the version in `found` has the same unique keys as the snapshot's. */
function* keepsKeys(x: Execution, table: TableAccess, key: Uint8Array): Writing<boolean> {
  const unique = table.indexes.filter(({ info }) => info.unique && info.predicate === undefined)
  const columns = unique.flatMap(({ info }) => info.columns.map((c) => c.column)).filter((n) => n > 0)
  if (columns.length === 0) return true
  const read = (): unknown[] =>
    columns.map((n) => {
      const { slab, valueStart } = x.tx.found
      const value = table.read(n, slab.bytes, slab.view, valueStart)
      return value === null || value instanceof OutOfLine ? value : table.types[n - 1].key(value)
    })
  const now = read()
  while (x.tx.get(key) === WAIT) {
    x.blocker = x.tx.blocker
    yield WAIT
  }
  return read().every((value, i) => value === now[i])
}

/** SELECT … FOR UPDATE and the weaker forms: rows go on once they are locked. */
export interface RowLock {
  readonly key: number
  readonly mode: number
  readonly policy: 'wait' | 'nowait' | 'skip'
  readonly recheck: Recheck
}

export class LockRows extends Operator {
  readonly input: Operator
  readonly locks: readonly RowLock[]
  #running: Writing<boolean> | undefined
  #returned = 0
  #skipped = 0
  /** The rows that earlier runs skipped. It halves with each run. */
  #skippedBefore = 0
  /** Under READ COMMITTED, for a single table: the keys of the returned rows. */
  #keys: Uint8Array[] | undefined
  #movedAt = 0
  #search: MovedRowSearch | undefined
  readonly #join: JoinRecheck | undefined
  #restore: (() => void) | undefined

  constructor(input: Operator, locks: readonly RowLock[], join: JoinRecheck | undefined, clustered: boolean) {
    super()
    const quota = (): number =>
      locks.length * Math.min(knobs.prefetchWindowRows, Math.max(1, this.rowGoal - this.#returned))
    const extraRows = (): number => Math.min(knobs.maxExtraLockCandidates, 2 * this.#skippedBefore)
    this.input = clustered
      ? new Lookahead(input, { kind: 'lock', quota, extraRows, work: [(x) => this.#lock(x)] })
      : input
    const onMoved = (at: number): void => {
      this.#movedAt = at
    }
    this.locks = locks.map((lock) => ({ ...lock, recheck: { ...lock.recheck, onMoved } }))
    this.#join = join
  }
  produces(): readonly number[] {
    return this.input.produces()
  }
  override inputs(): readonly Operator[] {
    return [this.input]
  }
  override expect(rows: number): void {
    this.rowGoal = rows
    this.input.expect(rows + (this.locks.some((l) => l.policy === 'skip') ? knobs.spareLockCandidates : 0))
  }
  require(needed: ReadonlySet<number>): void {
    this.input.require(new Set([...needed, ...this.locks.map((l) => l.key), ...(this.#join?.uses ?? [])]))
  }
  open(x: Execution): void {
    for (const { policy } of this.locks)
      if (policy !== 'wait') x.session.replay.note('restartable', policy === 'skip' ? 'SKIP LOCKED' : 'NOWAIT')
    this.#running = undefined
    this.#skippedBefore = Math.max(this.#skipped, this.#skippedBefore >> 1)
    this.#returned = this.#skipped = 0
    this.#restore = this.#search = undefined
    const isSingle = this.#join === undefined && this.locks[0].recheck.single
    this.#keys = isSingle && x.tx.isolation === 'read committed' ? [] : undefined
    this.input.open(x)
  }
  next(x: Execution): Step {
    requireRealRun(x)
    for (;;) {
      if (this.#running === undefined) {
        this.#restore?.()
        this.#restore = undefined
        const step = this.input.next(x)
        if (step !== ROW) return step
        this.#running = this.#search?.admit(x, x.r[this.locks[0].key], this.#lock(x)) ?? this.#lock(x)
      }
      let result: IteratorResult<Step, boolean>
      try {
        result = this.#running.next()
      } catch (error) {
        if (error !== rerunStatement || x.tx.run.rerunnable) throw error
        if (this.#keys === undefined || this.#search !== undefined) throw concurrent('update')
        this.#search = new MovedRowSearch(this.#keys, this.#movedAt)
        this.#running = this.#search.rescan(x, this.input, this.locks[0].key)
        continue
      }
      if (!result.done) return result.value
      this.#running = undefined
      if (!result.value) {
        this.#skipped++
        continue
      }
      this.#returned++
      this.#keys?.push(x.r[this.locks[0].key])
      x.volatileCalls++
      return ROW
    }
  }
  *#lock(x: Execution): Writing<boolean> {
    let hasChanged = false
    for (const l of this.locks) {
      const key: Uint8Array | null = x.r[l.key]
      // The missing side of an outer join has no row to lock.
      if (key === null || key === undefined) continue
      const locking = lockFound(x, key, l.mode, l.recheck, l.policy)
      const mayChange = this.#join !== undefined && resultIfSettled(locking) === undefined
      if (mayChange && !hasChanged) this.#restore = savedRow(x, this.input)
      if (!(yield* locking)) return false
      if (mayChange) hasChanged ||= (yield* newest(x, key)) > x.tx.snapshot
      const table = l.mode === forUpdate ? l.recheck.table(key) : undefined
      if (table === undefined || !isReferenceTable(table.descriptor)) continue
      for (const { child, constraint } of referencesTo(x.session.catalog, table.descriptor.oid))
        if (isGuarded(x, table, child, constraint) && !(yield* excludeChildren(x, child, key, l.policy))) return false
    }
    return !hasChanged || (yield* this.#join!.passes(x))
  }
  close(x: Execution): void {
    this.#running?.return(false)
    this.#restore = this.#keys = this.#search = undefined
    this.#running = undefined
    this.input.close(x)
  }
  describe(): NodeDescription {
    return { name: 'LockRows' }
  }
}
