/**
 * The queue of work for the end of a statement: constraint checks, cascades and AFTER triggers. Each written row may add
 * some, so a long queue is packed into blocks outside the heap.
 *
 * Not here: checks deferred to the commit (session/transaction/deferred-checks.ts).
 */
import { knobs, probe, ROW, type Step, YIELD } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import type { Deferrable } from '../../catalog/descriptors.ts'
import { isReadable } from '../../types/container/record.ts'
import type { Type, Value } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import { isDry } from '../speculation.ts'
import { RowSerializer } from '../spill.ts'

type Checking = Generator<Step, void, void>

export interface Check {
  (x: Execution): Checking
  /** It may be dry-run. */
  prefetches?: boolean
  /** Set if it stands for many packed checks. */
  block?: CheckBlock
}

/** A check of one row. All that differs between rows is in `values`. */
export interface RowCheck {
  /** Undefined if the check is never deferred. */
  readonly constraint: Deferrable | undefined
  readonly values: readonly Value[]
  readonly prefetches: boolean
  run(x: Execution, values: readonly Value[]): Checking
  /** The types of the values, and a name shared by the checks whose `run` does the same. */
  shape(): { readonly name: string; readonly types: readonly Type[] }
}

/** Queues a check for the end of the statement, or of the transaction while its constraint is deferred. */
export function queueCheck(x: Execution, row: RowCheck): void {
  if (isDry(x)) return
  if (++x.queuedChecks > knobs.maxUnpackedChecks && pack(x, row)) return
  const check = checkOf(row, row.values)
  if (!row.constraint?.deferrable || !x.session.defer(row.constraint, check)) x.afterStatement.push(check)
}

function checkOf({ run, prefetches }: RowCheck, values: readonly Value[]): Check {
  const check: Check = (x) => run(x, values)
  check.prefetches = prefetches
  return check
}

/** Consecutive checks of one queue, in order: [u32 position in `#shapes` │ serialized values]*. */
class CheckBlock {
  /** The execution that may add rows. Undefined once the block is full or has begun to run. */
  writer: Execution | undefined
  /** The deferred constraints for which the block is queued. */
  readonly constraints = new Set<number>()
  readonly #shapes: { readonly name: string; readonly first: RowCheck; readonly serializer: RowSerializer }[] = []
  readonly #rows = new ByteWriter(64)

  /** Returns false if the values cannot be serialized. */
  add(row: RowCheck): boolean {
    const { name, types } = row.shape()
    let at = this.#shapes.findIndex((shape) => shape.name === name)
    if (at < 0 && !types.every(isReadable)) return false
    if (at < 0) at = this.#shapes.push({ name, first: row, serializer: new RowSerializer(types) }) - 1
    this.#rows.u32(at)
    this.#shapes[at].serializer.write(row.values, this.#rows)
    if (this.#rows.length >= knobs.checkBlockBytes) this.writer = undefined
    return true
  }

  /** @param only the deferred constraints that are due */
  run(x: Execution, only?: ReadonlySet<number>): Checking {
    probe('packedChecks')
    this.writer = undefined
    const { bytes } = this.#rows
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    const checks: Check[] = []
    for (let at = 0; at < bytes.length; at += 8 + view.getUint32(at + 4)) {
      const { first, serializer } = this.#shapes[view.getUint32(at)]
      if (only === undefined || only.has(first.constraint!.oid))
        checks.push(checkOf(first, serializer.read(bytes, view, at + 4)))
    }
    return runQueue(x, checks)
  }
}

function newBlock(x: Execution): Check {
  const block = new CheckBlock()
  block.writer = x
  return Object.assign((y: Execution) => block.run(y), { block })
}

/** Adds the check to a block at the end of its queue. Returns false if it cannot be packed. */
function pack(x: Execution, row: RowCheck): boolean {
  const { constraint } = row
  const { deferred } = x.session
  const isDeferred = constraint?.deferrable === true && deferred.isDeferred(constraint)
  const last = isDeferred ? deferred.last : x.afterStatement.at(-1)
  const check = last?.block?.writer === x ? last : newBlock(x)
  const block = check.block!
  if (!block.add(row)) return false
  if (!isDeferred && check !== last) x.afterStatement.push(check)
  if (isDeferred && !block.constraints.has(constraint.oid)) {
    block.constraints.add(constraint.oid)
    x.session.defer(constraint, check)
  }
  return true
}

/** Runs the queue, including what it adds. After WAIT, the blocker is set on both `x` and its session. */
export function* runChecks(x: Execution): Checking {
  for (const step of runQueue(x, x.afterStatement)) {
    x.session.blocker = x.blocker
    yield step
    x.startSlice()
  }
  x.afterStatement.length = 0
}

function* runQueue(x: Execution, queue: (Check | undefined)[]): Checking {
  let window: Check[] = []
  let item = 0
  const dryRun = (y: Execution, i: number): Checking => window[i](y)
  const prefetcher = x.tx.prefetcher({ locking: true, dryRun })
  try {
    // Not `shift`, which moves all the rest of a long array.
    for (let i = 0; i < queue.length; i++) {
      const check = queue[i]!
      if (x.spent) yield YIELD
      if (prefetcher !== undefined && check.prefetches) {
        if (item === window.length) {
          window = queue
            .slice(i, i + 8 * knobs.prefetchWindowRows)
            .filter((one): one is Check => one!.prefetches === true)
          item = 0
          prefetcher.start(window.length)
        }
        for (let step: Step; (step = prefetcher.before(x, item)) !== ROW; ) yield step
        item++
      } else if (item === window.length) prefetcher?.finish()
      queue[i] = undefined
      yield* check(x)
    }
  } finally {
    prefetcher?.finish()
  }
}
