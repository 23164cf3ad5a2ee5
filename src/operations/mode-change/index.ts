/** The service that changes the replication modes of tables. It must follow the schema jobs, whose ALTER TABLE it extends. */
import type { AlterTableStmt } from '@pgsql/types'
import { DbError, knobs } from '../../base/index.ts'
import { PeriodicTask } from '../../io/index.ts'
import { changingMode } from '../../sql/catalog/table-traits.ts'
import { sharedTableHooks, type TableHooks } from '../../sql/ddl/table-hooks.ts'
import { modeChangeKind, tableMovers } from '../../sql/methods/table-mover.ts'
import type { Database } from '../../sql/session/database/database.ts'
import { onEveryNode } from '../../sql/session/database/every-node.ts'
import type { DatabaseService } from '../../sql/session/modules.ts'
import { rowExclusive } from '../../transaction/index.ts'
import { thawOrphans } from './freeze.ts'
import { ModeChange, type SettleRequest } from './job.ts'
import { modeChangeCommand } from './statement.ts'
import { targetRelations, unchangedTable } from './target.ts'

const hooks: TableHooks = {
  *copying(_session, table) {
    if (table.modeChange !== undefined) throw changingMode(table)
  },
}

/** Afterwards this node takes no write to the table, even cut off or restarted, and has passed on those that it took. */
async function settleHere(database: Database, { database: databaseOid, target }: SettleRequest): Promise<void> {
  const { sync, store } = database
  const { oid } = target
  await sync?.refresh()
  const catalog = database.catalog(databaseOid)
  const table = unchangedTable(catalog, target)
  if (table.modeChange === undefined) throw new DbError('connection_failure', "this node's catalog is behind")
  await sync?.copy?.persist([{ kind: 'relation', oid, sub: 0, descriptor: table }])
  // A node that was unreachable has missed the job's lock.
  const writers = [...store.active].filter((tx) => store.tables.modesOf(tx.owner, String(oid)) & (1 << rowExclusive))
  if (writers.length > 0) throw new DbError('connection_failure', `a transaction is still writing "${table.name}"`)
  for (const form of [table, targetRelations(catalog, target)[0]])
    await tableMovers.of(form).mover!.settle?.(database, catalog, form)
}

export function modeChanges(database: Database): DatabaseService {
  sharedTableHooks.add(hooks)
  const others = database.autocommitCommands.get('AlterTableStmt')!
  database.autocommitCommands.set(
    'AlterTableStmt',
    (session, node) => modeChangeCommand(session, node as AlterTableStmt) ?? others(session, node),
  )
  const settleAll = onEveryNode(database, 'a change of replication mode', (request: SettleRequest) =>
    settleHere(database, request),
  )
  // Between consensus and stream tables, the schema fence suffices.
  const settle = async (request: SettleRequest): Promise<void> =>
    request.target.streamName === undefined ? settleAll(request) : undefined
  let periodMs = knobs.jobHeartbeatMs
  const cleanup: PeriodicTask = new PeriodicTask(
    database.io,
    'mode change cleanup',
    () => periodMs,
    async () => {
      await thawOrphans(database, () => cleanup.stopped)
      periodMs = Number.POSITIVE_INFINITY
    },
  )
  return {
    jobKinds: {
      [modeChangeKind]: {
        run: (job) => new ModeChange(database, job, settle).run(),
        revert: (job) => new ModeChange(database, job, settle).revert(),
      },
    },
    start: () => void cleanup.runNow(),
    stop: async () => void cleanup.stop(),
  }
}
