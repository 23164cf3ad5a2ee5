/**
 * Turns a query of Drizzle or Kysely into a live statement. Changed rows are passed to the ORM as if its driver had just
 * returned them, so that its own code applies aliases, nesting, custom types and plugins. Neither ORM is imported.
 */
import { createRequire } from 'node:module'
import { DbError } from '../../base/index.ts'
import { bytesAsText } from '../values/values.ts'
import { replay } from './driver-replay.ts'
import type { LiveStatement } from './live-queries.ts'
import type { RowMapper } from './live-query.ts'

interface DrizzleQuery {
  toSQL(): { readonly sql: string; readonly params: readonly unknown[] }
  prepare(): { getQuery(): ReturnType<DrizzleQuery['toSQL']>; execute(): Promise<unknown> }
}

interface KyselyQuery {
  compile(): { readonly sql: string; readonly parameters: readonly unknown[]; readonly query: unknown }
  withPlugin(plugin: object): KyselyQuery
  execute(): Promise<unknown[]>
}

/** A replay is no query: Drizzle must not log it, nor cache its partial rows. */
const unobserved = { cache: undefined, logger: { logQuery(): void {} } }

function builderOf(query: unknown): DrizzleQuery | KyselyQuery {
  const has = (method: string): boolean => typeof (query as Record<string, unknown> | null)?.[method] === 'function'
  if (has('toSQL') && has('prepare')) return query as DrizzleQuery
  if (has('compile') && has('withPlugin') && !('isRawBuilder' in (query as object))) return query as KyselyQuery
  throw new DbError('invalid_parameter_value', 'the statement must be a string, or a query of Drizzle or Kysely', {
    hint: 'Pass the builder itself, without await, execute() or prepare().',
  })
}

export function ormStatement(query: unknown): LiveStatement {
  const builder = builderOf(query)
  return 'toSQL' in builder ? drizzleStatement(builder) : kyselyStatement(builder)
}

/** Returns only the text and the parameters. */
export function compiledForm(query: unknown): LiveStatement {
  const builder = builderOf(query)
  return 'toSQL' in builder ? drizzleForm(builder.toSQL()) : kyselyStatement(builder)
}

function drizzleForm({ sql, params }: ReturnType<DrizzleQuery['toSQL']>): LiveStatement {
  // Drizzle leaves a placeholder among the parameters, alone or inside a `Param`.
  if (params.some((value) => typeof value === 'object' && value !== null && 'getSQL' in value))
    throw new DbError('invalid_parameter_value', 'a live query cannot have placeholders', {
      hint: 'Build the query with the values.',
    })
  return { text: sql, values: params.map(driverText) }
}

function drizzleStatement(query: DrizzleQuery): LiveStatement {
  const prepared = query.prepare()
  // A prepared relational query holds its whole tree, about 20 KB.
  const compact = drizzleMapper(query.prepare.bind(query))
  return {
    ...drizzleForm(prepared.getQuery()),
    map: Object.assign(
      drizzleMapper(() => prepared),
      { compact },
    ),
  }
}

function drizzleMapper(prepare: DrizzleQuery['prepare']): RowMapper<unknown> {
  return async (columns, rows) => {
    const prepared = Object.assign(prepare(), unobserved)
    // findFirst() returns its row alone.
    return [await replay({ text: prepared.getQuery().sql, columns, rows }, () => prepared.execute())].flat()
  }
}

function kyselyStatement(query: KyselyQuery): LiveStatement {
  const { sql: text, parameters, query: tree } = query.compile()
  // Other plugins may give another text each time.
  const pinned = query.withPlugin({
    transformQuery: () => tree,
    transformResult: ({ result }: { result: unknown }) => result,
  })
  const map: RowMapper<unknown> = async (columns, rows) => {
    const mapped = await replay({ text, columns, rows }, () => pinned.execute())
    if (mapped.length === rows.length) return mapped
    throw new DbError('feature_not_supported', 'a plugin of Kysely changed the number of rows of a live query', {
      hint: 'Filter in the query, or use withoutPlugins().',
    })
  }
  return { text, values: parameters.map(driverText), map }
}

/** Formats a parameter as node-postgres does. It differs from this client for a Date, and knows `toPostgres`. */
function driverText(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value
  const prepared: unknown = createRequire(import.meta.url)('pg/lib/utils').prepareValue(value)
  return prepared instanceof Uint8Array ? bytesAsText(prepared) : prepared
}
