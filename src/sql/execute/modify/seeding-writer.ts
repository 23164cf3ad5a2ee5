/** A writer without locks. A key that its `findConflict` has found free may be taken all the same, so the insert is conditional. */
import type { Value } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import { RowWriter, type Writing } from './row-writer.ts'

/** The DO UPDATE of an upsert that has found no row, applied to the proposed row. */
export interface RacingUpdate {
  readonly columns: readonly number[]
  readonly values: readonly Value[]
}

export abstract class SeedingWriter extends RowWriter {
  /** Inserts a row unless another session's comes first, which then gets the update, if there is one. */
  abstract seed(x: Execution, values: readonly Value[], key: Uint8Array, racing?: RacingUpdate): Writing
}
