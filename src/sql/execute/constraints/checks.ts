/**
 * The queue of work for the end of a statement: constraint checks, cascades and AFTER triggers. Each written row may add
 * some, so a long queue is packed into blocks, and full blocks move to the transaction's pages.
 *
 * Not here: checks deferred to the commit (session/transaction/deferred-checks.ts).
 */
import { knobs, probe, ROW, requireOrderingThread, type Step, YIELD } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { PageList, type Prefetcher } from '../../../transaction/index.ts'
import type { Deferrable } from '../../catalog/descriptors.ts'
import { isReadable } from '../../types/container/record.ts'
import type { Type, Value } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import { isDry } from '../speculation.ts'
import { RowSerializer } from '../spill.ts'
import { type BatchedCheck, KeyBatch, type KeyCheck, mayBatch } from './key-batch.ts'
import { QueuedParents } from './queued-parents.ts'

type Checking = Generator<Step, void, void>

export interface Check {
  (x: Execution): Checking
  /** It may be dry-run. */
  prefetches?: boolean
  /** Set if it stands for many packed checks. */
  block?: CheckBlock
  /** Its deferrable constraint, until the end of the statement has decided whether to defer it. */
  deferrable?: Deferrable | undefined
  /** See `RowCheck.table`. */
  table?: number | undefined
  /** Set if a batch may run it. */
  batched?: KeyCheck | undefined
  values?: readonly Value[]
}

/** A check of one row. All that differs between rows is in `values`. */
export interface RowCheck {
  /** Undefined if the check is never deferred. */
  readonly constraint: Deferrable | undefined
  /** The OID of the written table, which the pending check protects from DDL. Keys omit it, since they queue checks that find no conflict. */
  readonly table?: number
  readonly values: readonly Value[]
  readonly prefetches: boolean
  readonly batched?: KeyCheck | undefined
  /** Not a generator function of its own: V8 would make a prototype and a hidden class for each row. */
  run(x: Execution, values: readonly Value[]): Checking
  /** The types of the values, and a name shared by the checks whose `run` does the same. */
  shape(): { readonly name: string; readonly types: readonly Type[] }
}

/** A key of `Execution.shared`: the execution copies a table's rows for DDL, which defers no check. */
export const immediateChecks = {}

/** Queues a check for the end of the statement, which passes it on to the transaction if its constraint is deferred then. */
export function queueCheck(x: Execution, row: RowCheck): void {
  if (isDry(x)) return
  if (row.constraint?.deferrable && x.shared.has(immediateChecks)) row = { ...row, constraint: undefined }
  const deferrable = row.constraint?.deferrable ? row.constraint : undefined
  // A deferred check cannot move to another thread, and the statement can move only until it has returned rows.
  if (deferrable && x.session.deferred.isDeferred(deferrable)) requireOrderingThread()
  if (++x.queuedChecks > knobs.maxUnpackedChecks && pack(x, row)) return
  const check = checkOf(row, row.values)
  if (deferrable) {
    check.deferrable = deferrable
    check.table = row.table
  }
  x.afterStatement.push(check)
}

function checkOf({ run, prefetches, batched }: RowCheck, values: readonly Value[]): Check {
  const check: Check = (x) => run(x, values)
  check.prefetches = prefetches
  check.batched = batched
  check.values = values
  return check
}

/** Consecutive checks of one queue, in order: [u32 position in `#shapes` │ serialized values]*. */
class CheckBlock {
  /** False once the block is full, or its round has begun. */
  isOpen = true
  /** The constraints whose checks wait for the commit. */
  readonly #deferred = new Set<number>()
  readonly #shapes: { readonly name: string; readonly first: RowCheck; readonly serializer: RowSerializer }[] = []
  #rows = new ByteWriter(64)
  /** Has the rows of a full block. */
  #paged: { readonly pages: PageList; readonly length: number } | undefined

  /** Returns false if the values cannot be serialized. */
  add(x: Execution, row: RowCheck): boolean {
    const { name, types } = row.shape()
    let at = this.#shapes.findIndex((shape) => shape.name === name)
    if (at < 0 && !types.every(isReadable)) return false
    if (at < 0) at = this.#shapes.push({ name, first: row, serializer: new RowSerializer(types) }) - 1
    this.#rows.u32(at)
    this.#shapes[at].serializer.write(row.values, this.#rows)
    if (this.#rows.length >= knobs.checkBlockBytes) this.#page(x)
    return true
  }

  has(table: number, constraint: Deferrable): boolean {
    return this.#shapes.some(({ first }) => first.table === table && first.constraint?.oid === constraint.oid)
  }

  #page({ tx }: Execution): void {
    const { buffer, length } = this.#rows
    tx.overlay.pager.check()
    this.#paged = { pages: new PageList(tx.overlay.pager), length }
    this.#paged.pages.write(0, buffer, 0, length)
    this.#rows = new ByteWriter(0)
    this.isOpen = false
  }

