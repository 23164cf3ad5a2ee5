/**
 * The views of pg_stat_statements. What this database does not measure is 0: plans, blocks, the log, JIT.
 *
 * Not here: counting (session/statements/statement-statistics.ts).
 */

import { hideSecrets } from '../../../monitoring/statement-masking.ts'
import { readAllStats } from '../../catalog/privileges.ts'
import { systemRelationNamed } from '../../catalog/system-schema.ts'
import type { CatalogAccess } from '../../session/contexts.ts'
import type { StatementCounts } from '../../session/statements/statement-statistics.ts'
import { numericOf } from '../../types/number/numeric.ts'
import { numericOid } from '../../types/oids.ts'
import { type Cells, define } from './relation.ts'

const microsTo2000 = 946_684_800_000_000
/** pg_read_all_stats, whose members see what others do. */
/** What stands for the extension's schema. */
const space = 15_810

let zeros: Cells | undefined

function unmeasured(): Cells {
  const { columns } = systemRelationNamed(space, 'pg_stat_statements')!
  return Object.fromEntries(columns.map((c) => [c.name, c.type === numericOid ? numericOf(0, 0) : 0]))
}

function rowOf(s: CatalogAccess, c: StatementCounts): Cells {
  zeros ??= unmeasured()
  const isSeen = s.rights.owns(c.user) || s.rights.roles.has(readAllStats)
  return {
    ...zeros,
    userid: c.user,
    dbid: c.database,
    toplevel: true,
    queryid: isSeen ? c.id : null,
    query: isSeen ? hideSecrets(c.text) : '<insufficient privilege>',
    calls: c.calls,
    total_exec_time: c.total,
    min_exec_time: c.least,
    max_exec_time: c.most,
    mean_exec_time: c.mean,
    stddev_exec_time: Math.sqrt(c.squares / c.calls),
    rows: c.rows,
  }
}

export function defineStatements(): void {
  define('pg_stat_statements', (s) => Array.from(s.database.statistics, (c) => rowOf(s, c)), 'live')
  define(
    'pg_stat_statements_info',
    ({ database: { statistics } }) => [
      { dealloc: statistics.clearings, stats_reset: statistics.resetMicros - microsTo2000 },
    ],
    'live',
  )
}
