/** The writer of a time-series table. It rejects rows whose time lies in no live chunk. */
import { DbError } from '../../base/index.ts'
import { failingRow } from '../../sql/execute/constraints/disclosure.ts'
import type { Execution } from '../../sql/execute/execution.ts'
import { RowWriter, type Writing } from '../../sql/execute/modify/row-writer.ts'
import { isDry } from '../../sql/execute/speculation.ts'
import type { Value } from '../../sql/types/type.ts'

export class TimeSeriesWriter extends RowWriter {
  protected override checkLeadingColumn(x: Execution, values: readonly Value[]): void {
    const { descriptor, types } = this.options.access
    const { column, droppedBefore } = descriptor.timeSeries!
    const time = values[column - 1] ?? null
    if ((time !== null && time >= (droppedBefore ?? -Number.MAX_VALUE) && time < Number.MAX_VALUE) || isDry(x)) return
    if (time === null) throw this.nullValue(x, values, descriptor.columns[column - 1].name)
    const isInfinite = typeof time === 'number' && !Number.isFinite(time)
    const problem = isInfinite ? 'has an infinite time' : 'belongs to a dropped chunk'
    throw new DbError('check_violation', `new row for relation "${descriptor.name}" ${problem}`, {
      detail: failingRow(x, this.options.access, values),
      hint: `Use a finite time${isInfinite ? '' : ` from ${types[column - 1].format(droppedBefore, x.types)} on`}.`,
      ...this.where(x),
    })
  }
}

/** Runs a DELETE on a continuous view. It erases final buckets only, because a refresh would undo it in the others. */
export class BucketEraser extends TimeSeriesWriter {
  override get deletesInAnyOrder(): boolean {
    return false
  }

  override get takesBatches(): boolean {
    return false
  }

  override delete(x: Execution, key: Uint8Array, values: readonly Value[]): Writing {
    const { name, timeSeries } = this.options.access.descriptor
    if (values[timeSeries!.column - 1] < (timeSeries!.finalBefore ?? Number.NEGATIVE_INFINITY))
      return super.delete(x, key, values)
    throw new DbError(
      'object_not_in_prerequisite_state',
      `cannot delete a row of "${name}" whose bucket is not final`,
      {
        hint: 'Delete its source rows and run REFRESH MATERIALIZED VIEW first.',
      },
    )
  }
}