  #read(): Uint8Array {
    if (this.#paged === undefined) return this.#rows.bytes
    const { pages, length } = this.#paged
    const bytes = new Uint8Array(length)
    pages.read(0, length, bytes)
    // Deferred checks may run again after a rollback to a savepoint.
    if (this.#deferred.size === 0) pages.free()
    return bytes
  }

  /** Passes the block to the transaction, once for each deferred constraint. Returns whether all its checks are deferred. */
  defer(x: Execution, check: Check): boolean {
    this.isOpen = false
    const constraints = this.#shapes.map(({ first }) => first.constraint)
    for (const c of constraints)
      if (c?.deferrable && !this.#deferred.has(c.oid) && x.session.defer(c, check)) this.#deferred.add(c.oid)
    return constraints.every((c) => c?.deferrable && this.#deferred.has(c.oid))
  }

  /** @param only the deferred constraints that are due. Without it, the immediate checks run. */
  *run(x: Execution, only?: ReadonlySet<number>): Checking {
    probe('packedChecks')
    const bytes = this.#read()
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    const checks: Check[] = []
    for (let at = 0; at < bytes.length; at += 8 + view.getUint32(at + 4)) {
      if (x.spent) yield YIELD
      const { first, serializer } = this.#shapes[view.getUint32(at)]
      const oid = first.constraint?.deferrable ? first.constraint.oid : -1
      if (only?.has(oid) ?? !this.#deferred.has(oid)) checks.push(checkOf(first, serializer.read(bytes, view, at + 4)))
    }
    yield* runQueue(x, checks)
  }
}

function newBlock(): Check {
  const block = new CheckBlock()
  return Object.assign((y: Execution) => block.run(y), { block })
}

/** Adds the check to a block at the end of its queue. Returns false if it cannot be packed. */
function pack(x: Execution, row: RowCheck): boolean {
  const last = x.afterStatement.at(-1)
  const check = last?.block?.isOpen ? last : newBlock()
  if (!check.block!.add(x, row)) return false
  if (check !== last) x.afterStatement.push(check)
  return true
}

/**
 * Begins a round over the rest of the queue, and returns its end. As in PostgreSQL, its deferred checks go to the transaction
 * now: after those of statements in BEFORE triggers, and before those of statements in its AFTER triggers.
 */
function beginRound(x: Execution, queue: (Check | undefined)[], start: number): number {
  let end = start
  for (let i = start; i < queue.length; i++) {
    const check = queue[i]
    if (check === undefined) continue
    const { block, deferrable } = check
    if (deferrable) check.deferrable = undefined
    const isDeferred = block ? block.defer(x, check) : deferrable && x.session.defer(deferrable, check)
    if (!isDeferred) queue[end++] = check
  }
  return (queue.length = end)
}

/** Runs the queue, including what it adds. After WAIT, the blocker is set on both `x` and its session. */
export function* runChecks(x: Execution): Checking {
  for (const step of runQueue(x, x.afterStatement)) {
    x.session.blocker = x.blocker
    yield step
    x.startSlice()
  }
  x.afterStatement.length = 0
  QueuedParents.release(x)
}

function* runQueue(x: Execution, queue: (Check | undefined)[]): Checking {
  let window: Check[] = []
  let item = 0
  /** The checks below this position have been considered for a batch. */
  let batchEnd = 0
  const options = { locking: true, dryRun: (y: Execution, i: number): Checking => window[i](y) }
  let prefetcher: Prefetcher<Execution> | undefined
  try {
    // Not `shift`, which moves all the rest of a long array.
    for (let i = 0, end = 0; i < queue.length; i++) {
      if (i === end) end = beginRound(x, queue, i)
      const check = queue[i]
      if (check === undefined) continue
      if (x.spent) yield YIELD
      // A lease may move at any check.
      prefetcher ??= x.tx.prefetcher(options)
      if (check.batched !== undefined && i >= batchEnd) {
        batchEnd = i + 1
        while (batchEnd < end && queue[batchEnd]?.batched !== undefined) batchEnd++
        const checks = queue.slice(i, batchEnd) as BatchedCheck[]
        if (mayBatch(x, checks)) {
          prefetcher?.finish()
          item = window.length
          if (yield* new KeyBatch(x, checks).run()) {
            queue.fill(undefined, i, batchEnd)
            continue
          }
        }
      }
      if (prefetcher !== undefined && check.prefetches) {
        if (item === window.length) {
          window = queue
            .slice(i, Math.min(end, i + 8 * knobs.prefetchWindowRows))
            .filter((one): one is Check => one?.prefetches === true)
          item = 0
          prefetcher.start(window.length)
        }
        for (let step: Step; (step = prefetcher.before(x, item)) !== ROW;) yield step
        item++
      } else if (item === window.length) prefetcher?.finish()
      queue[i] = undefined
      yield* check(x)
    }
  } finally {
    prefetcher?.finish()
  }
}
