/** Keeps one example of each slow fingerprint, and finds its missing indexes when someone asks. */
import { YIELD } from '../../base/index.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { quoteIdentifier } from '../../sql/functions/string/quote.ts'
import type { Planning } from '../../sql/session/contexts.ts'
import { inBackground } from '../../sql/session/database/background.ts'
import type { Database } from '../../sql/session/database/database.ts'
import type { SlowExecution } from '../../sql/session/statements/statement-monitor.ts'
import type { StatementCounts } from '../../sql/session/statements/statement-statistics.ts'
import { rowBytes } from '../../sql/types/value-bytes.ts'
import { type CostedCandidate, missingIndexes, type PlannedQuery } from './what-if.ts'

const maxExamples = 100
const maxExampleBytes = 16_384
/** The keys' framing and the version's timestamp. */
const entryOverheadBytes = 20

export interface MissingIndex {
  readonly database: number
  readonly table: number
  readonly schemaName: string
  readonly tableName: string
  readonly columns: readonly string[]
  readonly speedup: number
  readonly bytes: number
}

export interface IndexAdvice extends MissingIndex {
  readonly role: number
  readonly query: string
  readonly slowCalls: number
  readonly savingMs: number
}

interface Example {
  calls: number
  micros: number
  readonly planned: PlannedQuery
  /** The query is bound to these descriptors. */
  readonly tables: readonly RelationDescriptor[]
  /** Valid while the catalog keeps this version. */
  costed?: { readonly version: number; readonly indexes: Promise<readonly MissingIndex[]> }
}

/** The part of CREATE INDEX after ON. */
export function indexTarget({ schemaName, tableName, columns }: MissingIndex): string {
  return `${quoteIdentifier(schemaName)}.${quoteIdentifier(tableName)} (${columns.map(quoteIdentifier).join(', ')})`
}

/** Estimates the uncompressed size of an index from the table's statistics. */
export function indexBytes(session: Planning, table: RelationDescriptor, columns: readonly number[]): number {
  const statistics = session.catalog.statistics(table.oid)
  const key = table.constraints.find(({ type }) => type === 'p')?.columns
  const width = (column: number): number => statistics?.columns[column]?.averageWidth ?? 16
  const entry = [...columns, ...(key ?? [])].reduce((sum, c) => sum + width(c), entryOverheadBytes + (key ? 0 : 8))
  return Math.round(entry * (session.tableRows(table.oid) ?? statistics?.rows ?? 0))
}

function isCurrent({ tables }: Example, catalog: Catalog): boolean {
  return tables.every(({ oid, columns }) => {
    const now = catalog.relation(oid)?.columns
    return now === columns || JSON.stringify(now) === JSON.stringify(columns)
  })
}

type CostlyExecution = Pick<SlowExecution, 'counts' | 'text' | 'plan' | 'values' | 'micros'>

export function isExample({ text, plan, values }: CostlyExecution): boolean {
  return plan !== undefined && plan.locks.length > 0 && text.length + rowBytes(values) <= maxExampleBytes
}

export class IndexAdvisor {
  readonly #database: Database
  /** Least recently slow first. */
  readonly #examples = new Map<StatementCounts, Example>()

  constructor(database: Database) {
    this.#database = database
  }

  observe(execution: CostlyExecution): void {
    if (!isExample(execution)) return
    const { counts, plan, values, micros } = execution
    const planned = {
      query: plan!.query,
      parameterTypes: [...plan!.builder.context.parameters.oids],
      values: [...values],
    }
    this.add(
      counts,
      planned,
      plan!.locks.map(({ key }) => Number(key)),
      plan!.catalog,
      micros,
    )
  }

  add(
    counts: StatementCounts,
    planned: PlannedQuery,
    tables: readonly number[],
    catalog: Catalog,
    micros: number,
  ): void {
    const known = this.#examples.get(counts)
    const example: Example =
      known !== undefined && isCurrent(known, catalog)
        ? known
        : { calls: 0, micros: 0, planned, tables: tables.flatMap((oid) => catalog.relation(oid) ?? []) }
    example.calls++
    example.micros += micros
    this.#examples.delete(counts)
    this.#examples.set(counts, example)
    if (this.#examples.size > maxExamples) this.#examples.delete(this.#examples.keys().next().value!)
  }

  /** Forgets the slow executions that asked for an index on a table. */
  forget(table: number): void {
    for (const [counts, { tables }] of this.#examples)
      if (tables.some(({ oid }) => oid === table)) this.#examples.delete(counts)
  }

  /** One entry for each fingerprint and index. */
  async advice(): Promise<IndexAdvice[]> {
    const all: IndexAdvice[] = []
    for (const [counts, { calls, micros }] of [...this.#examples])
      for (const index of await this.missingFor(counts)) {
        const savingMs = (micros / 1000) * (1 - 1 / index.speedup)
        all.push({ ...index, role: counts.user, query: counts.text, slowCalls: calls, savingMs })
      }
    return all
  }

  async missingFor(counts: StatementCounts): Promise<readonly MissingIndex[]> {
    const example = this.#examples.get(counts)
    const catalog = this.#database.catalog(counts.database)
    if (example === undefined || !isCurrent(example, catalog)) return []
    if (example.costed?.version !== catalog.version)
      example.costed = { version: catalog.version, indexes: this.#cost(counts, example.planned) }
    return example.costed.indexes
  }

  /** Plans as the statement's own role, because planning evaluates immutable functions. */
  async #cost(counts: StatementCounts, planned: PlannedQuery): Promise<readonly MissingIndex[]> {
    const database = this.#database
    const background = {
      database,
      databaseOid: counts.database,
      name: 'index advisor',
      stopped: () => database.io.dead,
    }
    try {
      const found = await inBackground(background, counts.user, function* (session) {
        const steps = missingIndexes(session, planned)
        for (let step = steps.next(); ; step = steps.next()) {
          if (step.done) return step.value.map((candidate) => describe(session, candidate))
          yield YIELD
        }
      })
      return found ?? []
    } catch (error) {
      // The role, a privilege or a function of the example is gone.
      database.io.log.debug('index-advice-failed', { queryid: String(counts.id), error: String(error) })
      return []
    }
  }
}

function describe(session: Planning, { table, columns, speedup }: CostedCandidate): MissingIndex {
  return {
    database: session.databaseOid,
    table: table.oid,
    schemaName: session.catalog.schema(table.schema)!.name,
    tableName: table.name,
    columns: columns.map((column) => table.columns[column - 1].name),
    speedup,
    bytes: indexBytes(session, table, columns),
  }
}
