/** BINARY cursors. The option matters only to the simple protocol, whose results are always text here. Bind overrides it. */
import { DbError } from '../../../base/index.ts'

export const binaryCursors = new WeakSet<object>()

export function requireTextCursor(cursor: object | undefined): void {
  if (cursor !== undefined && binaryCursors.has(cursor))
    throw new DbError(
      'feature_not_supported',
      'FETCH from a BINARY cursor is not supported in the simple query protocol',
      {
        hint: 'Declare the cursor without BINARY, or request binary results in the extended protocol.',
      },
    )
}
