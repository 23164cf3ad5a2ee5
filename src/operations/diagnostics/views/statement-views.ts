/** The views of statement statistics, slow queries and index advice. */
import type { ColumnBound } from '../../../sql/catalog/system-schema.ts'
import type { CallContext } from '../../../sql/session/contexts.ts'
import { type Cells, define } from '../../../sql/system/views/relation.ts'
import { arrayOf } from '../../../sql/types/container/array.ts'
import { textOid } from '../../../sql/types/oids.ts'
import { Diagnostics } from '../diagnostics.ts'
import { type IndexAdvice, indexTarget, type MissingIndex } from '../index-advisor.ts'
import { probe } from '../probe.ts'
import type { SlowQuery } from '../slow-query-log.ts'
import { collect, earliestMicros, hidden, namesOf, seesStatementsOf, timestampOf } from './cluster-view.ts'

const createStatement = (index: MissingIndex): string => `CREATE INDEX CONCURRENTLY ON ${indexTarget(index)}`

const statements = probe('statements', ({ monitor }) =>
  [...monitor.statistics].filter(({ calls }) => calls > 0).map((counts) => ({ ...counts, id: String(counts.id) })),
)

const slowQueries = probe('slow-queries', async (database, fromMicros: number) => {
  const { entries, advisor } = database.service(Diagnostics).slowQueries
  const found: SlowQuery[] = []
  for (const { counts, entry } of entries.filter(({ entry }) => entry.wallMicros >= fromMicros)) {
    const indexes = (await advisor.missingFor(counts)).map(
      (index) => `${createStatement(index)}; -- estimated ${Math.round(index.speedup)} times faster`,
    )
    found.push({ ...entry, suggestions: [...indexes, ...(entry.suggestions ?? [])] })
  }
  return found
})

const advice = probe('index-advice', (database) => database.service(Diagnostics).slowQueries.advisor.advice())

function bigintOf(text: string): number | bigint {
  return Number.isSafeInteger(Number(text)) ? Number(text) : BigInt(text)
}

function* statementRows(session: CallContext, bounds: readonly ColumnBound[]): Iterable<Cells> {
  for (const [node_id, all] of collect(session, statements, null, bounds))
    for (const counts of all) {
      const visible = seesStatementsOf(session, counts.user)
      yield {
        node_id,
        ...namesOf(session, counts.user, counts.database),
        queryid: visible ? bigintOf(counts.id) : null,
        query: visible ? counts.text : hidden,
        calls: counts.calls,
        rows: counts.rows,
        total_ms: counts.total,
        mean_ms: counts.mean,
        min_ms: counts.least,
        max_ms: counts.most,
        stddev_ms: Math.sqrt(counts.squares / counts.calls),
      }
    }
}

function* slowRows(session: CallContext, bounds: readonly ColumnBound[]): Iterable<Cells> {
  for (const [node_id, all] of collect(session, slowQueries, earliestMicros(bounds), bounds))
    for (const slow of all.filter(({ role }) => seesStatementsOf(session, role)))
      yield {
        node_id,
        at: timestampOf(slow.wallMicros),
        pid: slow.pid,
        ...namesOf(session, slow.role, slow.database),
        application_name: slow.application,
        queryid: bigintOf(slow.queryId),
        query: slow.query,
        duration_ms: slow.micros / 1000,
        sqlstate: slow.sqlstate ?? null,
        estimated_rows: slow.estimatedRows ?? null,
        actual_rows: slow.rows,
        analyzed: slow.analyzed ?? false,
        plan: slow.plan ?? null,
        plan_json: slow.planJson ?? null,
        suggestions: arrayOf(textOid, slow.suggestions ?? []),
        lock_wait_ms: slow.lockMicros === undefined ? null : slow.lockMicros / 1000,
        blocking_pid: slow.blocker,
      }
}

function* adviceRows(session: CallContext): Iterable<Cells> {
  const visible = collect(session, advice, null)
    .flatMap(([, all]) => all)
    .filter(({ role }) => seesStatementsOf(session, role))
    .sort((a, b) => b.savingMs - a.savingMs)
  for (const same of Map.groupBy(visible, (one) => `${one.database} ${indexTarget(one)}`).values()) {
    const sum = (of: (one: IndexAdvice) => number): number => same.reduce((total, one) => total + of(one), 0)
    const [top] = same
    yield {
      datname: namesOf(session, top.role, top.database).datname,
      schemaname: top.schemaName,
      tablename: top.tableName,
      columns: arrayOf(textOid, top.columns),
      statement: createStatement(top),
      slow_calls: sum((one) => one.slowCalls),
      estimated_speedup: top.speedup,
      estimated_saving_ms: sum((one) => one.savingMs),
      estimated_bytes: top.bytes,
      query: top.query,
    }
  }
}

export function defineStatementViews(): void {
  define('lattice_cluster_statements', statementRows, 'live', ['node_id'])
  define('lattice_slow_queries', slowRows, 'live', ['node_id', 'at'])
  define('lattice_index_advice', adviceRows, 'live')
}
