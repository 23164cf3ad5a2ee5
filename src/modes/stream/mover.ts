/** How tables enter and leave the stream mode. Arriving rows are published as writes. Leaving only drops the versions. */

import { DbError } from '../../base/index.ts'
import { awaited } from '../../sql/execute/awaited.ts'
import type { TableMover } from '../../sql/methods/table-mover.ts'
import { readPage, transact } from '../../transaction/index.ts'
import { checkKey, checkPolicy } from './definition.ts'
import { streamSession } from './stream-session.ts'
import { conflictPolicy, streamTable, versionSpaces } from './stream-table.ts'

export const streamMover: TableMover = {
  check(session, table) {
    checkKey(session, table)
    checkPolicy(session, table)
  },
  *leaving(session, table) {
    const stream = streamSession(session)
    const { peers } = yield* awaited(session, stream.cancellable(stream.service.call('status', undefined)))
    const others = peers.flatMap(({ self, name }) => (self ? [] : name)).join(', ')
    if (others === '' && stream.service.options.broker === undefined) return
    const request = { level: 'all', tables: [table.streamName!], timeoutMs: stream.timeoutMs } as const
    try {
      yield* awaited(session, stream.cancellable(stream.service.call('readBarrier', request)))
    } catch (error) {
      if (!(error instanceof DbError) || error.code !== 'connection_failure') throw error
      throw new DbError(
        'object_not_in_prerequisite_state',
        `other peers may have writes to "${table.name}" that this one lacks`,
        {
          detail: `${error.message}. Peers: ${others}.`,
          hint: 'Retry when lattice_peers shows all online, or give one up with lattice_stream_remove().',
        },
      )
    }
    if (others !== '')
      session.notice(`later writes to "${table.name}" at other peers (${others}) will stay there`, 'WARNING')
  },
  *losses(session, table) {
    if (conflictPolicy(table) !== 'keep_both') return []
    const span = streamTable(session, table).versionSpan(versionSpaces.conflicts)
    const { entries } = yield* awaited(
      session,
      transact(session.database.store, (tx) => readPage(tx, span, 1, 1)),
    )
    return entries.length > 0 ? ['unresolved conflicts, which lattice_conflicts lists'] : []
  },
}
