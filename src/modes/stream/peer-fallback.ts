/**
 * Reads of stream tables at consistency level `one`. A lookup by primary key asks the other peers if the row is missing
 * here or this peer is recovering. Any other scan of a recovering table waits for the recovery.
 */
import { DbError, END, ROW, type Step } from '../../base/index.ts'
import { Applier, type Values } from '../../operations/apply/applier.ts'
import { awaited, awaitedStep } from '../../sql/execute/awaited.ts'
import {
  type Eval,
  type Execution,
  evaluate,
  type NodeDescription,
  type Operator,
  patiently,
} from '../../sql/execute/execution.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import { OneInput } from '../../sql/execute/operators/one-input.ts'
import { presenceColumn } from '../../sql/execute/scan/scan.ts'
import { requireRealRun } from '../../sql/execute/speculation.ts'
import { built, type Path, relationPaths, scanOptions } from '../../sql/plan/paths/access-path.ts'
import { boundsOf, compileBound, equal } from '../../sql/plan/paths/key-bounds.ts'
import type { ScanRequest } from '../../sql/plan/table-planner.ts'
import type { WorkerContext } from '../../sql/session/contexts.ts'
import type { Value } from '../../sql/types/type.ts'
import { rerunStatement } from '../../transaction/index.ts'
import { mergeRows } from './merge-function.ts'
import { streamSession } from './stream-session.ts'
import { streamTable } from './stream-table.ts'

type ScanOptions = ReturnType<typeof scanOptions>

export function streamPaths({ rel, table, conditions, available, order }: ScanRequest): Path[] {
  const { builder, query } = rel.scope
  const access = builder.tableAccess(table.oid)
  const paths = relationPaths(rel, conditions, available, access, order)
  // Only a local row can be changed or locked.
  const readsOnly = query.modify?.target !== rel.entry && query.marks.length === 0
  if (builder.context.planning?.peerFallback !== true || !readsOnly) return paths
  const usable = conditions.filter(({ rels }) => [...rels].every((other) => other === rel || available.has(other)))
  const bounds = access.keyColumns.map((column) =>
    usable.flatMap((condition) => boundsOf(rel, condition, { column })).find((b) => b.strategy === equal && !b.list),
  )
  return paths.map((path) => ({
    ...path,
    build: () => {
      const key = bounds.every((bound) => bound !== undefined)
        ? bounds.map((bound) => compileBound(bound).eval)
        : undefined
      return new PeerFallback(built(path), scanOptions(rel, access, usable), key)
    },
  }))
}

class PeerFallback extends OneInput {
  readonly #options: ScanOptions
  readonly #key: readonly Eval[] | undefined
  #steps: Writing | undefined

  constructor(input: Operator, options: ScanOptions, key: readonly Eval[] | undefined) {
    super(input)
    this.#options = options
    this.#key = key
  }

  override open(x: Execution): void {
    this.input.open(x)
    if (streamSession(x.session).level === undefined) this.#steps = undefined
    else this.#steps = this.#key === undefined ? this.#awaitRecovery(x) : this.#lookUp(x, this.#key)
  }

  next(x: Execution): Step {
    if (this.#steps === undefined) return this.input.next(x)
    requireRealRun(x)
    return this.#steps.next().value ?? (this.#key === undefined ? this.input.next(x) : END)
  }

  describe(): NodeDescription {
    return { name: 'Peer Fallback' }
  }

  *#awaitRecovery(x: Execution): Writing {
    if (x.shared.has(this)) return
    x.shared.set(this, true)
    const stream = streamSession(x.session)
    const request = { name: this.#options.access.descriptor.streamName!, timeoutMs: stream.timeoutMs }
    if (!(yield* awaited(x, stream.cancellable(stream.service.call('awaitRecovery', request))))) return
    if (x.tx.run.rerunnable) throw rerunStatement
    throw new DbError(
      'serialization_failure',
      'could not serialize access: the snapshot predates the recovery of this peer',
      {
        hint: 'The transaction might succeed if retried.',
      },
    )
  }

  *#lookUp(x: Execution, key: readonly Eval[]): Writing {
    const { access, registers, filter } = this.#options
    const stream = streamSession(x.session)
    const table = streamTable(x.session as WorkerContext, access.descriptor)
    const values: Value[] = []
    for (const [i, value] of (yield* evaluate(x, key)).entries()) values[access.keyColumns[i] - 1] = value
    if (values.includes(null)) return
    const rowKey = table.keyOf(values)
    let step = yield* awaitedStep(x, x.tx, () => x.tx.get(rowKey))
    const name = table.header.name
    const request = {
      name,
      key: Buffer.from(rowKey.subarray(4)).toString('base64'),
      found: step === ROW,
      timeoutMs: stream.timeoutMs,
    }
    const ownWrite = x.tx.overlay.writtenBy(rowKey) >= 0
    const peers = ownWrite
      ? undefined
      : yield* awaited(x, stream.cancellable(stream.service.call('readFromPeers', request)))
    if (peers === undefined || peers.outcome === 'local') {
      while ((step = yield* patiently(x, () => this.input.next(x))) !== END) yield step
    } else if (peers.outcome === 'remote') {
      const row = peers.rows.length === 1 ? table.valuesOf(peers.rows[0]) : yield* this.#merged(x, peers.rows)
      for (const [column, register] of registers)
        if (column > 0) x.r[register] = row[column - 1] === undefined ? access.missing[column - 1] : row[column - 1]
        else x.r[register] = column === presenceColumn ? true : null
      if (filter === undefined || (yield* patiently(x, filter)) === true) yield ROW
    }
  }

  *#merged(x: Execution, rows: Parameters<typeof mergeRows>[2]): Writing<Values> {
    const session = x.session as WorkerContext
    const applier = new Applier(session)
    return yield* applier.nested(x, mergeRows(applier, streamTable(session, this.#options.access.descriptor), rows))
  }
}
