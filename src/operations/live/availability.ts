/** Tests whether the change feed can serve a span, which needs all of its Raft partitions. */
import { DbError, knobs } from '../../base/index.ts'
import { waitAtMost } from '../../io/timers.ts'
import { storageSpan } from '../../sql/execute/tables.ts'
import type { QueryContext } from '../../sql/session/contexts.ts'
import type { Span } from '../../storage/index.ts'
import { rowsEnd } from '../../transaction/index.ts'

export async function isAvailable({ database }: QueryContext, span: Span): Promise<boolean> {
  const { store, io } = database
  const subscription = store.feed.subscribe({ spans: [span], after: store.latest() })
  try {
    return (await waitAtMost(io.tasks, knobs.livePollMs, subscription.next(0))) !== undefined
  } catch (error) {
    if (error instanceof DbError) return false
    throw error
  } finally {
    subscription.close()
  }
}

/** A dropped table holds nothing up. */
export async function isTableAvailable(session: QueryContext, oid: number): Promise<boolean> {
  const { database, databaseOid } = session
  const storage = database.knows(databaseOid) ? database.catalog(databaseOid).relation(oid)?.storage : undefined
  return storage === undefined || isAvailable(session, { start: storageSpan(storage).start, end: rowsEnd(storage) })
}
