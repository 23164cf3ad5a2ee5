/** The slow-query log of a worker thread, which passes its entries and the index advisor's examples to the node's. */
import type { Expr, Query } from '../../sql/query.ts'
import type { Database } from '../../sql/session/database/database.ts'
import type { SlowExecution } from '../../sql/session/statements/statement-monitor.ts'
import type { StatementCounts } from '../../sql/session/statements/statement-statistics.ts'
import { plainContext } from '../../sql/types/type.ts'
import { isExample } from './index-advisor.ts'
import { type SlowQuery, SlowQueryLog, type SlowReport } from './slow-query-log.ts'

export class SlowQueryRelay extends SlowQueryLog {
  readonly #send: (report: SlowReport) => void

  constructor(database: Database, send: (report: SlowReport) => void) {
    super(database)
    this.#send = send
  }

  protected override keep(counts: StatementCounts, entry: SlowQuery): void {
    this.#send({ counts, entry })
  }

  /** Values do not survive a message, so they go into the query as constants. */
  protected override advise(execution: SlowExecution): void {
    if (!isExample(execution)) return
    const { session, counts, plan, values, micros } = execution
    const withValue = (_key: string, part: Expr | null): unknown => {
      if (part?.kind !== 'param') return part
      const { type, typmod, number } = part
      const value = values[number - 1]
      const text =
        value === null ? undefined : session.types.types.type(type).format(value, plainContext(session.types))
      return { kind: 'const', type, typmod, text }
    }
    const query: Query = JSON.parse(JSON.stringify(plan!.query, withValue))
    this.#send({ counts, example: { query, tables: plan!.locks.map(({ key }) => Number(key)), micros } })
  }
}
