/**
 * Turns a query of Drizzle or Kysely into a live statement. Changed rows are passed to the ORM as if its driver had just
 * returned them, so that its own code applies aliases, nesting, custom types and plugins. Neither ORM is imported.
 */
import { createRequire } from 'node:module'
import { DbError } from '../../base/index.ts'
import type { Tasks } from '../../io/index.ts'
import { Backoff, sleep } from '../../io/timers.ts'
import { bytesAsText } from '../values/values.ts'
import type { LiveStatement } from './live-queries.ts'
import type { Columns, RowMapper } from './live-query.ts'

type TextRows = Parameters<RowMapper<unknown>>[1]

interface TypeParsers {
  getTypeParser(oid: number, format: 'text'): (text: string) => unknown
}

interface DrizzleQuery {
  prepare(): {
    readonly queryConfig?: { readonly types?: TypeParsers }
    getQuery(): { sql: string; params: unknown[] }
    execute(): Promise<unknown>
  }
}

interface KyselyQuery {
  compile(): { readonly sql: string; readonly parameters: readonly unknown[] }
  withPlugin(plugin: object): KyselyQuery
  execute(): Promise<unknown[]>
}

/** While a node fails over, the pool may have no connection for about this many attempts. */
const maxPoolAttempts = 60

export function ormStatement(query: unknown, tasks: Tasks): LiveStatement {
  const has = (method: string): boolean => typeof (query as Record<string, unknown> | null)?.[method] === 'function'
  if (has('toSQL') && has('prepare')) return drizzleStatement(query as DrizzleQuery)
  if (has('compile') && has('withPlugin') && !('isRawBuilder' in (query as object)))
    return kyselyStatement(query as KyselyQuery, tasks)
  throw new DbError('invalid_parameter_value', 'the statement must be a string, or a query of Drizzle or Kysely', {
    hint: 'Pass the builder itself, without await, execute() or prepare().',
  })
}

function drizzleStatement(query: DrizzleQuery): LiveStatement {
  const prepared = query.prepare()
  const types = prepared.queryConfig?.types
  if (types === undefined) throw needsPool()
  const { sql, params } = prepared.getQuery()
  if (params.some(isPlaceholder))
    throw new DbError('invalid_parameter_value', 'a live query cannot have placeholders', {
      hint: 'Build the query with the values.',
    })
  const map: RowMapper<unknown> = async (columns, rows) => {
    const client = { query: async () => ({ rows: parseRows(types, columns, rows) }) }
    const replay = Object.assign(Object.create(prepared), { client, cache: undefined, logger: { logQuery() {} } })
    // findFirst() returns its row alone.
    return [await replay.execute()].flat()
  }
  return { text: sql, values: params.map(driverText), map }
}

/** Drizzle leaves a placeholder among the parameters, alone or inside a `Param`. */
const isPlaceholder = (value: unknown): boolean => typeof value === 'object' && value !== null && 'getSQL' in value

/** Kysely keeps its plugins private, so the rows go through its pool, as a query object that sends nothing. */
function kyselyStatement(query: KyselyQuery, tasks: Tasks): LiveStatement {
  const compiled = query.compile()
  const unchanged = {
    transformQuery: ({ node }: { node: unknown }) => node,
    transformResult: ({ result }: { result: unknown }) => result,
  }
  const map: RowMapper<unknown> = async (columns, rows) => {
    for (const backoff = new Backoff(20, 1000); ; await sleep(tasks, backoff.next())) {
      const sql = new ReplayedQuery(compiled.sql, columns, rows)
      const copy = Object.assign(query.withPlugin(unchanged), { compile: () => ({ ...compiled, sql, parameters: [] }) })
      try {
        const mapped = await copy.execute()
        if (!sql.isSubmitted) throw needsPool()
        if (mapped.length === rows.length) return mapped
        throw new DbError('feature_not_supported', 'a plugin of Kysely changed the number of rows of a live query', {
          hint: 'Filter in the query, or use withoutPlugins().',
        })
      } catch (error) {
        const { code, message } = error as Error & { code?: string }
        const isOutage = /^(08|57P0|ECONN)/.test(code ?? '') || /Connection terminated|not queryable/.test(message)
        if (sql.isSubmitted || !isOutage || backoff.attempts === maxPoolAttempts) throw error
      }
    }
  }
  return { text: compiled.sql, values: compiled.parameters.map(driverText), map }
}

/** A `Submittable` of node-postgres, whose client returns it to Kysely to await. */
class ReplayedQuery {
  /** node-postgres puts the pool's type parsers here. */
  readonly _result: { _types?: TypeParsers } = {}
  readonly then: Promise<unknown>['then']
  /** Set by node-postgres under query_timeout, to stop its timer. */
  callback: (() => void) | undefined
  isSubmitted = false
  readonly #text: string
  readonly #ended = Promise.withResolvers<void>()

  constructor(text: string, columns: Columns, rows: TextRows) {
    const result = this.#ended.promise.then(() => ({
      command: 'SELECT',
      rows: parseRows(this._result._types!, columns, rows).map((values) =>
        Object.fromEntries(columns.map(([name], i) => [name, values[i]])),
      ),
    }))
    this.then = result.then.bind(result)
    this.#text = text
  }

  /** An error makes the client call `handleError` and take its next query, without a round trip. */
  submit(): Error {
    this.isSubmitted = true
    return new Error('replayed')
  }

  handleError(error: Error): void {
    this.callback?.()
    if (this.isSubmitted) this.#ended.resolve()
    else this.#ended.reject(error)
  }

  /** For Kysely's log. */
  toString(): string {
    return this.#text
  }
}

function parseRows(types: TypeParsers, columns: Columns, rows: TextRows): unknown[][] {
  const parsers = columns.map(([, oid]) => types.getTypeParser(oid, 'text'))
  return rows.map((row) => row.map((text, i) => (text === null ? null : parsers[i](text))))
}

/** Formats a parameter as node-postgres does. It differs from this client for a Date, and knows `toPostgres`. */
function driverText(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value
  const prepared: unknown = createRequire(import.meta.url)('pg/lib/utils').prepareValue(value)
  return prepared instanceof Uint8Array ? bytesAsText(prepared) : prepared
}

function needsPool(): DbError {
  return new DbError('feature_not_supported', "a live query needs the ORM's driver for node-postgres", {
    hint: "Create the ORM with createPool(db) from 'latticedb/pg'.",
  })
}
