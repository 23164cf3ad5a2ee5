/**
 * Answers an ORM's call of node-postgres with rows that are at hand. The ORM's own `execute()` then maps them, and needs no
 * connection. The driver's public methods are wrapped once, as tracing libraries do. Outside a replay they are unchanged.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { createRequire } from 'node:module'
import type pg from 'pg'
import { DbError } from '../../base/index.ts'
import type { Columns, SentRow } from './live-query.ts'

export interface TypeParsers {
  getTypeParser(oid: number, format: 'text'): (text: string) => unknown
}

export type DriverQuery =
  | string
  | {
      readonly text: string
      readonly values?: readonly unknown[]
      readonly rowMode?: string
      readonly types?: TypeParsers
    }

export interface ReplayedResult {
  readonly text: string
  readonly columns: Columns
  readonly rows: readonly SentRow['values'][]
}

/** The result is removed once the ORM has it, so the queries of a plugin reach the database. */
const replays = new AsyncLocalStorage<{ result: ReplayedResult | undefined }>()
let isInstalled = false

export async function replay<T>(result: ReplayedResult, execute: () => Promise<T>): Promise<T> {
  if (!isInstalled) install(createRequire(import.meta.url)('pg'))
  const pending: { result: ReplayedResult | undefined } = { result }
  try {
    const mapped = await replays.run(pending, execute)
    if (pending.result === undefined) return mapped
    throw new DbError('feature_not_supported', "a live query needs the ORM's driver for node-postgres", {
      hint: "Create the ORM with createPool(db) from 'latticedb/pg'.",
    })
  } finally {
    pending.result = undefined
  }
}

function install({ Pool, Client, types }: typeof pg): void {
  const clients = new WeakMap<pg.Pool, object>()
  const typesOf = (pool: pg.Pool): TypeParsers => pool.options.types ?? types
  isInstalled = true
  wrap(Client.prototype, 'query', (client, query) => respond(query, client))
  wrap(Pool.prototype, 'query', (pool, query) => respond(query, typesOf(pool)))
  wrap(Pool.prototype, 'connect', (pool) => {
    // The ORM's hooks may send statements that set up a connection.
    const query = async (asked: DriverQuery): Promise<object> => respond(asked, typesOf(pool)) ?? { rows: [] }
    if (!clients.has(pool)) clients.set(pool, { query, release() {}, on() {}, off() {} })
    return clients.get(pool)
  })
}

/** During a replay, the method returns the answer if there is one. */
function wrap<T extends object>(
  prototype: T,
  name: keyof T,
  answer: (self: T, query: DriverQuery) => object | undefined,
): void {
  const original = prototype[name] as (...args: unknown[]) => unknown
  function wrapped(this: T, ...args: unknown[]): unknown {
    const isReplay = replays.getStore()?.result !== undefined && typeof args.at(-1) !== 'function'
    const answered = isReplay ? answer(this, args[0] as DriverQuery) : undefined
    return answered === undefined ? original.apply(this, args) : Promise.resolve(answered)
  }
  Object.defineProperty(prototype, name, { value: wrapped, configurable: true, writable: true })
}

function respond(query: DriverQuery, defaults: TypeParsers): object | undefined {
  const text = typeof query === 'string' ? query : query.text
  const pending = replays.getStore()
  if (pending?.result?.text !== text) return undefined
  const { columns, rows } = pending.result
  pending.result = undefined
  return {
    command: 'SELECT',
    rowCount: rows.length,
    fields: columns.map(([name, dataTypeID]) => ({ name, dataTypeID })),
    rows: driverRows(query, defaults, columns, rows),
  }
}

/** Parses rows as node-postgres would for the query. */
export function driverRows(
  query: DriverQuery,
  defaults: TypeParsers,
  columns: Columns,
  rows: ReplayedResult['rows'],
): unknown[] {
  const { rowMode, types = defaults } = typeof query === 'string' ? {} : query
  const parsers = columns.map(([, oid]) => types.getTypeParser(oid, 'text'))
  const arrays = rows.map((row) => row.map((value, i) => (value === null ? null : parsers[i](value))))
  return rowMode === 'array'
    ? arrays
    : arrays.map((row) => Object.fromEntries(columns.map(([name], i) => [name, row[i]])))
}
