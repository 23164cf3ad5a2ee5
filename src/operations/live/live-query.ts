/**
 * One live query on a node: its view, the changes that the view has yet to apply, and the result that its client has.
 *
 * A view is loaded as any statement runs: with table locks, present privileges and a new snapshot. Changes above that
 * snapshot then advance it. Whatever an incremental view cannot do, the query itself does by running again.
 */
import { DbError, knobs, probe, type Timestamp } from '../../base/index.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import type { Plan } from '../../sql/plan/plan.ts'
import type { QueryContext } from '../../sql/session/contexts.ts'
import { lockedPlan } from '../../sql/session/portals/plan-locks.ts'
import { rowBytes } from '../../sql/types/value-bytes.ts'
import type { RowChange } from '../cdc/row-changes.ts'
import { type Bindings, timeLiterals } from './binding.ts'
import { BoundQuery } from './bound-query.ts'
import type { ChangeRouter, Watcher } from './change-router.ts'
import { incrementalView } from './incremental-view.ts'
import type { QueryIdentity } from './query-identity.ts'
import { RerunView, type ResultRow, type ResultView } from './result-view.ts'
import { watchesOf } from './watches.ts'

/** Estimate: a query without its rows and its binding. */
const queryBytes = 8 * 1024
const none: readonly never[] = []

export interface QueryHost {
  readonly session: QueryContext
  readonly router: ChangeRouter
  readonly bindings: Bindings
  queuedBytes: number
  /** The query has work to do. */
  wake(query: LiveQuery): void
}

export class LiveQuery implements Watcher {
  readonly id: number
  /** The session must have it for the constructor, `advance` and `message`. */
  readonly identity: QueryIdentity
  /** The timestamp at which the view equals the query; -1 before the first load. */
  position: Timestamp = -1
  readonly #host: QueryHost
  readonly #text: string
  readonly #parameters: readonly (string | null)[]
  readonly #ownBytes: number
  #bound: BoundQuery
  /** The binding whose tables the router follows. */
  #routed: BoundQuery | undefined
  #view: ResultView | undefined
  /** The view must be loaded if its position is lower. */
  #staleBelow: Timestamp = 0
  /** Set when a new consumer needs the query evaluated at the present time. */
  #isExpired = false
  /** In commit order. */
  #queue: RowChange[] = []
  #queuedBytes = 0
  #failure: DbError | undefined
  /** The client's result, its header as JSON, and the view that the header describes. */
  #sent: readonly ResultRow[] = none
  #header = ''
  #headerView: ResultView | undefined
  #serials = 0
  #results = 0
  /** The client waits to hear that its result covers this timestamp. Infinity until the router has one. */
  #syncAt: Timestamp | undefined

  /** Throws the errors of binding. */
  constructor(
    host: QueryHost,
    id: number,
    text: string,
    parameters: readonly (string | null)[],
    identity: QueryIdentity,
  ) {
    this.identity = identity
    this.id = id
    this.#host = host
    this.#text = text
    this.#parameters = parameters
    this.#ownBytes = queryBytes + text.length + identity.bytes + rowBytes(parameters)
    this.#bound = this.#bind()
  }

  get bytes(): number {
    return this.#ownBytes + (this.#view?.bytes ?? 0)
  }

  get isCurrent(): boolean {
    return this.#bound.isCurrent
  }

  get needsLoad(): boolean {
    return this.position < this.#staleBelow || this.#isExpired || !this.#bound.isCurrent
  }

  get hasWork(): boolean {
    return this.#isBehind || Number.isFinite(this.#syncAt)
  }

