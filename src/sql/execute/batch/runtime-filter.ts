/**
 * Runtime filters: a hash join or a top-N sort tells the scan below it which values it can still use. The scan tests
 * whole batches, and drops the other rows before decoding them.
 */
import { knobs, probe } from '../../../base/index.ts'
import type { Operator } from '../execution.ts'
import { HashJoin } from '../join/hash-join.ts'
import type { Sort } from '../operators/sort.ts'
import { SeqScan } from '../scan/scan.ts'
import { formOf } from './batch-code.ts'
import type { BatchExpr } from './batch-expression.ts'

interface RuntimeFilter {
  readonly register: number | undefined
  /** Called each time the scan opens. */
  test(): (value: number) => boolean
  readonly keepsNulls: boolean
  readonly text: string
}

/** Returns false unless the register is a number, date or time column of a sequential scan in batches. */
function addFilter(scan: Operator, filter: RuntimeFilter): boolean {
  if (!knobs.runtimeFilters) return false
  if (!(scan instanceof SeqScan)) return false
  const { access, batch, registers } = scan.options
  const column = [...registers].find(([, register]) => register === filter.register)?.[0] ?? 0
  if (batch === undefined || column <= 0 || formOf(access.types[column - 1].oid) !== 'number') return false
  const set = batch.inputs.sets.push(() => ({ has: filter.test(), hasNull: false, empty: false })) - 1
  const arg: BatchExpr = { kind: 'column', form: 'number', column }
  const among: BatchExpr = { kind: 'among', form: 'boolean', arg, set }
  // IS NOT FALSE, or IS TRUE.
  batch.tests.push({
    kind: 'truth',
    form: 'boolean',
    arg: among,
    wanted: !filter.keepsNulls,
    negated: filter.keepsNulls,
  })
  batch.runtimeFilters.push(filter.text)
  probe('runtimeFilters')
  return true
}

/** Returns the hash joins from `top` down their left sides that keep no unmatched right rows, and the input below them. */
function probeChain(top: Operator): { joins: HashJoin[]; scan: Operator } {
  const joins: HashJoin[] = []
  let scan = top
  for (; scan instanceof HashJoin && scan.type !== 'right' && scan.type !== 'full'; scan = scan.left) joins.push(scan)
  return { joins, scan }
}

/** The left inputs of these joins no longer return the rows that were estimated. */
function stopObserving(joins: readonly HashJoin[]): void {
  for (const join of joins) join.observeLeft = undefined
}

/** Applies to a join with one key. Only other hash joins may lie between it and the scan. */
export function addJoinFilter(join: HashJoin): void {
  if (join.keys.length !== 1 || (join.type !== 'inner' && join.type !== 'semi' && join.type !== 'right')) return
  const { joins, scan } = probeChain(join.left)
  const test = (): ((value: number) => boolean) => join.keyTest() ?? (() => true)
  if (addFilter(scan, { register: join.keys[0].left.register, test, keepsNulls: false, text: join.keyText }))
    stopObserving([join, ...joins])
}

/** The conditions below the sort must be free of side effects, as those of batches are. */
export function addTopFilter(sort: Sort): void {
  const { input, keys, limit } = sort
  const { joins, scan } = probeChain(input)
  if (limit === undefined || keys.length === 0 || !(scan instanceof SeqScan) || !scan.options.batch?.whole) return
  if (joins.length > 0 && input.batches === undefined) return
  const [{ register, text }] = keys
  const test = (): ((value: number) => boolean) => (value) => sort.mayKeep(value)
  if (addFilter(scan, { register, test, keepsNulls: true, text: `top-N by ${text}` })) stopObserving(joins)
}
