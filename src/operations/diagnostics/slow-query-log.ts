/**
 * The newest slow executions of this node, with their plans. Counting rows for each operator costs too much to do always, so
 * a slow execution asks for it in the next execution of the same fingerprint.
 */
import { DbError } from '../../base/index.ts'
import { hideStrings, mayHoldCredentials, redactStatement } from '../../monitoring/statement-masking.ts'
import { instrument, type Measured } from '../../sql/commands/instrument.ts'
import { PlanReport } from '../../sql/commands/plan-report.ts'
import type { Plan } from '../../sql/plan/plan.ts'
import type { Query } from '../../sql/query.ts'
import type { Database } from '../../sql/session/database/database.ts'
import {
  maxFingerprints,
  type SlowExecution,
  type SlowQuerySink,
} from '../../sql/session/statements/statement-monitor.ts'
import type { StatementCounts } from '../../sql/session/statements/statement-statistics.ts'
import { IndexAdvisor } from './index-advisor.ts'
import { type PlanNode, planSuggestions } from './plan-suggestions.ts'

const maxEntries = 200
/** Under overload every statement is slow, and describing each plan would add to the load. */
const maxPerSecond = 20
const maxPlanLength = 16_384
/** A fingerprint is analyzed, and written to the node's log, at most this often. */
const repeatMicros = 60_000_000

export interface SlowQuery {
  readonly wallMicros: number
  readonly pid: number
  readonly database: number
  readonly role: number
  readonly application: string
  readonly queryId: string
  readonly query: string
  readonly micros: number
  readonly lockMicros?: number
  readonly blocker?: number | undefined
  readonly sqlstate: string | undefined
  readonly rows: number
  readonly estimatedRows?: number
  readonly analyzed?: boolean
  readonly plan?: string
  readonly planJson?: string
  readonly suggestions?: readonly string[]
}

/** What a worker thread tells of a slow execution. */
export interface SlowReport {
  readonly counts: StatementCounts
  readonly entry?: SlowQuery
  readonly example?: { readonly query: Query; readonly tables: readonly number[]; readonly micros: number }
}

export class SlowQueryLog implements SlowQuerySink {
  readonly advisor: IndexAdvisor
  /** Oldest first. */
  readonly entries: { readonly counts: StatementCounts; readonly entry: SlowQuery }[] = []
  readonly #database: Database
  readonly #measured = new WeakMap<Plan, Measured>()
  readonly #reportedMicros = new WeakMap<StatementCounts, number>()
  #second = 0
  #inSecond = 0

  constructor(database: Database) {
    this.#database = database
    this.advisor = new IndexAdvisor(database)
  }

  analyze(plan: Plan): void {
    const roots = [plan.operator, ...plan.builder.subplans.map((subplan) => subplan.plan)]
    this.#measured.set(plan, instrument(roots))
  }

  record(execution: SlowExecution): void {
    const { session, counts, text, micros, lockMicros, blocker, rows, error, plan } = execution
    const { clock, log } = this.#database.io
    const now = clock.monotonicMicros()
    const mostlyWaited = lockMicros > micros / 2
    if (!mostlyWaited) this.advise(execution)
    if (now - (this.#reportedMicros.get(counts) ?? Number.NEGATIVE_INFINITY) >= repeatMicros) {
      this.#reportedMicros.set(counts, now)
      counts.analyzeNext = plan !== undefined
      log.info('slow-query', { queryid: String(counts.id), millis: Math.round(micros / 1000), query: counts.text })
    }
    const second = Math.floor(now / 1e6)
    this.#inSecond = second === this.#second ? this.#inSecond + 1 : 1
    this.#second = second
    if (this.#inSecond > maxPerSecond && !(plan !== undefined && this.#measured.has(plan))) return
    const entry: SlowQuery = {
      wallMicros: clock.wallMicros(),
      pid: session.processId,
      database: counts.database,
      role: counts.user,
      application: session.settings.get('application_name'),
      queryId: String(counts.id),
      query: redactStatement(text),
      micros,
      lockMicros,
      blocker,
      sqlstate: error === undefined ? undefined : error instanceof DbError ? error.sqlstate : 'XX000',
      rows,
      ...(plan && this.#describe(plan, mayHoldCredentials(text))),
      ...(mostlyWaited && { suggestions: [lockSuggestion(execution)] }),
    }
    this.keep(counts, entry)
  }

  protected advise(execution: SlowExecution): void {
    this.advisor.observe(execution)
  }

  protected keep(counts: StatementCounts, entry: SlowQuery): void {
    if (this.entries.push({ counts, entry }) > maxEntries) this.entries.shift()
  }

  receive({ counts: theirs, entry, example }: SlowReport): void {
    const database = this.#database
    const counts = database.monitor.statistics.entry(theirs.user, theirs.database, theirs, maxFingerprints)
    if (entry !== undefined) this.keep(counts, entry)
    if (example === undefined) return
    const planned = { query: example.query, parameterTypes: [], values: [] }
    this.advisor.add(counts, planned, example.tables, database.catalog(counts.database), example.micros)
  }

  #describe(plan: Plan, sensitive: boolean): Partial<SlowQuery> {
    const measured = this.#measured.get(plan)
    let report: PlanReport
    try {
      report = new PlanReport(plan.operator, plan.builder, measured, { verbose: true, costs: true, timing: false })
    } catch (error) {
      // The statement may have committed already, and must not fail now.
      this.#database.io.log.info('slow-query-plan-failed', { error: String(error) })
      return {}
    }
    const redact = (text: string): string =>
      sensitive || mayHoldCredentials(text) ? hideStrings(text.slice(0, maxPlanLength)) : text
    const root = report.json() as PlanNode
    const json = JSON.stringify([{ Plan: root }], (_, value) => (typeof value === 'string' ? redact(value) : value))
    const source = plan.command === 'select' ? root : root.Plans?.find((n) => n['Parent Relationship'] === 'Outer')
    return {
      estimatedRows: Math.min(Number.MAX_SAFE_INTEGER, (source ?? root)['Plan Rows']),
      analyzed: measured !== undefined,
      plan: report.text().map(redact).join('\n').slice(0, maxPlanLength),
      planJson: json.length > maxPlanLength ? undefined : json,
      suggestions: planSuggestions(root),
    }
  }
}

function lockSuggestion({ lockMicros, blocker }: SlowExecution): string {
  const holder = blocker === undefined ? 'another transaction' : `process ${blocker}`
  return `Waited ${Math.round(lockMicros / 1000)} ms for a lock of ${holder}. Shorten that transaction; an index will not help.`
}
