/** Writes a batch whose rows belong to several tables. Each table's rows are prepared as one batch, and all are written in their order. */
import { getOrInsert, knobs, ROW, type Step } from '../../../base/index.ts'
import type { Execution } from '../execution.ts'
import { ascending } from '../vector/arena.ts'
import type { Batch } from '../vector/batch.ts'
import type { BatchPlan } from './batch-input.ts'
import type { BatchWrite } from './batch-writer.ts'

export interface TableWriter {
  batchPlan(x: Execution): BatchPlan | undefined
}

/** @param route returns a function that gives the writer of each row of a batch. Rows without one are declined */
export function dividedPlan(
  x: Execution,
  route: (batch: Batch) => (row: number) => TableWriter | undefined,
): BatchPlan {
  const plans = new Map<TableWriter, { readonly plan: BatchPlan | undefined }>()
  return (batch) => {
    const byRow = new Array<BatchWrite | undefined>(batch.count)
    const places = batch.arena.integers()
    const reads: (() => Step)[] = []
    for (const [writer, rows] of Map.groupBy(ascending.subarray(0, batch.count), route(batch))) {
      if (writer === undefined || rows.length < knobs.minDividedBatchRows) continue
      const { plan } = getOrInsert(plans, writer, () => ({ plan: writer.batchPlan(x) }))
      const write = plan?.(batch.select(Int32Array.from(rows), rows.length))
      if (write?.read !== undefined) reads.push(write.read)
      for (let i = 0; i < rows.length; i++) {
        byRow[rows[i]] = write
        places[rows[i]] = i
      }
    }
    return {
      write: (row) => byRow[row]?.write(places[row]),
      needs: (row) => byRow[row]?.needs(places[row]) ?? [],
      read() {
        for (let step: Step; reads.length > 0; reads.pop()) if ((step = reads.at(-1)!()) !== ROW) return step
        return ROW
      },
    }
  }
}
