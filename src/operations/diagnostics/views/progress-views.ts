/** The pg_stat_progress views of COPY FROM, index builds and table rewrites, over all nodes. Counts of blocks are NULL. */
import type { ProgressReport } from '../../../sql/execute/progress.ts'
import type { CallContext } from '../../../sql/session/contexts.ts'
import { type Cells, define } from '../../../sql/system/views/relation.ts'
import { backends } from './backend-probes.ts'
import { collect, seesStatementsOf } from './cluster-view.ts'

function defineView(view: ProgressReport['view'], cells: (progress: ProgressReport) => Cells): void {
  function* rows(session: CallContext): Iterable<Cells> {
    for (const { pid, role, database, progress } of collect(session, backends, null).flatMap(([, all]) => all)) {
      if (progress?.view !== view) continue
      const backend = { pid, datid: database, datname: session.catalog.database(database)?.name ?? null }
      if (!seesStatementsOf(session, role)) yield backend
      else yield { ...backend, relid: progress.table, command: progress.command, ...cells(progress) }
    }
  }
  define(`pg_stat_progress_${view}`, rows, 'live')
}

export function defineProgressViews(): void {
  defineView('copy', ({ bytes, done, excluded }) => ({
    type: 'PIPE',
    bytes_processed: bytes,
    bytes_total: 0,
    tuples_processed: done,
    tuples_excluded: excluded,
  }))
  defineView('create_index', ({ index, phase, total, done }) => ({
    index_relid: index,
    phase,
    tuples_total: total,
    tuples_done: done,
  }))
  defineView('cluster', ({ phase, done }) => ({ phase, heap_tuples_scanned: done, heap_tuples_written: done }))
}
