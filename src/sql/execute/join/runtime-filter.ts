/** A hash join passes its keys to the scan that probes it, which then drops the rows without a match before decoding them. */
import { formOf } from '../batch/batch-code.ts'
import type { Operator } from '../execution.ts'
import { SeqScan } from '../scan/scan.ts'
import { HashJoin } from './hash-join.ts'

/** Does nothing unless the join has one key, which is a column of a scan in batches. Only hash joins may lie between them. */
export function addRuntimeFilter(join: HashJoin): void {
  if (join.keys.length !== 1 || (join.type !== 'inner' && join.type !== 'semi' && join.type !== 'right')) return
  const joins = [join]
  let scan: Operator = join.left
  for (; scan instanceof HashJoin && scan.type !== 'right' && scan.type !== 'full'; scan = scan.left) joins.push(scan)
  if (!(scan instanceof SeqScan)) return
  const { access, batch, registers } = scan.options
  const column = [...registers].find(([, register]) => register === join.keys[0].left.register)?.[0] ?? 0
  if (batch === undefined || column <= 0 || formOf(access.types[column - 1].oid) !== 'number') return
  const set = batch.inputs.sets.push(() => ({ has: join.keyTest() ?? (() => true), hasNull: false, empty: false })) - 1
  batch.tests.push({ kind: 'among', form: 'boolean', arg: { kind: 'column', form: 'number', column }, set })
  batch.joinTexts.push(join.keyText)
  // Their left inputs no longer return the rows that were estimated.
  for (const above of joins) above.observeLeft = undefined
}
