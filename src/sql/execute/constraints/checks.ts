/**
 * The queue of work for the end of a statement: constraint checks, cascades and AFTER triggers. Each written row may add
 * some, so a long queue is packed into blocks outside the heap.
 *
 * Not here: checks deferred to the commit (session/transaction/deferred-checks.ts).
 */
import { knobs, ROW, type Step, YIELD } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import type { Deferrable } from '../../catalog/descriptors.ts'
import { isReadable } from '../../types/container/record.ts'
import type { Type, Value } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import { Prefetcher } from '../prefetch.ts'
import { isDry } from '../speculation.ts'
import { RowSerializer } from '../spill.ts'

type Checking = Generator<Step, void, void>

export interface Check {
  (x: Execution): Checking
  /** It may be dry-run. */
  prefetches?: boolean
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

/** Later checks are packed, and run in order within each block of one constraint or trigger. */
const maxUnpacked = 65_536
const blockBytes = 256 * 1024

/** Queues a check for the end of the statement, or of the transaction while its constraint is deferred. */
export function queueCheck(x: Execution, row: RowCheck): void {
  if (isDry(x)) return
  const check = ++x.queuedChecks > maxUnpacked ? pack(x, row) : checkOf(row, row.values)
  if (check === undefined) return
  if (!row.constraint?.deferrable || !x.session.defer(row.constraint, check)) x.afterStatement.push(check)
}

function checkOf({ run, prefetches }: RowCheck, values: readonly Value[]): Check {
  const check: Check = (x) => run(x, values)
  check.prefetches = prefetches
  return check
}

interface Block {
  readonly serializer: RowSerializer
  readonly rows: ByteWriter
}

/** Adds the row to an open block. Returns the check to queue if that block is new. */
function pack(x: Execution, row: RowCheck): Check | undefined {
  const { name, types } = row.shape()
  if (!x.shared.has(pack)) x.shared.set(pack, new Map())
  const open: Map<string, Block> = x.shared.get(pack)
  const known = open.get(name)
  if (known === undefined && !types.every(isReadable)) return checkOf(row, row.values)
  const block = known ?? { serializer: new RowSerializer(types), rows: new ByteWriter() }
  block.serializer.write(row.values, block.rows)
  if (block.rows.length < blockBytes) open.set(name, block)
  else open.delete(name)
  if (known !== undefined) return undefined
  return (y) => {
    if (open.get(name) === block) open.delete(name)
    const { bytes } = block.rows
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    const checks: Check[] = []
    for (let at = 0; at < bytes.length; at += 4 + view.getUint32(at))
      checks.push(checkOf(row, block.serializer.read(bytes, view, at)))
    return runQueue(y, checks)
  }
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
  const prefetcher = x.tx.batch?.locksRemotely ? new Prefetcher({ locking: true, dryRun }) : undefined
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