  get #isBehind(): boolean {
    return this.needsLoad || this.#failure !== undefined || this.#queue[0]?.timestamp <= this.#host.router.resolved
  }

  changed(change: RowChange): void {
    if (change.timestamp <= this.position || change === this.#queue.at(-1)) return
    if (this.#view?.apply === undefined) return this.invalidate(change.timestamp)
    const bytes = bytesOf(change)
    if (this.#host.queuedBytes + bytes > knobs.maxLiveQueuedBytes) {
      this.#take(change.timestamp)
      return this.invalidate(change.timestamp)
    }
    this.#queue.push(change)
    this.#queuedBytes += bytes
    this.#host.queuedBytes += bytes
  }

  resolved(): void {
    if (this.hasWork) this.#host.wake(this)
  }

  invalidate(at: Timestamp): void {
    this.#staleBelow = Math.max(this.#staleBelow, at)
    if (this.position < at) this.#host.wake(this)
  }

  fail(error: DbError): void {
    this.#failure = error
    this.#host.wake(this)
  }

  /** Asks for a confirmation that the result covers all acknowledged commits. One request at a time. */
  sync(): void {
    if (this.#syncAt !== undefined || this.#routed === undefined) return
    const { router } = this.#host
    this.#isExpired =
      this.#bound.dependencies.readsClock || timeLiterals.test([this.#text, ...this.#parameters].join("'"))
    this.#syncAt = Number.POSITIVE_INFINITY
    router.whenCurrent(() => {
      if (this.#syncAt === undefined) return
      this.#syncAt = router.resolved
      this.#host.wake(this)
    })
  }

  /** Returns true, once, when that confirmation is due. */
  takeSynced(): boolean {
    if (!Number.isFinite(this.#syncAt) || (this.#isBehind && this.position < this.#syncAt!)) return false
    this.#syncAt = undefined
    return true
  }

  close(): void {
    this.#syncAt = undefined
    this.#host.bindings.release(this.#bound.binding)
    this.#host.router.remove(this)
    this.#take(Number.POSITIVE_INFINITY)
  }

  /** Loads the view or applies the resolved changes. Returns false if there is no new result yet. */
  *advance(): Writing<boolean> {
    if (this.#failure !== undefined) throw this.#failure
    try {
      return this.needsLoad ? yield* this.#load() : yield* this.#apply()
    } catch (error) {
      if (!(error instanceof DbError) || error.retryable || this.#view instanceof RerunView) throw error
      // An incremental view reads more rows and columns than its query, so only the query can tell whether this is an error.
      this.#host.session.procedures.abandon()
      this.#view = new RerunView(this.#bound)
      return yield* this.#load()
    }
  }

  /** Returns the JSON message that turns the client's result into the view's, or undefined if they are equal. */
  message(): string | undefined {
    const view = this.#view!
    const { rows } = view
    const header = this.#headerOf(view)
    const sent = header === this.#header ? this.#sent : none
    const edits = this.#editsFrom(sent, rows)
    this.#sent = rows
    if (header === this.#header) return edits === runOf(0, sent.length) ? undefined : `{"rows":[${edits}]}`
    this.#header = header
    return `{${header},"rows":[${edits}]}`
  }

  #headerOf(view: ResultView): string {
    if (view === this.#headerView) return this.#header
    this.#headerView = view
    return `"strategy":"${view.apply ? 'incremental' : 'rerun'}","columns":${JSON.stringify(this.#bound.columns)}`
  }

  /** Lists the new result as runs `[start, count]` of the old one, and rows `{ id, values }`. */
  #editsFrom(sent: readonly ResultRow[], rows: readonly ResultRow[]): string {
    const result = ++this.#results
    for (const row of rows) row.result = result
    const replaced = new Map<string, ResultRow>()
    for (const row of sent) if (row.result !== result) replaced.set(row.id, row)
    const edits: string[] = []
    let start = 0
    let count = 0
    for (let i = 0; i < rows.length; i++) {
      const row = rows[i]
      const old = row.index >= 0 && sent[row.index] === row ? row : replaced.get(row.id)
      const from = old !== undefined && old.text === row.text ? old.index : -1
      row.serial = old?.serial ?? ++this.#serials
      row.index = i
      if (from !== start + count) {
        if (count > 0) edits.push(runOf(start, count))
        start = Math.max(from, 0)
        count = 0
      }
      if (from >= 0) count++
      else edits.push(`{"id":${row.serial},"values":${row.text}}`)
    }
    if (count > 0) edits.push(runOf(start, count))
    return edits.join(',')
  }

  *#load(): Writing<boolean> {
    const { session, router } = this.#host
    const plan = yield* lockedPlan(session, () => this.#plan())
    if (this.#routed !== this.#bound) router.add(this, yield* watchesOf(this.#bound))
    this.#routed = this.#bound
    this.position = yield* this.#view!.load(plan)
    this.#take(this.position)
    // An incremental view that was replaced may have left later changes.
    if (this.#view!.apply === undefined && this.#queue.length > 0)
      this.invalidate(this.#take(Number.POSITIVE_INFINITY).at(-1)!.timestamp)
    return true
  }

  #bind(): BoundQuery {
    const { session, bindings } = this.#host
    const binding = bindings.acquire(this.identity.bindingKey, this.#text)
    try {
      return new BoundQuery(session, binding, this.#parameters)
    } catch (error) {
      bindings.release(binding)
      throw error
    }
  }

  #plan(): Plan {
    if (!this.#bound.isCurrent || this.#isExpired) {
      this.#isExpired = false
      const { binding } = this.#bound
      this.#view = undefined
      this.#bound = this.#bind()
      this.#host.bindings.release(binding)
    }
    const bound = this.#bound
    if (this.#view === undefined && knobs.incrementalLiveQueries) {
      this.#view = incrementalView(bound)
      if (this.#view !== undefined) probe('incrementalLiveQueries')
    }
    this.#view ??= new RerunView(bound)
    return this.#view.plan()
  }

  *#apply(): Writing<boolean> {
    const { resolved } = this.#host.router
    const changes = this.#take(resolved)
    if (changes.length === 0) return false
    // No table is locked, so DDL may have come while a join was reading.
    if ((yield* this.#view!.apply!(changes, resolved)) && this.#bound.isCurrent) {
      this.position = resolved
      return true
    }
    this.invalidate(resolved)
    return false
  }

  /** Removes the queued changes up to the timestamp, and returns them. */
  #take(upTo: Timestamp): RowChange[] {
    const changes = this.#queue
    let [count, left] = [changes.length, 0]
    while (count > 0 && changes[count - 1].timestamp > upTo) left += bytesOf(changes[--count])
    this.#queue = count === changes.length ? [] : changes.splice(count)
    this.#host.queuedBytes += left - this.#queuedBytes
    this.#queuedBytes = left
    return changes
  }
}

const runOf = (start: number, count: number): string => (count === 0 ? '' : `[${start},${count}]`)
const bytesOf = ({ row, old }: RowChange): number => rowBytes(row ?? none) + rowBytes(old ?? none)
