/** The OLD and NEW rows of RETURNING: copies of the target's registers before and after a write. */

import type { Execution } from '../execution.ts'

/** Each register that RETURNING reads, with the target's register for it. The row's presence has none. */
export type RowCopy = readonly { readonly to: number; readonly from: number | undefined }[]

export interface RowVersions {
  readonly old: RowCopy
  readonly new: RowCopy
}

export function copyRow({ r }: Execution, copy: RowCopy, exists = true): void {
  for (const { to, from } of copy) r[to] = !exists ? null : from === undefined ? true : (r[from] ?? null)
}
